// Goal: operators change the rules by `dev --upgrade` and `node rules`, and are told their mistakes;
// nothing that users have reaches rules 4.
// Method: the unsealed command line and the real one, as processes.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createClient } from '../../node/client/http.ts';
import { genesisCodec } from '../../protocol/ledger/genesis.ts';
import { anwansi, packageRoot } from '../support/anwansi-process.ts';
import { runWords } from '../support/command-line.ts';

import { commands, unsealedPlace, until, words } from '../support/unsealed-place.ts';

const { place, directory, bytesOf, command, startDev } = unsealedPlace();

test('dev --upgrade, and what node rules says of a stopped node and of mistakes', {
  timeout: 200_000,
}, async () => {
  const first = await startDev('--nodes 4 --epoch 3s --data-dir small --upgrade');
  const client = createClient({ url: first.api });
  await until('the rules change', async () => (await client.status()).rules === 4);
  expect((await command(`node rules --api ${first.api} --json`)).data).toMatchObject({
    version: 4,
    ready: [],
  });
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
  expect(await rules('--ready 4')).toBe('GENESIS_NOT_FOUND');
  const genesis = genesisCodec.decode(bytesOf('small', 'genesis.cbor'));
  writeFileSync(join(seat, 'genesis.cbor'), genesisCodec.encode(genesis));
  expect([await rules('--ready none'), existsSync(join(seat, 'ready-rules'))]).toEqual([
    { own: null },
    false,
  ]);
  expect(await rules('--ready 4')).toEqual({ own: 4 });
  for (const version of [2, 3, 5])
    expect(await rules(`--ready ${version}`)).toBe('NETWORK_RULES_UNSUPPORTED');
  expect(await rules('--ready four')).toBe('USAGE');
  expect(readFileSync(join(seat, 'ready-rules'), 'utf8')).toBe('4\n');
  writeFileSync(join(seat, 'genesis.cbor'), genesisCodec.encode({ ...genesis, epochMs: 0 }));
  expect(await rules('--ready 4')).toBe('NETWORK_RULES_FIXED');
});

test('the real command, the library and a genesis file refuse rules 4', {
  timeout: 120_000,
}, async () => {
  const real = async (line: string) => {
    const { exitCode, out } = await anwansi(words(`${line} --json`), { place });
    return [exitCode, JSON.parse(Buffer.from(out).toString()).errors[0].code];
  };
  const genesis = genesisCodec.decode(bytesOf('net-3', 'genesis.cbor'));
  writeFileSync(join(directory, 'four.cbor'), genesisCodec.encode({ ...genesis, version: 4 }));
  cpSync(join(directory, 'net-3/genesis.cbor'), join(directory, 'net-3/node-0/genesis.cbor'));
  const refusals = {
    'dev --rules 4': 'USAGE',
    'run primes --rules 4': 'USAGE',
    'genesis new --rules 4': 'USAGE',
    'node start --observer --data-dir four --genesis four.cbor': 'GENESIS_VERSION',
    'node rules --ready 4 --data-dir net-3/node-0': 'NETWORK_RULES_UNSUPPORTED',
    'dev --upgrade --data-dir net-2 --api-port 0': 'NETWORK_RULES_UNSUPPORTED',
  };
  for (const [line, code] of Object.entries(refusals))
    expect(await real(line), line).toEqual([2, code]);
  const library = `
    const { startNetwork } = await import('./node/embedded/embedded.ts');
    await startNetwork({ rules: 4 }).catch((error) => console.log(error.message));
    for (const entry of ['protocol/index', 'protocol/verify', 'node/client/index', 'node/embedded/embedded'])
      if ('reachUnsealed' in (await import('./' + entry + '.ts'))) console.log(entry);`;
  const options = { cwd: packageRoot, encoding: 'utf8', timeout: 60_000 } as const;
  expect(execFileSync(process.execPath, ['--input-type=module', '-e', library], options)).toBe(
    'rules: expected 1 to 3, not 4\n',
  );
});
