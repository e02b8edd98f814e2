// Goal: rows are never cut, each item has the header row, and an input that a command would misread
// gets a warning or an error.
// Method: generated tables in generated chunks; each faulty file beside a similar one that is fine.
import { mkdirSync, writeFileSync } from 'node:fs';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { unwrittenNote } from '../../../../node/client/engines/exec/unwritten.ts';
import { commandProgram } from '../../../../node/engines/wasi/command.ts';
import type { CommandSetting } from '../../../../node/engines/wasi/origin.ts';
import { findFiles } from '../../../../node/program/find-files.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { commandInput } from '../../../../node/verifier/exec/input.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { RowCutter } from '../../../../protocol/input/row-cutter.ts';
import { newPlace } from '../../../support/cli/anwansi-process.ts';
import { catGuest, defaultSetting } from '../../../support/execution/wasi-guests.ts';
import { linesBut } from '../../../support/spec/execution-lines.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('execution', linesBut([130, 133]));

type Contents = Readonly<Record<string, string | Uint8Array>>;

async function read(contents: Contents, options: Partial<CommandSetting> = {}) {
  const setting = { ...defaultSetting, linker: 2, ...options };
  const files = Object.entries(contents).map(([name, data]) => memoryFile(name, Buffer.from(data)));
  const job = {
    program: (await commandProgram(catGuest, setting, [])).bytes,
    parameters: utf8(''),
  };
  const items: string[] = [];
  const { notes } = await commandInput(files, setting).read(job, async ({ bytes }) =>
    items.push(`${Buffer.from(bytes)}`),
  );
  return { items, notes };
}

test('rows end only outside quotes, however the file arrives', () => {
  const quoted = fc
    .array(fc.constantFrom('a', '""', '\n', '\r\n', ',', ';', '\t'))
    .map((parts) => `"${parts.join('')}"`);
  const cell = fc.oneof(quoted, fc.constantFrom('', 'é', '24" screen'));
  const table = fc.record({
    cells: fc.array(fc.tuple(cell, cell), { minLength: 1 }),
    delimiter: fc.constantFrom(',', ', ', ';', '\t', '|'),
    end: fc.constantFrom('\n', '\r\n'),
    start: fc.constantFrom('', '\ufeff'),
    step: fc.integer({ min: 1, max: 40 }),
  });
  fc.assert(
    fc.property(table, ({ cells, delimiter, end, start, step }) => {
      const rows = cells.map((row, at) => `${at === 0 ? start : ''}${row.join(delimiter)}${end}`);
      const bytes = utf8(rows.join(''));
      const cutter = new RowCutter(1);
      const parts: Uint8Array[] = [];
      for (let at = 0; at < bytes.length; at += step)
        parts.push(...cutter.push(bytes.subarray(at, at + step)));
      expect(parts.map((part) => `${Buffer.from(part)}`)).toEqual(rows);
      expect([cutter.finish(), cutter.doubtfulLine()]).toEqual([[], null]);
    }),
    { seed: 1 },
  );
});

test('each item has the header row of the first file, and files do not run together', async () => {
  const files = { a: '', b: 'x,y\r\n1,2', c: 'x,y', d: '\ufeff"x","y"\n3,4' };
  expect(await read(files, { header: true })).toEqual({
    items: ['0\nx,y\r\n', '1\nx,y\r\n1,2\r\n', '2\nx,y\r\n3,4'],
    notes: [],
  });
  expect((await read({ a: 'x,y' }, { header: true })).items).toEqual(['0\nx,y', '1\nx,y']);
  await expect(read({ ...files, e: 'y,x\n' }, { header: true })).rejects.toThrow(/^e: .*differs/);
});

test('irregular quotes get a warning if the file is cut', async () => {
  const start = 'x,y\n"24\\" screen",1\n';
  const large = start + `${'a'.repeat(1_000)},1\n`.repeat(1_100);
  expect((await read({ a: large }, { header: true })).notes.join()).toContain('quotes in line 2');
  expect((await read({ a: start }, { header: true })).notes).toEqual([]);
});

test.each([
  ['--decompress', gzipSync('a\n')],
  ['--decompress', zstdCompressSync('a\n')],
  ['xz', Buffer.from('fd377a585a00', 'hex')],
  ['UTF-16', Buffer.from('\ufeffa\n', 'utf16le')],
  ['CR line endings', 'a\rb\r'],
])('a file that does not consist of lines is reported: %s', async (text, log) => {
  expect((await read({ log })).notes).toEqual([expect.stringContaining(text)]);
  expect((await read({ log }, { cut: 'each' })).notes).toEqual([]);
  await expect(read({ log }, { header: true })).rejects.toThrow(text);
});

test.each<[string, Contents, Contents]>([
  ['--header', { 'a.csv': '1\n', b: '2\n' }, { 'a.csv': '1\n' }],
  ['--header', { a: 'x;y\n1;2\n', b: '2\n' }, { a: '{"x":1,"y":2}\n{"x":1,"y":2}\n', b: '2\n' }],
  ['newline', { a: 'x', b: 'y\n' }, { a: 'x\n', b: 'y' }],
  ['byte-order mark', { a: 'x\n', b: '\ufeffy\n' }, { a: '\ufeffx\n', b: 'y\n' }],
])('several items get a warning: %s', async (text, faulty, fine) => {
  expect((await read(faulty)).notes).toEqual([expect.stringContaining(text)]);
  expect((await read(fine)).notes).toEqual([]);
});

test('files are decompressed on request, and lose their extension', async () => {
  const files = { 'a.gz': gzipSync('1\n'), 'b.zst': zstdCompressSync('2\n'), c: '3\n' };
  expect(await read(files, { decompress: true })).toEqual({
    items: ['0\n1\n', '1\n2\n', '2\n3\n'],
    notes: [],
  });
  const { items } = await read(files, { decompress: true, cut: 'each' });
  expect(items).toEqual(['0 a\n1\n', '1 b\n2\n', '2 c\n3\n']);
});

test('names the inputs without an output', () => {
  const note = (...paths: string[]) =>
    unwrittenNote(
      'fmt',
      ['a.c', 'b.c'],
      utf8(paths.map((path) => `==> ${path} (0 bytes) <==\n\n`).join('')),
    );
  for (const path of ['a.c', 'a.o', 'a.c.gz']) expect(note(path)).toMatch(/1 of 2 .*: b\.c$/);
  expect(note('other/1')).toContain('at least 1 of 2');
  expect([note('a.c', 'b.o'), note('other/1', 'other/2')]).toEqual([null, null]);
});

// Other systems do not allow such names.
test.runIf(process.platform === 'linux')('a name that is not UTF-8 is reported', async () => {
  const { directory, remove } = newPlace();
  onTestFinished(remove);
  for (const folder of ['fine', 'caf\xe9']) {
    mkdirSync(Buffer.from(`${directory}/${folder}`, 'latin1'));
    writeFileSync(Buffer.from(`${directory}/${folder}/a.txt`, 'latin1'), 'x');
  }
  for (const pattern of ['', '*', '*/a.txt', '**/*.txt'])
    await expect(findFiles([`${directory}/${pattern}`]), pattern).rejects.toThrow('not UTF-8');
  expect(await findFiles([`${directory}/f*/*.txt`])).toHaveLength(1);
});
