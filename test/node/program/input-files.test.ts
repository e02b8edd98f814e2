// Goal: multiple files, folders, glob patterns and compressed files yield the same items as the plain
// files.
// Method: real files in a temporary folder, read for the example programs; each error is checked by its
// code.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { afterAll, expect, test } from 'vitest';
import { bundledProgram } from '../../../node/authoring/load-program.ts';
import { defineCommand } from '../../../node/cli/frame/command.ts';
import { findFiles } from '../../../node/program/find-files.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { inputAt } from '../../support/programs/inputs.ts';

const root = mkdtempSync(join(tmpdir(), 'anwansi-in[put]s-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function put(name: string, content: string | Uint8Array): string {
  const path = join(root, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

async function read(name: string, parameters: string, ...paths: string[]) {
  const job = { program: readFileSync(bundledProgram(name)), parameters: utf8(parameters) };
  const items: string[] = [];
  const input = await inputAt(...paths);
  const read = await input.read(job, async ({ bytes }) =>
    items.push(Buffer.from(bytes).toString()),
  );
  return { items, parameters: Buffer.from(read.parameters).toString() };
}

test('a folder or a pattern expands to its files, sorted by name', async () => {
  for (const name of ['b.txt', 'a/z.txt', 'B.log', '.hidden', '.git/x', 'job.receipt'])
    put(`tree/${name}`, name);
  symlinkSync('..', join(root, 'tree/a/up'));
  const names = async (path: string) =>
    (await findFiles([join(root, path)])).map(({ name }) => name);
  expect(await names('tree')).toEqual(['B.log', 'a/z.txt', 'b.txt']);
  expect(await names('tree/*.txt')).toEqual(['b.txt']);
  expect(await names('tree/{a,c}/*.txt')).toEqual(['a/z.txt']);
  put('tree/[b].txt', 'a name, not a pattern');
  expect(await names('tree/[b].txt')).toEqual(['[b].txt']);
});

test('a path that yields no input is rejected with a specific code', async () => {
  put('hollow/.keep', '');
  put('blank/a', '');
  const codes = {
    'none/*.csv': 'NOT_FOUND',
    none: 'NOT_FOUND',
    hollow: 'IS_DIRECTORY',
    blank: 'EMPTY',
  };
  for (const [path, code] of Object.entries(codes))
    await expect(findFiles([join(root, path)])).rejects.toMatchObject({ code: `INPUT_${code}` });
});

test('each file is cut separately, and an empty file yields no items', async () => {
  const paths = [put('one', 'to be'), put('two', ''), put('three', '\ufeffor\r\nnot')];
  expect((await read('wordcount', '', ...paths)).items).toEqual(['to be', 'or\nnot']);
  const failing = read('wordcount', '', paths[0]!, put('x.pdf', '%PDF-1.4'));
  await expect(failing).rejects.toThrow(/x\.pdf: .*a PDF/);
});

test.each([gzipSync, zstdCompressSync])(
  'a compressed file is read completely, or rejected if truncated: %#',
  async (pack) => {
    const text = Array.from({ length: 300_000 }, (_, at) => `line ${at}\n`).join('');
    const { items } = await read('wordcount', '', put('plain', text));
    const packed = Buffer.concat([pack(text.slice(0, 1_000)), pack(text.slice(1_000))]);
    expect(items.length).toBeGreaterThan(2);
    expect((await read('wordcount', '', put('packed', packed))).items).toEqual(items);
    for (const end of [9, packed.length >> 1, -3])
      await expect(
        read('wordcount', '', put('cut', packed.subarray(0, end))),
      ).rejects.toMatchObject({
        code: 'INPUT_DAMAGED',
      });
  },
);

test('CRLF is converted to LF throughout a large file', async () => {
  const lines = (end: string): string => `a line${end}`.repeat(300_000);
  const { items } = await read('wordcount', '', put('windows', lines('\r\n')));
  expect(items.join('') === lines('\n')).toBe(true);
});

test('the tables of a job must agree on the column, and the most decimal places are used', async () => {
  const [a, b] = [put('a.csv', 'id,x\n1,1.5\n'), put('b.csv', 'id,x\n2,2.125\n')];
  const { parameters } = await read('mean', '{"column":"x"}', a, b, a);
  expect(JSON.parse(parameters)).toMatchObject({ column: 2, digits: 3 });
  const moved = put('c.csv', 'x,id\n1.5,3\n');
  await expect(read('mean', '{"column":"x"}', a, moved)).rejects.toThrow(/c\.csv has its column/);
});

test.each([
  ['p --input a b', ['a', 'b']],
  ['--input a p', ['a']],
  ['--input a b --input c p', ['a', 'b', 'c']],
])('the argument of a command may follow its inputs: %s', async (words, inputs) => {
  let seen: unknown;
  const command = defineCommand({
    ...{ name: 'go', summary: 'Go.', examples: [] },
    arguments: { program: { kind: 'text', describe: '' } },
    options: { input: { kind: 'inputs', placeholder: 'PATH', describe: '' } },
    run: async (_, values) => {
      seen = values;
      return 0;
    },
  });
  await runWords([command], ['go', ...words.split(' ')], { directory: root });
  expect(seen).toEqual({ program: 'p', input: inputs.map((name) => join(root, name)) });
});
