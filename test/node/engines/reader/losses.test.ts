// Goal: a file whose rows would give a wrong result stops the reader, unless exactly that loss is accepted.
// Method: each such file is read without an option, with every other option, with its own, and as a
// verifier reads it. Similar files that are harmless need no option.
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { type LossKind, lossKinds } from '../../../../node/engines/reader/losses.ts';
import { newJobInput } from '../../../../node/engines/reader/new-job-input.ts';
import { programInput } from '../../../../node/engines/reader/program-input.ts';
import { readFile } from '../../../../node/engines/reader/read-file.ts';
import { legacyVersions } from '../../../../node/engines/sql/features.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { openReader } from '../../../../node/engines/sql/versions.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { rowsIn } from '../../../../node/verifier/tables/rows-file.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { type InputForm, packForm } from '../../../../protocol/input/form.ts';
import { defaultManifest, packProgram } from '../../../../protocol/wasm/manifest.ts';
import { arrayOf, workbook } from '../../../support/formats/workbook.ts';

type Content = string | Uint8Array;

async function notesOf(content: Content, accept: readonly LossKind[] | undefined, options = {}) {
  const file = memoryFile('t', typeof content === 'string' ? utf8(content) : content);
  const opened = readFile(
    file,
    { names: [], spellings: [] },
    { options, accept, receiver: 'query' },
  );
  await arrayOf(opened.rows);
  return opened.notes;
}

const small = 'name,amount\nama,10.25\njonas,20.50\nmei,7.10\n';
const rows = (count: number): string => 'a customer with a long name,2\n'.repeat(count);
const large = `name,amount\n${rows(80_000)}`;
const bare = packProgram(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0), defaultManifest);
const sheet = [
  ['name', 'amount'],
  ['ama', 10],
  ['mei', 25],
];
const merging = (range: string) => (xml: string) =>
  xml.replace('</sheetData>', `$&<mergeCells><mergeCell ref="${range}"/></mergeCells>`);

test.each<[string, LossKind, Content]>([
  ['a total', 'totals', `${small}Total,37.85\n`],
  ['a subtotal', 'totals', `${small}Subtotal,37.85\n${'ola,1\n'.repeat(9)}`],
  ['a total of unrounded values', 'totals', `${small}Total,37.86\n\n`],
  ['a total without a label', 'totals', `${small},37.85\n`],
  ['a mean', 'totals', `${small}Average,12.62\n`],
  ['a total of amounts with a currency', 'totals', 'a;b\nx;1.000,50 €\ny;2 €\nSumme;1.002,50 €\n'],
  ['the total of a large file', 'totals', `${large}Total,160000\n`],
  ['the total of a large file without a label', 'totals', `${large},160000`],
  ['one subtotal in a large file', 'totals', `${large}Subtotal,160000\n${rows(5_000)}`],
  ['small subtotals in a large file', 'totals', large + `${rows(5)}小计,10\n`.repeat(3) + rows(9)],
  ['the total of a compressed file', 'totals', gzipSync(`${large}Grand total,160000\n`)],
  ['the total of a sheet', 'totals', workbook({ s: [...sheet, ['Total', 35]] })],
  ['a file that is cut off', 'short-row', 'a,b,c\n1,2,3\n4,5'],
  ['a large file that is cut off', 'short-row', `${large}a custo`],
  ['a footnote', 'short-row', `${small}(3 rows)\n\n`],
  ['a repeated key', 'repeated-keys', '{"a":1,"a":2}'],
  ['merged rows', 'merged-cells', workbook({ s: [...sheet, [null, 5]] }, merging('A3:A4'))],
])('stops at %s', async (_, kind, content) => {
  const others = lossKinds.filter((other) => other !== kind);
  await expect(notesOf(content, others)).rejects.toMatchObject({
    code: 'INPUT_LOSS',
    message: expect.stringContaining(`--accept ${kind}`),
  });
  const accepted = await notesOf(content, [kind]);
  expect(await notesOf(content, undefined)).toHaveLength(accepted.length + 1);
});

test.each<[string, Content, object?]>([
  ['a company called Total', `${small}Total,99\n`],
  ['a company whose name begins with Total', `${large}Total Energies,7\n`],
  ['a large file with a category called total', large + 'total,2\nama,2\n'.repeat(9)],
  ['a company called Total in a large file', `${large}Total,900\n${rows(9)}`],
  [
    'one sum by chance in a large file',
    `${large}${`Total,7\n${rows(2)}`.repeat(3)}Total,4\n${rows(9)}`,
  ],
  ['a last row without a name', `${large},2\n`],
  ['a last row that equals the sum by chance', 'name,n\na,10\nb,20\nc,30\nd,60\n'],
  ['a total that is skipped as a comment', `${small}Total,37.85\n`, { comment: 'Total,' }],
  ['rows that omit their empty cells', 'a,b,c\n1,2,3\n4,5,6\n7\n8,9\n'],
  ['a complete last row without a line break', small.trimEnd()],
  ['a cell that spans two columns', workbook({ s: [...sheet, ['ola']] }, merging('A4:B4'))],
])('reads %s without an option', async (_, content, options = {}) => {
  await expect(notesOf(content, [], options)).resolves.toBeInstanceOf(Array);
});

test('a program accepts a loss in its parameters, and its verifier only notes it', async () => {
  const program = packForm(bare, { kind: 'rows-2', columns: { amount: 'number' } });
  const files = [`${small}Total,37.85\n`, small].map((text, at) => memoryFile(`${at}`, utf8(text)));
  const read = async (open: typeof newJobInput, parameters: string) =>
    (await open(program, files)).read({ program, parameters: utf8(parameters) }, async () => {});
  await expect(read(newJobInput, '')).rejects.toThrow(/^0: line 5 .*"accept":\["totals"\]/);
  expect((await read(newJobInput, '{"read":{"accept":["totals"]}}')).notes).toEqual([]);
  expect((await read(programInput, '')).notes.join()).toContain('is a total');
});

const series = { kind: 'series', column: 'column', digits: 'digits', digitsMax: 9 } as const;

async function readAs(form: InputForm, text: string, parameters: object, open = newJobInput) {
  const program = packForm(bare, form);
  const job = { program, parameters: utf8(JSON.stringify({ column: 2, ...parameters })) };
  return (await open(program, [memoryFile('t', utf8(text))])).read(job, async () => {});
}

test.each<[InputForm, string, string, object?]>([
  [{ kind: 'rows' }, 'a rounded total', `${small}Total,37.86\n`, { keepTotals: 1 }],
  [{ kind: 'rows' }, 'a total without a label', `${small},37.85\n`, { keepTotals: 1 }],
  [series, 'a mean below a total', `${small}Total,37.85\nAverage,12.62\n`, { keepTotals: 1 }],
  [{ kind: 'table' }, 'a total', `${small}Total,37.85\n`, { keepTotals: 1 }],
  [series, 'ten decimal places', `${small}ola,0.1234567891\n`, { digits: 9 }],
  [series, 'two currencies', 'a,b\nx,$1.50\ny,€2.50\n'],
  [{ kind: 'rows' }, 'a cut-off row', `${small}ol`],
  [{ kind: 'numbers' }, 'a cut-off row', '1,3,5,6\n1,3,5,6\n2,4,7'],
])('the form %j stops at %s', async (form, _, text, accepting) => {
  await expect(readAs(form, text, {})).rejects.toMatchObject({ code: 'INPUT_LOSS' });
  await expect(readAs(form, text, {}, programInput), 'a verifier').resolves.toBeDefined();
  if (accepting) await expect(readAs(form, text, accepting)).resolves.toBeDefined();
});

test.each<[InputForm, string, string]>([
  [{ kind: 'rows' }, 'a total, which it leaves out', `${small}Total,37.85\n`],
  [series, 'a company called Total', `${small}Total,99\n`],
  [series, 'a footnote', `${small}(3 rows)`],
  [{ kind: 'rows' }, 'a short row with a line break', `${small}ola\n`],
  [{ kind: 'numbers' }, 'a row that equals the sums', '10,20\n30,50\n20,30\n60,100'],
])('the form %j reads %s', async (form, _, text) => {
  expect(await readAs(form, text, {})).toEqual(await readAs(form, text, {}, programInput));
});

test.each<[LossKind, string]>([
  ['totals', `${small}Total,37.85\n`],
  ['totals', `${large}Total,160000\n`],
  ['short-row', `${small}ol`],
])('version 1 of SQL stops at %s (%#)', async (kind, text) => {
  const query = parseQuery('select * from t', legacyVersions);
  const lossesOf = async (content: string, accept?: readonly LossKind[]) => {
    const reader = openReader({ ...legacyVersions, query, options: {}, accept });
    await reader.cut(memoryFile('t', utf8(content)), {}, async () => {});
    return reader.losses;
  };
  await expect(lossesOf(text, [])).rejects.toThrow(`--accept ${kind}`);
  expect(await lossesOf(text, [kind])).toHaveLength(1);
  expect(await lossesOf(text)).toHaveLength(1);
  expect(await lossesOf(`${small}ol\n${rows(1).trimEnd()}`, [])).toEqual([]);
});

test('a table stores a rounded number of JSON only if that is accepted', async () => {
  const file = memoryFile('t', utf8('{"key":"a","value":0.12345678901234567890}'));
  const rows = async (accept: LossKind[]) => arrayOf((await rowsIn(file, { accept, note() {} }))());
  await expect(rows([])).rejects.toThrow('--accept rounding');
  expect(await rows(['rounding'])).toMatchObject([{ value: 0.12345678901234568 }]);
});
