// Goal: a copy is compared only with the linked file that it names, and is read only once.
// Method: claim ambiguous names, or one name thousands of times, and count how often the copy is opened.
import { expect, test } from 'vitest';
import { packOrigin } from '../../../node/engines/wasi/origin.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { fileRows, linkedFileRows } from '../../../node/verifier/jobs/linked-files.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';

test('reads a copy once, however often a program claims its name', async () => {
  const data = new Uint8Array(1_000);
  const claims = Array.from({ length: 2_000 }, () => ({ name: 'errors.log', bytes: data }));
  const setting = {
    name: 'cat',
    combine: 'concat',
    cut: 'lines',
    memoryMiB: 1,
    okStatuses: [0],
    extension: '',
  } as const;
  const program = packOrigin(moduleMagic, utf8('module'), setting, claims);
  const file = memoryFile('errors.log', data);
  let opened = 0;
  const open = () => {
    opened++;
    return file.open();
  };
  const { signal } = new AbortController();
  const rows = await linkedFileRows(program, { files: [], inputs: [{ ...file, open }], signal });
  // The claimed hash is that of the copy, but the program does not contain these bytes.
  expect(rows.map(({ status }) => status)).toEqual(claims.map(() => 'different'));
  expect(opened).toBe(1);
});

test.each([
  ['words.txt', ['en/words.txt', 'en/rules.txt'], ['same', 'not-compared']],
  ['words.txt', ['en/words.txt', 'de/words.txt'], ['not-compared', 'not-compared', 'unmatched']],
  ['de/words.txt', ['en/words.txt', 'de/words.txt'], ['not-compared', 'same']],
])('matches the copy %s with at most one of %j', async (path, names, statuses) => {
  const data = utf8('content');
  const claims = names.map((name) => ({ name, digest: hex(sha256(data)), detail: '' }));
  const { signal } = new AbortController();
  const rows = await fileRows(claims, { files: [memoryFile(path, data)], inputs: [], signal });
  expect(rows.map(({ status }) => status)).toEqual(statuses);
});
