// Goal: commands receive their input as unchanged, numbered items. Output that will not fit is rejected,
// and the files of a result stay inside their folder.
// Method: in-memory files; synthetic measurements; listings with unusual paths, written into folders
// with links.
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, expect, test } from 'vitest';
import { writeFolder } from '../../../../node/cli/verify/verify-files.ts';
import { refuseOverflow } from '../../../../node/client/preflight/predict-failure.ts';
import { checkFolder } from '../../../../node/engines/outputs/folder.ts';
import { commandProgram } from '../../../../node/engines/wasi/command.ts';
import type { CommandSetting } from '../../../../node/engines/wasi/origin.ts';
import { filesInput, memoryFile } from '../../../../node/program/input.ts';
import type { Measured } from '../../../../node/program/measure.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { catGuest, defaultSetting } from '../../../support/execution/wasi-guests.ts';
import { linesBut } from '../../../support/spec/execution-lines.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('execution', linesBut([127, 129]));

const programOf = async (setting: Partial<CommandSetting>) =>
  (await commandProgram(catGuest, { ...defaultSetting, ...setting }, [])).bytes;

async function itemsOf(cut: CommandSetting['cut'], texts: Readonly<Record<string, string>>) {
  const files = Object.entries(texts).map(([name, text]) =>
    memoryFile(name, Buffer.from(text, 'latin1')),
  );
  const items: string[] = [];
  const job = { program: await programOf({ cut }), parameters: utf8('') };
  await filesInput(files).read(job, async ({ bytes }) =>
    items.push(Buffer.from(bytes).toString('latin1')),
  );
  return items;
}

test('items have unchanged bytes, are numbered across files, and are cut only at line ends', async () => {
  const [long, packed] = [`${'a b'.repeat(400_000)}\n`, gzipSync('text').toString('latin1')];
  const texts = { a: `${long}\xef\xbb\xbfx\r\nend`, b: '', c: packed };
  expect(await itemsOf('lines', texts)).toEqual([
    ...[`0\n${long}`, '1\n\xef\xbb\xbfx\r\nend', `2\n${packed}`],
  ]);
  expect(await itemsOf('whole', texts)).toEqual([`0\n${texts.a}`, `1\n${packed}`]);
});

test('each file is one item with its path, even an empty file', async () => {
  expect(await itemsOf('each', { 'd/e\u0301': '', b: 'x' })).toEqual(['0 d/\xc3\xa9\n', '1 b\nx']);
  await expect(itemsOf('each', { 'a\nb': '' })).rejects.toThrow('has a control character');
  await expect(itemsOf('each', { big: 'x'.repeat(2 ** 24) })).rejects.toThrow(
    'big does not fit into an item of 16 MiB',
  );
});

test('concatenated output that would exceed 16 MiB is rejected, but a sum is not', async () => {
  const measured = { items: [{ bytes: 2 ** 20, valueBytes: 2 ** 19 }] } as unknown as Measured;
  const jobOf = (items: number) => ({ measured, items, inputBytes: items * 2 ** 20 });
  const [concat, sum] = [await programOf({}), await programOf({ combine: 'sum' })];
  expect(() => refuseOverflow(concat, jobOf(40))).toThrow('about 20 MiB');
  expect(() => refuseOverflow(concat, jobOf(32))).not.toThrow();
  expect(() => refuseOverflow(sum, jobOf(40))).not.toThrow();
});

const root = fs.mkdtempSync(join(tmpdir(), 'anwansi-results-'));
afterAll(() => fs.rmSync(root, { recursive: true }));
const listing = (...paths: string[]) =>
  utf8(paths.map((path) => `==> ${path} (3 bytes) <==\nnew\n`).join(''));

test('files are written with their folders, and existing files are replaced only if forced', async () => {
  const folder = join(root, 'made', 'here');
  await checkFolder(folder);
  const coded = utf8('==> a/b (4 bytes, base64) <==\nAP8=\n');
  expect(await writeFolder(folder, coded, false)).toBe(1);
  expect(await writeFolder(folder, coded, false)).toBe(1);
  expect([...fs.readFileSync(join(folder, 'a/b'))]).toEqual([0, 255]);
  await expect(writeFolder(folder, listing('a/b'), false)).rejects.toThrow('was not overwritten');
  await writeFolder(folder, listing('a/b'), true);
  expect(fs.readFileSync(join(folder, 'a/b'), 'utf8')).toBe('new');
  await expect(checkFolder(join(folder, 'a/b'))).rejects.toThrow('is a file');
});

test('nothing outside of the folder changes', async () => {
  const [folder, outside] = [join(root, 'out'), join(root, 'outside')];
  for (const one of [folder, outside]) fs.mkdirSync(one);
  const own = join(outside, 'own');
  fs.writeFileSync(own, 'old');
  fs.symlinkSync(outside, join(folder, 'folder'));
  fs.symlinkSync(own, join(folder, 'file'));
  fs.symlinkSync(join(outside, 'missing'), join(folder, 'dangling'));
  fs.linkSync(own, join(folder, 'hard'));
  const paths = ['../outside/own', own, 'a/../../outside/x', 'folder/own', 'file', 'dangling'];
  const odd = ['a//b', '.', 'a\u001b', 'x (9 bytes) <==\n'].map((path) => listing(path));
  for (const bad of [...paths.map((path) => listing(path)), ...odd, listing('f', 'f')])
    await expect(writeFolder(folder, bad, true)).rejects.toMatchObject({
      code: 'OUTPUT_UNWRITABLE',
    });
  await writeFolder(folder, listing('hard'), true);
  expect([fs.readdirSync(outside), fs.readFileSync(own, 'utf8')]).toEqual([['own'], 'old']);
});

test('a file is renamed if a folder needs its name, and one bad name blocks no other file', async () => {
  const folder = join(root, 'both');
  expect(await writeFolder(folder, listing('f', 'f/g', 'f~'), false)).toBe(3);
  expect(fs.readdirSync(folder, { recursive: true }).sort()).toEqual(['f', 'f/g', 'f~', 'f~~']);
  await expect(writeFolder(folder, listing('n'.repeat(300), 'z'), false)).rejects.toThrow(
    'TOOLONG',
  );
  expect(fs.existsSync(join(folder, 'z'))).toBe(true);
});
