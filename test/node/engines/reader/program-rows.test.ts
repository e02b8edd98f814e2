// Goal: a program gets the values of its declared columns, or the job is refused with an option that works.
// Method: small files are cut into items. Each refusal is repeated with its option.
import { expect, test } from 'vitest';
import { programInput } from '../../../../node/engines/reader/program-input.ts';
import { memoryFile } from '../../../../node/program/input.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { type InputForm, packForm, type TypedColumns } from '../../../../protocol/input/form.ts';
import { defaultManifest, packProgram } from '../../../../protocol/wasm/manifest.ts';

const bare = packProgram(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0), defaultManifest);
const typed = (a: TypedColumns[string]): InputForm => ({ kind: 'rows-2', columns: { a } });

async function read(form: InputForm, texts: readonly string[], parameters: object = {}) {
  const program = packForm(bare, form);
  const input = await programInput(
    program,
    texts.map((text, at) => memoryFile(`${at}.csv`, utf8(text))),
  );
  const items: string[] = [];
  const { notes } = await input.read(
    { program, parameters: utf8(JSON.stringify(parameters)) },
    async ({ bytes }) => items.push(new TextDecoder().decode(bytes)),
  );
  return { text: items.join(''), notes: notes.join('\n') };
}

test.each<[TypedColumns[string], string, string]>([
  ['number', 'A;b\n1.200,25;1,5\n\nNULL;x\n', 'a\tb\n1200.25\t1,5\n\n\tx\n'],
  ['number', '{"a":1}\n{"a":"2","b":"x\\ty"}', 'a\tb\n1\t\n2\tx\\ty\n'],
  ['boolean', '[{"a":true},{"a":null},{"a":false}]', 'a\ntrue\n\t\nfalse\n'],
  ['date', 'a\n01/02/2024\n13/02/2024\n', 'a\n2024-02-01\n2024-02-13\n'],
  ['timestamp', 'a\n2024-01-01T01:00:00+01:00\n', 'a\n2024-01-01 00:00:00\n'],
  ['time', 'a\n1:05 PM\n', 'a\n13:05:00\n'],
  ['text', 'a\n007\n', 'a\n007\n'],
])('a column of the type %s is normalized: %j', async (type, file, expected) => {
  expect((await read(typed(type), [file])).text).toBe(expected);
});

test.each<[TypedColumns[string], string[], string, object, string]>([
  ['date', ['a\n01/02/2024\n'], 'SQL_CELL', { dateFormat: 'mdy' }, 'a\n2024-01-02\n'],
  [
    'date',
    ['a\n01.02.2024\n', 'a\n01/13/2024\n'],
    'SQL_CELL',
    { dateFormat: 'mdy' },
    'a\n2024-01-02\na\n2024-01-13\n',
  ],
  ['number', ['a;b\n1.234;x\n'], 'SQL_CELL', { decimal: ',' }, 'a\tb\n1234\tx\n'],
  ['number', ['a\n1\nlost\n'], 'SQL_CELL', { nulls: ['lost'] }, 'a\n1\n\t\n'],
  ['number', ['a\n$1\n', 'a\n€2\n'], 'SQL_CELL', { types: { a: 'decimal' } }, 'a\n1\na\n2\n'],
  ['number', ['1\n2\n'], 'INPUT_COLUMN', { headerLine: 0 }, 'a\n1\n2\n'],
])('an open %s column needs an option: %j', async (type, files, code, options, expected) => {
  await expect(read(typed(type), files)).rejects.toMatchObject({ code });
  expect((await read(typed(type), files, { read: options })).text).toBe(expected);
});

test.each([1, { decimals: ',' }, { decimal: 1 }, { types: { a: 'text' } }])(
  'the options %j are refused',
  async (options) => {
    await expect(read(typed('number'), ['a\n1\n'], { read: options })).rejects.toMatchObject({
      code: 'SQL_TABLE',
    });
  },
);

test.each<InputForm>([
  { kind: 'rows', columns: { a: 'number', b: 'number' } },
  { kind: 'series', column: 'column', digits: 'digits', digitsMax: 9 },
])('the form $kind warns of mixed currencies and of a dropped row of years', async (form) => {
  const notes = async (rows: string) =>
    (await read(form, [`n,a,b\n${rows}`], { column: 'a' })).notes;
  expect(await notes('x,$1,1\ny,€2,5\n')).toContain('line 2 is in $ and line 3 in €');
  expect(await notes('x,$1,€1\ny,$2,€5\n')).toBe('');
  expect(await notes('x,1999,2010\ny,3,7\nz,5,1\n')).toMatch(/line 2 .* left out/);
});
