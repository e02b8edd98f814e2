// Goal: the README's ledger runs as it is pasted.
// Method: run its blocks in a shell, against one development network.
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { codeBlock } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';

const terminal = new Terminal();
terminal.install('valibot');
afterAll(terminal.close);

test('the ledger of the README runs', async () => {
  for (const part of ['program new', 'table call'])
    await terminal.paste(codeBlock('README.md', 'sh', part));
});

test('an audit verifies with both programs after an upgrade', async () => {
  symlinkSync(join(packageRoot, 'programs'), terminal.at('programs'));
  await terminal.paste(`anwansi table create bank --from programs/tables/bank/accounts.csv --key id
    echo '{"key":"acct-0001","message":{"to":"acct-0002","cents":2500}}' | anwansi table apply bank -
    anwansi table get bank acct-0002 --statement bank.statement
    anwansi table configure bank --program ledger2
    anwansi table audit bank --since 1 --program bank --program ledger2 --save bank.audit
    anwansi verify bank.audit --trust dev --program ledger2 --program bank   # VERIFIED`);
  const verify = (file: string) =>
    terminal.paste(`anwansi verify ${file} --trust dev --program bank --program primes`);
  await expect(verify('bank.audit')).rejects.toThrow('AUDIT_OTHER_PROGRAM');
  await expect(verify('bank.statement')).rejects.toThrow('only one program');
});
