// Goal: keys, tokens, settings and public files are read in the forms that editors and shells save, and
// invalid files get an error that names the cause. An account can be created without a network.
// Method: each file in several encodings and formats, compared with the clean version.
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { accountNew, accountPublicKey } from '../../../../node/cli/account/account.ts';
import { readTokenFile } from '../../../../node/validator/api/token-file.ts';
import { settleConfig } from '../../../../node/validator/operator/config.ts';
import {
  formatValidator,
  readGenesis,
  readValidator,
  seatOf,
} from '../../../../node/validator/operator/genesis.ts';
import { readAccountKey } from '../../../../node/validator/operator/keys.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { genesisCodec } from '../../../../protocol/ledger/genesis.ts';
import { devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { savedForms } from '../../../support/programs/text-encodings.ts';

const folder = temporaryFolder('saved');
afterAll(() => removeTemporaryFolder(folder));

function saved(content: string | Uint8Array): string {
  const file = join(folder, 'file');
  writeFileSync(file, content, { mode: 0o600 });
  return file;
}
const run = (words: string) =>
  runWords([accountNew, accountPublicKey], words.split(' '), { directory: folder });

const digits = 'ab01'.repeat(16);

test('a key is read the same in every format and encoding', async () => {
  const wrapped = `${digits.slice(0, 60)}\n${digits.slice(60)}`;
  for (const text of [digits, `0x${digits}`, `0X${digits.toUpperCase()}`, `"${digits}" `, wrapped])
    for (const bytes of savedForms(`${text}\n`))
      expect(hex(await readAccountKey(saved(bytes)))).toBe(digits);
});

test.each([
  ['\n', 'it is empty'],
  [digits.slice(1), 'it has 63 digits'],
  [`${digits}\n${digits}`, 'it has 128 digits'],
  [`${digits.slice(1)}g`, 'other characters'],
  ['{"schema":1}', 'JSON'],
  ['-----BEGIN PRIVATE KEY-----\n', 'PEM'],
  [new Uint8Array(32).fill(0xfa), 'too large, or not a text file'],
])('%j is rejected as a key: %s', async (content, why) => {
  await expect(readAccountKey(saved(content))).rejects.toThrow(why);
});

test('account new makes a private key once, and account key prints the same public key', async () => {
  const made = await run('account new --key-file owner.key');
  const file = join(folder, 'owner.key');
  expect(made.out).toBe(`${hex(seatOf(await readAccountKey(file)).publicKey)}\n`);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const secret = readFileSync(file, 'utf8');
  const again = await run('account new --key-file owner.key');
  expect([again.exitCode, readFileSync(file, 'utf8')]).toEqual([2, secret]);
  expect((await run('account key --key-file owner.key')).out).toBe(made.out);
  const missing = await run('account key --key-file other.key');
  expect([missing.exitCode, missing.err]).toEqual([7, expect.stringContaining('account new')]);
});

test('a token is read the same in every encoding, and keeps its letter case', async () => {
  const token = `0xAb+/${'t'.repeat(506)}`;
  for (const bytes of savedForms(`${token}\n`))
    expect(await readTokenFile(saved(bytes))).toBe(token);
});

test('settings are read the same in every encoding, and variables may end with CR', async () => {
  const environment = { ANWANSI_METRICS_PORT: '7\r', ANWANSI_NETWORK_DISCOVER: 'False\r' };
  for (const bytes of savedForms('# Zürich\n[api]\nport = 5\n[log]\nlevel = "WARN"\n')) {
    const sources = { flags: {}, environment, file: saved(bytes), fileGiven: true };
    expect((await settleConfig(sources)).config).toMatchObject({
      ...{ api: { port: 5 }, log: { level: 'warn' } },
      ...{ metrics: { port: 7 }, network: { discover: false } },
    });
  }
});

test('a validator file is read the same in every format and encoding', async () => {
  const part = { seat: seatOf(new Uint8Array(32)), peerId: 'Peer' };
  const text = formatValidator(part).replace(/[0-9a-f]{64,}/g, (key) => `0x${key.toUpperCase()}`);
  for (const bytes of savedForms(text)) expect(await readValidator(saved(bytes))).toEqual(part);
});

test('a genesis tolerates a BOM and trailing newlines, and other damage is diagnosed', async () => {
  const nonce = new Uint8Array(32).fill(0x0a);
  const bytes = genesisCodec.encode(
    devGenesis({ seats: 4, nonce, timeMs: 0, version: defaultRules }),
  );
  const latin = Buffer.from(bytes).toString('latin1');
  const read = (text: string) => readGenesis(saved(Buffer.from(text, 'latin1')));
  for (const text of [latin, `${latin}\n`, `\xef\xbb\xbf${latin}\r\n\r\n`])
    expect(hex((await read(text)).bytes)).toBe(hex(bytes));
  await expect(read(`${latin}x`)).rejects.toMatchObject({ code: 'GENESIS_MALFORMED' });
  await expect(read(latin.replaceAll('\n', '\r\n'))).rejects.toThrow('line endings were converted');
  await expect(read('{"schema":"anwansi/trust/1"}')).rejects.toThrow('it is a text');
  for (const text of [Buffer.from(`\ufeff${latin}`, 'utf16le'), Buffer.from(bytes).toString()])
    await expect(readGenesis(saved(text))).rejects.toThrow('saved as text');
});
