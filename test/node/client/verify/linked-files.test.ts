// Goal: the list of linked files in a forged program cannot make the verifier read a copy again and again.
// Method: a module that claims one name thousands of times; count how often the reader's file is opened.
import { expect, test } from 'vitest';
import { linkedFileRows } from '../../../../node/client/verify/linked-files.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { packOrigin } from '../../../../node/wasi/origin.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { moduleMagic } from '../../../../protocol/wasm/sections.ts';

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
