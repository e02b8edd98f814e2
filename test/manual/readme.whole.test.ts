// Goal: the README's ledger and the recipe for notebooks run as they are pasted.
// Method: run their blocks in a shell, against one development network.
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  newPlace,
  packageRoot,
  type Started,
  startAnwansi,
} from '../support/cli/anwansi-process.ts';
import { codeBlocks, paste } from '../support/cli/pasted.ts';
import { until } from '../support/until.ts';

const place = newPlace();
let network: Started;
const api = () => /http:\/\/127.0.0.1:\d+/.exec(network.out())?.[0];
const run = (block: string) =>
  paste(block, {
    cwd: place.directory,
    env: { ...process.env, ANWANSI_API: api(), XDG_CONFIG_HOME: place.temporary },
  });

beforeAll(async () => {
  network = startAnwansi('dev --nodes 4 --api-port 0'.split(' '), { place });
  await until('the network is ready', () => api() !== undefined);
});
afterAll(async () => {
  network.child.kill();
  await network.ended;
  place.remove();
});

test('the ledger of the README runs', () =>
  run(codeBlocks('README.md', 'sh').find((block) => block.includes('table create'))!));

test('an audit verifies with both programs after an upgrade', async () => {
  symlinkSync(join(packageRoot, 'programs'), join(place.directory, 'programs'));
  await run(`anwansi table create bank --from programs/tables/bank/accounts.csv --key id
    echo '{"key":"acct-0001","message":{"to":"acct-0002","cents":2500}}' | anwansi table apply bank -
    anwansi table get bank acct-0002 --statement bank.statement
    anwansi table configure bank --program ledger
    anwansi table audit bank --since 1 --program bank --program ledger --save bank.audit
    anwansi verify bank.audit --trust dev --program ledger --program bank   # VERIFIED`);
  const verify = (file: string) =>
    run(`anwansi verify ${file} --trust dev --program bank --program primes`);
  await expect(verify('bank.audit')).rejects.toThrow('AUDIT_OTHER_PROGRAM');
  await expect(verify('bank.statement')).rejects.toThrow('only one program');
});

// It needs a Python with pandas and pyarrow.
test.skipIf(!process.env.PANDAS_PYTHON)('a data frame goes in, and one comes out', async () => {
  const page = 'docs/guides/notebooks.md';
  const script = `${codeBlocks(page, 'python')[0]}\nprint(totals.day.dt.day.tolist(), totals.cents.tolist())`;
  writeFileSync(join(place.directory, 'cell.py'), script);
  await run('"$PANDAS_PYTHON" cell.py   # [1, 2] [2000, 450]');
  await run(codeBlocks(page, 'sh')[0]!);
});
