// Goal: the forms `rows` and `series` separate headers, captions and totals from data, and report what
// they omit. The forms that pass on every record keep their items and warn.
// Method: pin the items of realistic tables, with a control for each rule that must stay unchanged.
// Split files anywhere, and check that the job's own parameters read the file identically.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import { type InputForm, packForm, programForm } from '../../../protocol/input/form.ts';
import { everyRowParameters, InputReader, linesOfFile } from '../../../protocol/input/input.ts';
import { itemBytesTarget } from '../../../protocol/params.ts';
import { defaultManifest, packProgram } from '../../../protocol/wasm/manifest.ts';
import { program } from '../../fixtures/programs/assemble.ts';
import { rounds } from '../../support/effort.ts';
import { linesBut } from '../../support/spec/execution-lines.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('execution', linesBut([117, 126]));

const bare = packProgram(program(), defaultManifest);
const series = { kind: 'series', column: 'column', digits: 'digits', digitsMax: 9 } as const;
const rows = { kind: 'rows' } as const;

/** In `file`, ` / ` marks a line end. */
function read(form: InputForm, file: string, parameters: object = {}, chunkBytes = 2 ** 30) {
  const reader = new InputReader(packForm(bare, form), utf8(JSON.stringify(parameters)));
  const bytes = utf8(file.replaceAll(' / ', '\n'));
  const items: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += chunkBytes)
    items.push(...reader.push(bytes.subarray(at, at + chunkBytes)));
  items.push(...reader.finish());
  return {
    items: items.map((item) => new TextDecoder().decode(item)),
    parameters: JSON.parse(new TextDecoder().decode(reader.parameters())) as { column: number },
    notes: reader.notes(),
    reading: reader.reading(),
    firstLine: reader.firstLine(),
  };
}

/** The numbers that a program finds in its column. An auditor must get the same items. */
function column(file: string, name: string | number, more: object = {}) {
  const found = read(series, file, { column: name, ...more });
  expect(read(series, file, found.parameters).items).toEqual(found.items);
  const cells = found.items
    .join('')
    .split('\n')
    .map((line) => line.split('\t')[found.parameters.column - 1] ?? '');
  return { ...found, numbers: cells.filter((cell) => /^-?[\d.]+$/.test(cell)).map(Number) };
}

const saying = (...texts: string[]) => texts.map((text) => expect.stringContaining(text));

describe('column headers', () => {
  test.each([
    ['region,2022,2023 / north,1,10 / south,2,20', 1],
    ['id,2022,2023 / 1,1,10 / 2,2,20', 1],
    ['2021,2022,2023 / 5,1,10 / 5,2,20', 1],
    [',0,1 / north,1,10 / south,2,20', 1],
    ['Sales,, / ,, / region,2015,2020 / north,1,10 / south,2,20', 3],
    ['site,kind,amount / north,a,10 / south,b,20', 1],
    ['site,kind,amount / ,,EUR / west,c,n/a / north,a,10 / south,b,20', 1],
    ['site,sold,sold / ,2022,2023 / north,1,10 / south,2,20', 1],
    ['Year,of,2023 /  / site,kind,amount / north,a,10 / south,b,20', 3],
    ['sep=; / "Two / lines";; / site;kind;amount / north;a;10,0 / south;b;20', 4],
  ])('of %s are in line %i', (file, line) => {
    const { numbers, reading } = column(file, 3);
    expect(numbers).toEqual([10, 20]);
    expect(reading).toContain(`line ${line} has the column titles`);
    expect(read(rows, file).reading).toBe(reading);
  });

  test.each([
    ['north,10 / south,20', [10, 20]],
    ['Ann,1990,2015 / Bob,1985,2011', [1990, 1985]],
    ['north,n/a / south,20', [20]],
  ])('%s has no header row', (file, numbers) => {
    expect(column(file, 2)).toMatchObject({ numbers, reading: expect.stringContaining('without') });
    expect(column(file, 2).notes).toEqual([]);
  });

  test('that could be data are reported, and a column name or a parameter decides', () => {
    const file = 'region,2023 / north,10 / south,20';
    const notes = saying('line 1 ("region, 2023") is read as data');
    expect(column(file, 2)).toMatchObject({ numbers: [2023, 10, 20], notes });
    const decided = { numbers: [10, 20], notes: [], parameters: { column: 2, headerLine: 1 } };
    expect(column(file, '2023')).toMatchObject(decided);
    expect(column(file, 2, { headerLine: 1 })).toMatchObject(decided);
    expect(column('a,2022,2023 / b,1,10', 3, { headerLine: 0 }).numbers).toEqual([2023, 10]);
    expect(read(rows, 'north,10 / south,20').notes).toEqual(saying('is read as the header row'));
  });

  test('do not determine the decimal separator or the number of digits', () => {
    const { numbers, parameters } = column('size;2.125 / a;1,5 / b;2', '2.125');
    expect([numbers, parameters]).toEqual([[1.5, 2], { column: 2, digits: 1, headerLine: 1 }]);
  });

  test('that repeat in concatenated files are omitted', () => {
    const file = 'r,2022,2023 / a,1,10 / \ufeffr,2022,2023 / b,2,20';
    const notes = saying('repeats the header row, and is left out');
    expect(column(file, '2023')).toMatchObject({ numbers: [10, 20], notes });
  });

  test.each([
    [{ column: 2, headerLine: 9 }, 'INPUT_HEADER'],
    [{ column: 2, headerLine: '1' }, 'INPUT_HEADER'],
    [{ column: '10' }, 'INPUT_COLUMN'],
    [{ column: 'price' }, 'INPUT_COLUMN'],
  ])('%j is rejected', (parameters, code) => {
    expect(() => read(series, 'site,amount / a,10 / b,20', parameters)).toThrow(
      expect.objectContaining({ code }),
    );
  });
});

describe('totals', () => {
  const table = 'site;amount / north;10 / south;20,5 / east;30';
  test.each([
    ...['Total', 'TOTAL:', 'Grand Total', 'Total 2023', 'Summe', 'Gesamtergebnis', 'Totaal'],
    ...['Total général', 'Итого', 'ВСЕГО', '合计', '销售合計', '합계', 'Razem', 'All'],
  ])('a row labeled %s is omitted and reported', (label) => {
    expect(column(`${table} / ${label};60,50 € / `, 'amount')).toMatchObject({
      numbers: [10, 20.5, 30],
      notes: saying(`line 5 ("${label}, 60.5") is a total of rows above, and is left out`),
    });
  });

  test('of groups are omitted along with the grand total', () => {
    const file =
      'area,site,amount / N,a,1 / N,b,4 / N Total,,5 / S,c,7 / ,Subtotal,7 / Grand Total,,12';
    const notes = saying('lines 4, 6, 7 ');
    expect(column(file, 3)).toMatchObject({ numbers: [1, 4, 7], notes });
    expect(column(file, 3, { keepTotals: 1 })).toMatchObject({
      numbers: [1, 4, 5, 7, 7, 12],
      notes: [],
    });
  });

  test('are also recognized by another column', () => {
    const file = 'site,sold,price / a,10,2.5 / b,25,3.5 / Total,35,3';
    expect(column(file, 'price').numbers).toEqual([2.5, 3.5]);
  });

  test.each([
    [`${table} / Total;61`, 'looks like a total by its label'],
    [`${table} / Average;20,17`, 'looks like a total by its label'],
    [`${table} / whole year;60,5`, 'line 5 ("whole year, 60.5") equals the sum'],
    ['site;amount / a;10 / b;20 / ;30 / c;5', 'line 4 (", 30") equals the sum'],
    ['id;amount;firm / 1;5;BP / 2;7;Eni / 3;9;Total Energies', 'by its label'],
  ])('in %s the doubtful row is kept and reported', (file, note) => {
    const { numbers, notes } = column(file, 'amount');
    expect([numbers.length, notes]).toEqual([file.split(' / ').length - 1, saying(note)]);
  });

  test.each([
    'site,amount / north,10 / south,20 / east,30',
    'site,amount / summer,10 / Totally,20 / all,31 / consumer,7',
    'id,amount / 0,5 / 1,5 / 2,5 / 3,5',
    'site,total / a,0 / b,0 / c,0 / d,0',
  ])('%s has no total row', (file) => {
    const { numbers, notes } = column(file, 2);
    expect([numbers.length, notes]).toEqual([file.split(' / ').length - 1, []]);
  });
});

describe('rows', () => {
  test('have the header row in every item, and keep their line numbers', () => {
    const note = 'x'.repeat(990);
    const lines = Array.from({ length: 2_200 }, (_, at) => `${at},"${note}\n",1`);
    const file = `Report,, / id,note,amount / ${lines.join('\n')} / Total,,2200`;
    const { items, firstLine, notes } = read(rows, file);
    expect(items.map((item) => item.split('\n', 1)[0])).toEqual(Array(3).fill('id\tnote\tamount'));
    expect(items[0]!.length).toBeGreaterThan(itemBytesTarget - 1_000);
    const counted = items.reduce((sum, item) => sum + linesOfFile(utf8(item), rows), 0);
    expect([firstLine, counted]).toEqual([3, 4_400]);
    expect(notes).toEqual(saying('line 1 ("Report") appears above', 'line 4403 ("Total, , 2200")'));
    const passed = read({ kind: 'table' }, file).notes;
    expect(passed).toEqual(saying('only the first of 3 items has line 2', 'gets it as data'));
  });

  test('have an empty line for each line that is not data', () => {
    const file = 'a,b /  / x,1 / y,4 / "Total / north",5 / , / z,2 /  / ';
    expect(read(rows, file).items).toEqual(['a\tb\n\nx\t1\ny\t4\n\n\n\nz\t2\n']);
  });

  test('have a unique name for each column', () => {
    const { items, notes } = read(rows, ' a ,,a,"b\tc", / 1,2,3,4,');
    expect(items).toEqual(['a\t2\ta (3)\tb\\tc\n1\t2\t3\t4\t\n']);
    expect(notes).toEqual(saying('a (3)'));
  });

  test('use the declared column names, and normalize declared numbers', () => {
    const form = { ...rows, columns: { site: 'text', 'größe in m': 'number' } } as const;
    expect(programForm(packForm(bare, form))).toEqual(form);
    const file = 'Code;GRÖßE  IN M;Site / 007;1.234,50;1,2 / 1.10;n/a;b';
    expect(read(form, file)).toMatchObject({
      items: ['Code\tgröße in m\tsite\n007\t1234.5\t1,2\n1.10\tn/a\tb\n'],
      notes: saying('holds no number, the first in line 3'),
    });
    expect(read(form, 'a;2,5', { headerLine: 0 }).items).toEqual(['site\tgröße in m\na\t2.5\n']);
    expect(() => read(form, 'site,size / a,1')).toThrow('"größe in m": no column has this name');
    expect(read(rows, file).notes).toEqual(
      saying('"1.234,50", which the program gets as a string'),
    );
  });

  test.each(['a,b / 1,2 / 3 / 4,5', 'a,b / 1,2 / 3,4,5 / 6,7', 'a,b / x,2 / Source: us,'])(
    'of %s report the line that does not fit',
    (file) => {
      expect(read(rows, file).notes).toEqual([expect.stringMatching(/^line 3 .* one cell for/)]);
    },
  );

  test('omit a line of units, and report the first cell that is not a number', () => {
    const form = { ...rows, columns: { amount: 'number' } } as const;
    expect(read(form, 'site,day,amount / ,(d),(EUR) / a,1,soon / b,2,5 / c,3,7')).toMatchObject({
      items: ['site\tday\tamount\na\t1\tsoon\nb\t2\t5\nc\t3\t7\n'],
      notes: saying('line 2 (", (d), (EUR)") appears above', 'the first in line 3: "soon"'),
    });
  });

  test('are split according to their quotes', () => {
    const { items } = read(rows, 'a,b,c,d / north,"ta\tb","two\nlines","ta\tb"');
    expect(items).toEqual(['a\tb\tc\td\nnorth\tta\\tb\ttwo\\nlines\tta\\tb\n']);
    expect(read(rows, 'a\tb / 5" pipe, long\t1').items).toEqual(['a\tb\n5" pipe, long\t1\n']);
  });

  test('are rejected if there is no data, or if the cut is by size', () => {
    expect(() => read(rows, 'a,b / ')).toThrow('no rows of data: line 1 has the column titles');
    const cut = { kind: 'fixed', bytes: 8 } as const;
    const fixed = packForm(packProgram(program(), { ...defaultManifest, cut }), rows);
    expect(() => new InputReader(fixed, utf8(''))).toThrow('cannot be cut by size');
  });

  test.each(['rows {}', 'rows {"a":"date"}', 'rows { "a":"text"}', 'rows {'])(
    '%s is not a valid form',
    (text) => {
      const section = [13, ...utf8(`anwansi.input${text}`)];
      const packed = Uint8Array.of(...bare, 0, section.length, ...section);
      expect(() => programForm(packed)).toThrow('names an unknown input form');
    },
  );
});

test.each([
  [true, 'x,y / 2022,2023 / 1,7 / x,y / total,2030', [2023, 7, 2030]],
  [false, 'a,2022,2023 / b,1,7 / total,2023,2030', [2022, 1, 2023]],
])('a table that a program wrote keeps every row (header: %s)', (hasTitles, file, numbers) => {
  const all = JSON.parse(everyRowParameters(series, '{"column":2}', hasTitles));
  expect(column(file, 2, all).numbers).toEqual(numbers);
  expect(column(file, 2).numbers).not.toEqual(numbers);
  expect(everyRowParameters(rows, '', true)).toBe('{"headerLine":1,"keepTotals":1}');
  expect(everyRowParameters({ kind: 'table' }, '', true)).toBe('');
});

test('a table gives the same result under any chunking', () => {
  const group = (at: number): string => `a ${at};${at},5 / b;2 /  / Summe;${at + 2},5`;
  const file = `site;amount / ${Array.from({ length: 2_500 }, (_, at) => group(at)).join(' / ')}`;
  for (const form of [rows, series]) {
    const whole = read(form, file, { column: 2 });
    expect(whole.notes.at(-1)).toContain('and 2492 more');
    fc.assert(
      fc.property(fc.integer({ min: 50, max: 70_000 }), (bytes) => {
        expect(read(form, file, { column: 2 }, bytes)).toEqual(whole);
      }),
      { numRuns: rounds(4, 1), seed: 1 },
    );
  }
});

test.each([
  ['region,2022,2023 / a,1,10 / b,2,20', 'line 1 ("region, 2022, 2023") looks like a header row'],
  ['a,b,c / x,y,10 / x,y,20 / Total,,30', 'line 4 ("Total, , 30") is a total of rows above, but'],
  ['0,1,2 / 5,7,1 / 2,2,9', 'line 1 ("0, 1, 2") is read as data'],
])('the forms that pass on every record keep %s, and warn', (file, note) => {
  const lines = `${file.replaceAll(' / ', '\n').replaceAll(',', '\t')}\n`;
  for (const form of [{ ...series, kind: 'column' }, { kind: 'numbers' }] as const) {
    const { items, notes } = read(form, file, { column: 3 });
    expect([items, notes[0]]).toEqual([[lines], expect.stringContaining(note)]);
  }
});
