// Goal: an output file never replaces a key or another secret, but does replace an earlier result.
// Method: the secrets that the commands create, under names that say nothing, and results that resemble them.
import { generateKeyPairSync } from 'node:crypto';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { checkTarget, writeTarget } from '../../../../node/cli/frame/write-files.ts';
import { createGroupKey } from '../../../../node/client/tables/private-fields.ts';
import { digestOf } from '../../../../node/engines/outputs/files.ts';
import { folderSink } from '../../../../node/engines/outputs/folder.ts';
import { createToken } from '../../../../node/validator/api/named-tokens.ts';
import { makeKey } from '../../../../node/validator/operator/keys.ts';
import { newPlace } from '../../../support/cli/anwansi-process.ts';

const { directory, remove } = newPlace();
afterAll(remove);
const result = new TextEncoder().encode('total\n7\n');

function saved(name: string, text: string, mode = 0o600): string {
  writeFileSync(join(directory, name), text);
  chmodSync(join(directory, name), mode);
  return join(directory, name);
}

/** Writes the result as a file of a job's `--out FOLDER`, and returns the refusal, if any. */
async function writeAsOutput(file: string): Promise<string | null> {
  const place = basename(file);
  const sink = await folderSink(directory, true);
  return sink.write({ path: place, place, digest: digestOf(result), bytes: result }, result);
}

test('a secret is refused before the work and at the write, and stays as it was', async () => {
  const seed = join(directory, 'seed');
  await makeKey(seed);
  const { privateKey } = generateKeyPairSync('ed25519');
  const token = await createToken(join(directory, 'tokens'), { name: 'back-end', scope: 'read' });
  for (const file of [
    seed,
    saved('group', `${createGroupKey()}\n`),
    saved('named', `${token}\n`),
    saved('pem', `${privateKey.export({ type: 'pkcs8', format: 'pem' })}`),
    saved('jonas.opening', '{"value":1}', 0o644),
  ]) {
    const before = readFileSync(file);
    await expect(checkTarget(file), file).rejects.toMatchObject({ code: 'OUTPUT_EXISTS' });
    await expect(writeTarget(file, result), file).rejects.toThrow('looks like a key');
    expect(await writeAsOutput(file), file).toContain('looks like a key');
    expect(readFileSync(file)).toEqual(before);
  }
});

test.each([
  ['hashes.csv', `hash\n${'a'.repeat(64)}\n`, 0o600],
  ['digest.txt', `${'a'.repeat(64)}\n`, 0o644],
  ['empty.key', '', 0o600],
])('%s is replaced', async (name, text, mode) => {
  const file = saved(name, text, mode);
  await checkTarget(file);
  await writeTarget(file, result);
  expect(readFileSync(file, 'utf8')).toBe('total\n7\n');
  expect(await writeAsOutput(saved(name, text, mode))).toBeNull();
  expect(readFileSync(file, 'utf8')).toBe('total\n7\n');
});
