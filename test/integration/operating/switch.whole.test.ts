// Goal: operators can change the rules with `dev --upgrade` and `node rules`, and mistakes are
// reported.
// Method: run the command line as separate processes.

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createClient } from '../../../node/client/http/http.ts';
import { startNetwork } from '../../../node/embedded/embedded.ts';
import { genesisCodec } from '../../../protocol/ledger/genesis.ts';
import { anwansi } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { layOldDevNetwork } from '../../support/nodes/old-rules.ts';
import { commands, releasedPlace, words } from '../../support/released/second-release.ts';
import { until } from '../../support/until.ts';

const { place, directory, bytesOf, command, startDev } = releasedPlace();

test('dev --upgrade switches to the latest released rules, and node rules handles a stopped node and bad arguments', async () => {
  await layOldDevNetwork(join(directory, 'small'), { rules: 7, epochMs: 3_000 });
  const first = await startDev('--rules 7 --data-dir small --upgrade');
  const client = createClient({ url: first.api });
  await until('the rules change', async () => (await client.status()).rules === 8);
  expect((await command(`node rules --api ${first.api} --json`)).data).toMatchObject({
    version: 8,
    latest: 8,
    ready: [],
  });
  expect((await runWords(commands, words(`node rules --api ${first.api}`))).out).toContain(
    'the node supports 1 to 8\n',
  );
  expect((await first.stop()).exitCode).toBe(0);

  const seat = join(directory, 'small', 'node-0');
  const rules = async (flags: string) => {
    const { exitCode, document } = await runWords(
      commands,
      words(`node rules ${flags} --data-dir ${seat} --json`),
      { directory },
    );
    return exitCode === 0 ? document.data : document.errors[0].code;
  };
  const genesis = genesisCodec.decode(bytesOf('small', 'genesis.cbor'));
  expect([await rules('--ready none'), existsSync(join(seat, 'ready-rules'))]).toEqual([
    { own: null },
    false,
  ]);
  const printed = async (version: number) =>
    (
      await runWords(commands, words(`node rules --ready ${version} --data-dir ${seat}`), {
        directory,
      })
    ).err;
  expect(await printed(9)).toContain('can change to rules 8, not to 9');
  expect(await printed(7)).toContain('has run rules 7 since its start');
  expect(await printed(8)).not.toContain('not released');
  for (const version of [6, 7, 9])
    expect(await rules(`--ready ${version}`)).toBe('NETWORK_RULES_UNSUPPORTED');
  expect(await rules('--ready four')).toBe('USAGE');
  expect(readFileSync(join(seat, 'ready-rules'), 'utf8')).toBe('8\n');
  const old = { ...genesis, version: 6, epochMs: 0 };
  writeFileSync(join(seat, 'genesis.cbor'), genesisCodec.encode(old));
  expect([await rules('--ready 7'), await rules('--ready 8')]).toEqual([
    'NETWORK_RULES_UNSUPPORTED',
    { own: 8 },
  ]);
  rmSync(join(seat, 'genesis.cbor'));
  expect(await rules('--ready 8')).toBe('GENESIS_NOT_FOUND');
});

test('unknown rules, and old ones for a new network, are refused in commands, in the library and in a genesis file', async () => {
  const real = async (line: string) => {
    const { exitCode, out } = await anwansi(words(`${line} --json`), { place });
    return [exitCode, JSON.parse(Buffer.from(out).toString()).errors[0].code];
  };
  const genesis = genesisCodec.decode(bytesOf('net-3', 'genesis.cbor'));
  writeFileSync(join(directory, 'nine.cbor'), genesisCodec.encode({ ...genesis, version: 9 }));
  const refusals = {
    'dev --rules 9': 'USAGE',
    'run primes --rules 9': 'USAGE',
    'genesis new --rules 9': 'USAGE',
    'dev --rules 6': 'NETWORK_RULES_TOO_OLD',
    'dev --rules 6 --data-dir six': 'NETWORK_RULES_TOO_OLD',
    'run primes --params {"from":0,"to":9} --rules 6': 'NETWORK_RULES_TOO_OLD',
    'node start --observer --data-dir nine --genesis nine.cbor': 'GENESIS_VERSION',
  };
  for (const [line, code] of Object.entries(refusals))
    expect(await real(line), line).toEqual([2, code]);
  await expect(async () => startNetwork({ rules: 9 })).rejects.toThrow(
    'rules: expected a version up to 8, not 9',
  );
  await expect(startNetwork({ rules: 6 })).rejects.toMatchObject({ code: 'NETWORK_RULES_TOO_OLD' });
  expect(existsSync(join(directory, 'six'))).toBe(false);
});
