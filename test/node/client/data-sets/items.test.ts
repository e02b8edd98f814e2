// Goal: a data set gives the same items and parameters as `--input` in every format, and reads each file
// only once.
// Method: cut folders of files in common formats both directly and through manifests, before and after
// changing them.

import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, expect, test } from 'vitest';
import { checkItems } from '../../../../node/client/data-sets/check.ts';
import { inputFiles, listFiles } from '../../../../node/client/data-sets/data-set.ts';
import { listItems } from '../../../../node/client/data-sets/items.ts';
import { manifestsIn } from '../../../../node/client/data-sets/manifest.ts';
import { currentVersions } from '../../../../node/engines/sql/features.ts';
import { sqlInput } from '../../../../node/engines/sql/job.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { commandProgram } from '../../../../node/engines/wasi/command.ts';
import { findFiles } from '../../../../node/program/find-files.ts';
import { filesInput, type InputFile, type JobInput } from '../../../../node/program/input.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { newPlace, packageRoot } from '../../../support/cli/anwansi-process.ts';
import { catGuest, defaultSetting } from '../../../support/execution/wasi-guests.ts';

const place = newPlace();
afterAll(place.remove);
const { signal } = new AbortController();
const stores = { source: null, to: null };
const example = (name: string) =>
  readFileSync(join(packageRoot, 'programs/jobs', name, `${name}.wasm`));

type Form = {
  readonly program: Uint8Array;
  readonly parameters?: string;
  readonly input?: (files: readonly InputFile[]) => JobInput;
};

function folderOf(name: string, files: Readonly<Record<string, string | Uint8Array>>) {
  const [source, folder] = [join(place.directory, name), join(place.temporary, name)];
  for (const one of [source, folder]) mkdirSync(one);
  for (const [file, content] of Object.entries(files)) writeFileSync(join(source, file), content);
  const open = async () => {
    const where = { source, to: null, endpoint: null, credentialsFile: null };
    const set = {
      ...where,
      name,
      listed: '',
      files: await listFiles(where, stores, { signal, warn: expect.fail }),
    };
    return { set, stores, folder, files: inputFiles(set, stores, signal) };
  };
  /**
   * Compares with reading the files directly. Returns the items and the names of the files that were
   * cut.
   */
  const compare = async ({ program, parameters = '', input = filesInput }: Form) => {
    const job = { program, parameters: utf8(parameters) };
    const expected: string[] = [];
    const direct = await input(await findFiles([source], { mayBeEmpty: true })).read(
      job,
      async ({ bytes }) => expected.push(hex(blobCid(bytes))),
    );
    const data = await open();
    const cut = new Set<string>();
    const all = (await listItems(
      data,
      input(data.files),
      job,
      async ({ file }) => void cut.add(file.name),
    ))!;
    expect(all.items.map(({ cid }) => cid)).toEqual(expected);
    const told = ({ parameters, notes, reading }: typeof direct) => [
      hex(parameters),
      notes,
      reading,
    ];
    expect(told(all)).toEqual(told(direct));
    const read: string[] = [];
    await all.read(all.items, async (_, bytes) => void read.push(hex(blobCid(bytes))));
    expect(read.sort()).toEqual(expected.sort());
    return { all, cut: [...cut] };
  };
  return { source, folder, open, compare };
}

const lines = (count: number, end = '\n'): string =>
  Array.from({ length: count }, (_, at) => `line ${at} of a text with a few more words${end}`).join(
    '',
  );

test('text items are byte ranges unless the file is compressed or re-encoded', async () => {
  const { source, compare } = folderOf('texts', {
    'a.txt': lines(30_000),
    'b.txt': `\ufeff${lines(10)}`,
    'c.txt': Buffer.from(`\ufeff${lines(10, '\r\n')}`, 'utf16le'),
    'd.gz': gzipSync(lines(20)),
    'e.txt': '',
  });
  const form = { program: example('wordcount') };
  const { all, cut } = await compare(form);
  expect(cut).toEqual(['a.txt', 'b.txt', 'c.txt', 'd.gz']);
  expect(all.items.map(({ start }) => start)).toEqual([
    0,
    all.items[0]!.bytes,
    3,
    undefined,
    undefined,
  ]);
  expect((await compare(form)).cut).toEqual([]);
  appendFileSync(join(source, 'b.txt'), 'more\n');
  await expect(all.read(all.items, async () => {})).rejects.toMatchObject({
    code: 'DATA_SET_CHANGED',
  });
  expect((await compare(form)).cut).toEqual(['b.txt']);
});

test.each(['lines', 'each'] as const)(
  'numbered items (%s) are byte ranges, and are cut again if an earlier file is added',
  async (cut) => {
    const { source, compare } = folderOf(cut, { b: 'one\r\ntwo', c: Uint8Array.of(0, 255), d: '' });
    const form = {
      program: (await commandProgram(catGuest, { ...defaultSetting, cut }, [])).bytes,
    };
    const { all } = await compare(form);
    expect(all.items.slice(0, 2).map(({ start }) => start)).toEqual([0, 0]);
    writeFileSync(join(source, 'e'), 'behind');
    expect((await compare(form)).cut).toEqual(['e']);
    writeFileSync(join(source, 'a'), 'before');
    expect((await compare(form)).cut).toContain('b');
  },
);

test('items with a header row are byte ranges unless their bytes are changed', async () => {
  const { source, compare } = folderOf('header', {
    a: `é,n\n${lines(30_000)}`,
    b: '\ufeffé,n\r\n1,2\r\n',
    c: gzipSync('é,n\n3,4\n'),
    d: 'é,n\n5,6',
  });
  const setting = { ...defaultSetting, linker: 2, header: true, decompress: true };
  const form = { program: (await commandProgram(catGuest, setting, [])).bytes };
  const { all } = await compare(form);
  expect(all.items.map(({ start }) => start)).toEqual([
    0,
    5,
    all.items[1]!.bytes - 2,
    9,
    undefined,
    5,
  ]);
  writeFileSync(join(source, 'e'), 'é,n\n7,8\n');
  expect((await compare(form)).cut).toEqual(['d', 'e']);
});

test('the decimal places of a column are determined across all files', async () => {
  const { source, compare } = folderOf('series', {
    a: 'day;mm\r\n1;0,5\r\n2;1,5\r\n',
    b: 'day,mm\n3,2.25\n',
  });
  const form = { program: example('mean'), parameters: '{"column":"mm"}' };
  const before = (await compare(form)).all.parameters;
  writeFileSync(join(source, 'c'), 'day,mm\n4,0.125\n');
  const { all, cut } = await compare(form);
  expect(cut).toEqual(['c']);
  expect(all.parameters).not.toEqual(before);
  expect((await compare({ ...form, parameters: '{"column":"day"}' })).cut).toHaveLength(3);
});

test('one manifest serves all queries, with the columns and types of all files', async () => {
  const { source, compare } = folderOf('tables', {
    'a.csv': 'id,x,zip\n1,2,100\n2,3,200\n',
    'b.jsonl': '{"X":4,"id":3}\n{"id":4,"extra":"some"}\n',
    'c.gz': gzipSync('zip;id\n300;5\n400;6\n'),
  });
  const query = (text: string): Form => ({
    program: new Uint8Array(),
    input: (files) =>
      sqlInput(
        { query: parseQuery(text), ...currentVersions, options: { allColumns: true } },
        { name: 't', files },
        [],
      ),
  });
  const sums = query('select zip, sum(x), max(extra) from t group by 1');
  expect((await compare(sums)).all.reading).toBe('t: 6 rows; x integer, zip integer, extra text');
  expect((await compare(query('select count(*) from t'))).cut).toEqual([]);
  writeFileSync(join(source, 'd.csv'), 'id,x,zip\n7,0.5,007\n');
  const { all, cut } = await compare(sums);
  expect([cut, all.reading]).toEqual([['d.csv'], 't: 7 rows; x decimal, zip text, extra text']);
  rmSync(join(source, 'b.jsonl'));
  expect((await compare(query('select sum(x) from t'))).cut).toEqual(['c.gz', 'd.csv']);
});

test('a damaged manifest line recuts one file, and check finds changed bytes under one tag', async () => {
  const { source, folder, open, compare } = folderOf('damage', { a: 'one\n', b: 'two\n' });
  const form = { program: example('wordcount') };
  await compare(form);
  const [{ file } = { file: '' }] = await manifestsIn(folder);
  writeFileSync(file, readFileSync(file, 'utf8').replace('"line":1', '"line":2'));
  expect((await compare(form)).cut).toEqual(['a']);
  const data = await open();
  expect(await checkItems(data, () => {}, signal)).toEqual({ items: 2, damaged: [] });
  const files = data.files.with(1, { ...data.files[1]!, slice: async () => utf8('TWO\n') });
  expect((await checkItems({ ...data, files }, () => {}, signal)).damaged).toEqual([
    join(source, 'b'),
  ]);
  expect((await compare(form)).cut).toEqual(['b']);
});
