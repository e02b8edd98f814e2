// Goal: a file gives the same items whichever program saved it and however it is chunked, or else an
// error that names the cause.
// Method: write tables in every common format and compare with their cells. Compare numbers with their
// digits, split files anywhere, pin the items of fixed files, and use one invalid file per rule.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { concatBytes, utf8 } from '../../../protocol/bytes.ts';
import { TableReader } from '../../../protocol/input/csv.ts';
import { readDecimal } from '../../../protocol/input/decimal.ts';
import { InputError } from '../../../protocol/input/error.ts';
import {
  formSection,
  type InputForm,
  packForm,
  programForm,
} from '../../../protocol/input/form.ts';
import { InputReader, linesOfFile } from '../../../protocol/input/input.ts';
import { itemBytesMax, itemBytesTarget } from '../../../protocol/params.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { defaultManifest, packProgram } from '../../../protocol/wasm/manifest.ts';
import { custom, program } from '../../fixtures/programs/assemble.ts';
import { rounds } from '../../support/effort.ts';
import { linesBut } from '../../support/spec/execution-lines.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('execution', linesBut([99, 116]));

const bare = packProgram(program(), defaultManifest);
const columnForm: InputForm = {
  kind: 'column',
  column: 'column',
  digits: 'digits',
  digitsMax: 9,
};

type Read = { items: string[]; parameters: string; notes: readonly string[] };

/** Reads a file in chunks that end at `cuts`. */
function read(
  form: InputForm,
  file: Uint8Array,
  parameters = '',
  cuts: readonly number[] = [],
): Read {
  const reader = new InputReader(packForm(bare, form), utf8(parameters));
  const ends = [0, ...cuts.map((cut) => cut % (file.length + 1)), file.length];
  ends.sort((a, b) => a - b);
  const items = ends.slice(1).flatMap((end, at) => reader.push(file.subarray(ends[at]!, end)));
  items.push(...reader.finish());
  return {
    items: items.map((item) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(item)),
    parameters: new TextDecoder().decode(reader.parameters()),
    notes: reader.notes(),
  };
}

const readText = (kind: 'text' | 'lines' | 'table' | 'numbers', text: string): string =>
  read({ kind }, utf8(text)).items.join('');
const readColumn = (text: string, parameters = '{"column":1}'): Read =>
  read(columnForm, utf8(text), parameters);

function utf16(text: string, isLittle: boolean): Uint8Array {
  const bytes = new Uint8Array(2 * text.length);
  const view = new DataView(bytes.buffer);
  for (let at = 0; at < text.length; at++) view.setUint16(2 * at, text.charCodeAt(at), isLittle);
  return bytes;
}

/** The encodings in which text can be saved. */
const encodings: Readonly<Record<string, (text: string) => Uint8Array>> = {
  'UTF-8': utf8,
  'UTF-8 with a mark': (text) => utf8(`\ufeff${text}`),
  'UTF-16, little-endian': (text) => utf16(`\ufeff${text}`, true),
  'UTF-16, big-endian': (text) => utf16(`\ufeff${text}`, false),
};
const encoding = fc.constantFrom(...Object.values(encodings));
const lineEnd = fc.constantFrom('\n', '\r\n', '\r');
const cuts = fc.array(fc.nat(), { maxLength: 5 });

describe('text', () => {
  const word = fc.constantFrom('cat', 'über', 'Ελλάς', '日本語', '😀', '"', ',', '\t', '');
  const line = fc.array(word, { maxLength: 6 }).map((words) => words.join(' '));

  test('is the same for any encoding, line ending and chunking', () => {
    fc.assert(
      fc.property(
        fc.array(line, { minLength: 1, maxLength: 8 }),
        encoding,
        lineEnd,
        cuts,
        (lines, save, end, ends) => {
          const text = `${lines.join('\n')}\n`;
          const saved = save(text.replaceAll('\n', end));
          expect(read({ kind: 'text' }, saved, '', ends).items.join('')).toBe(text);
          expect(read({ kind: 'lines' }, saved, '', ends).items.join('')).toBe(text);
        },
      ),
      { numRuns: 400, seed: 1 },
    );
  });

  test('that is ASCII in UTF-16 needs no byte order mark', () => {
    for (const isLittle of [true, false])
      expect(read({ kind: 'text' }, utf16('one two\r\n', isLittle)).items).toEqual(['one two\n']);
  });

  test('keeps its last line unchanged, but gets a final newline when read as lines', () => {
    expect(readText('text', 'a\nb')).toBe('a\nb');
    expect(readText('lines', 'a\nb')).toBe('a\nb\n');
    expect(readText('lines', 'a\nb\n')).toBe('a\nb\n');
    expect(readText('lines', '\ufeff')).toBe('');
    expect(read({ kind: 'lines' }, new Uint8Array(0)).items).toEqual([]);
  });

  test('is rejected if the file is binary, with an error that names the format', () => {
    const refused: readonly [bytes: number[], found: string][] = [
      [[0x1f, 0x8b, 8, 0, 0, 0], 'gzip'],
      [[...utf8('PK\x03\x04')], 'zip'],
      [[...utf8('%PDF-1.7')], 'PDF'],
      [[...utf8('one\0\0two')], 'control characters'],
    ];
    for (const [bytes, found] of refused) {
      expect(() => read({ kind: 'text' }, Uint8Array.from(bytes)), found).toThrow(InputError);
      expect(() => read({ kind: 'text' }, Uint8Array.from(bytes)), found).toThrow(found);
    }
  });

  test('with invalid bytes is still read, with a note that gives the line', () => {
    const cases: readonly [bytes: number[], kept: number[], line: number][] = [
      [[...utf8('ok\r\nok\ncaf'), 0xe9], [...utf8('ok\nok\ncaf'), 0xe9], 3],
      [[...utf8('a\r'.repeat(9_000)), 0xff, 13], [...utf8('a\n'.repeat(9_000)), 0xff, 10], 9_001],
      [[0xff, 0xfe, 0x61, 0, 0, 0xdc], [...utf8('a\ufffd')], 1],
      [[0xff, 0xfe, 10, 0, 0x61], [...utf8('\n\ufffd')], 2],
    ];
    for (const [file, kept, line] of cases)
      for (const cut of [0, 1, file.length - 1]) {
        const reader = new InputReader(packForm(bare, { kind: 'text' }), utf8(''));
        const bytes = Uint8Array.from(file);
        const items = [...reader.push(bytes.subarray(0, cut)), ...reader.push(bytes.subarray(cut))];
        expect([...concatBytes(...items, ...reader.finish())]).toEqual(kept);
        expect(reader.notes()).toEqual([expect.stringMatching(`^line ${line} of .* WINDOWS-1252`)]);
      }
    expect(read({ kind: 'text' }, utf8('café')).notes).toEqual([]);
  });

  test('is passed unchanged to a program without an input form', () => {
    const file = Uint8Array.of(0xff, 0xfe, 13, 10, 0, 0x1f, 0x8b);
    const reader = new InputReader(bare, utf8('{}'));
    expect(concatBytes(...reader.push(file), ...reader.finish())).toEqual(file);
  });
});

describe('lines', () => {
  const long = 'x,'.repeat(itemBytesTarget);

  test('stay whole even if longer than the target item size', () => {
    const { items } = read({ kind: 'lines' }, utf8(`a\n${long}\nb\n${long}\n`), '', [7, 3_000_000]);
    expect(items.map(({ length }) => length)).toEqual([2, long.length + 1, 2, long.length + 1]);
    // In text, only words stay whole.
    expect(read({ kind: 'text' }, utf8(`a\n${long}\n`)).items.length).toBeGreaterThan(2);
  });

  test('of a table have the same length limit under any chunking', () => {
    for (const over of [0, 1]) {
      const file = utf8(`a,b\n1,${'x'.repeat(itemBytesMax - 3 + over)}\n`);
      const reading = (...ends: number[]) => expect(() => read({ kind: 'table' }, file, '', ends));
      for (const ends of [[file.length - 1], [], [9, 5_000_000]].slice(0, rounds(3)))
        if (over === 0) reading(...ends).not.toThrow();
        else reading(...ends).toThrow('16777216');
    }
  });

  test('longer than the maximum item size are rejected, in tables too', () => {
    const endless = new Uint8Array(itemBytesMax + 2).fill(0x2c);
    for (const form of [{ kind: 'lines' }, { kind: 'table' }] as const)
      expect(() => read(form, endless)).toThrow(
        expect.objectContaining({ code: 'INPUT_UNSPLITTABLE' }),
      );
  });
});

describe('a table', () => {
  const cell = fc.oneof(
    fc.constantFrom('north', 'a b', 'ß', '', '12', '-3'),
    fc.constantFrom('a,b', 'say "so"', 'two\nlines', 'semi;colon', 'ta\tb', 'a|b', 'back\\slash'),
  );
  const table = fc.integer({ min: 2, max: 4 }).chain((width) =>
    fc.array(fc.array(cell, { minLength: width, maxLength: width }), {
      minLength: 1,
      maxLength: 6,
    }),
  );
  const escaped = (text: string): string =>
    text.replace(/[\\\t\n]/g, (one) => ({ '\\': '\\\\', '\t': '\\t', '\n': '\\n' })[one]!);

  test('gives the same cells however a spreadsheet saved it, or else a warning', () => {
    fc.assert(
      fc.property(
        table,
        fc.constantFrom(',', ';', '\t', '|'),
        encoding,
        lineEnd,
        cuts,
        fc.boolean(),
        (rows, separator, save, end, ends, isNamed) => {
          const written = (text: string): string =>
            /[",;|\t\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
          // Without a `sep=` line, a row that has no other separators identifies the separator.
          const all = isNamed ? rows : [rows[0]!.map(() => 'title'), ...rows];
          const text = all.map((row) => `${row.map(written).join(separator)}\n`).join('');
          const file = save(
            (isNamed ? `sep=${separator}\n` : '').concat(text).replaceAll('\n', end),
          );
          const clean = all.map((row) => `${row.map(escaped).join('\t')}\n`).join('');
          const { items, notes } = read({ kind: 'table' }, file, '', ends);
          if (!notes.some((note) => note.includes('a different separator')))
            expect(items.join('')).toBe(clean);
          else expect(items.join('')).not.toBe(clean);
          const lines = text.split('\n').length - 1;
          expect(linesOfFile(utf8(clean), { kind: 'table' })).toBe(lines);
        },
      ),
      { numRuns: 500, seed: 251 },
    );
  });

  test('whose quoted cells suggest a different separator keeps its items, with a warning', () => {
    const text = 'title,title,title,title\nnorth,"ta\tb","two\nlines","ta\tb"\n';
    expect(read({ kind: 'table' }, utf8(text))).toMatchObject({
      items: ['title,title,title,title\nnorth,"ta\tb","two\nlines","ta\tb"\n'],
      notes: [expect.stringContaining('a different separator')],
    });
    expect(readText('table', `sep=,\n${text}`)).toContain('north\tta\\tb\ttwo\\nlines\t');
  });

  test('with very many columns can still be addressed by column name', () => {
    const names = Array.from({ length: 20_000 }, (_, at) => `gene ${at}`);
    const file = `${names.join()}\n${names.map((_, at) => at).join()}\n`;
    expect(readColumn(file, '{"column":"gene 19999"}').parameters).toBe('{"column":20000}');
  });

  test('with an unclosed quote reports its line, even if the file continues', () => {
    expect(() => readText('table', 'a,b\nc,"d\ne,f\n')).toThrow('line 2');
    const endless = utf8(`a,b\n1,"2\n${'3,4\n'.repeat(itemBytesMax / 4)}`);
    expect(() => read({ kind: 'table' }, endless)).toThrow('line 2');
  });
});

describe('a number', () => {
  const digits = fc.stringMatching(/^[1-9]\d{0,11}$/);
  const style = fc.record({
    sign: fc.constantFrom('.', ',') as fc.Arbitrary<'.' | ','>,
    group: fc.constantFrom('', "'", '\u2019', '\u00a0', '\u202f', 'other'),
    minus: fc.constantFrom('', '-', '\u2212'),
    power: fc.integer({ min: -9, max: 9 }),
  });

  test('keeps its value in every number format', () => {
    fc.assert(
      fc.property(digits, fc.stringMatching(/^\d{0,6}$/), style, (whole, part, how) => {
        const { sign, minus, power } = how;
        const group = how.group === 'other' ? (sign === '.' ? ',' : '.') : how.group;
        const grouped = whole.replace(/\B(?=(\d{3})+$)/g, group);
        const text = `${minus}${grouped}${part === '' ? '' : sign + part}`;
        const read = readDecimal(`${text}${power === 0 ? '' : `e${power}`}`)?.[sign];
        // Recompute the value as an integer count of 10^-20.
        const units = BigInt(whole + part) * 10n ** BigInt(20 - part.length + power);
        const [, front, back = ''] = /^-?(\d+)(?:\.(\d*[1-9]))?$/.exec(read!.text)!;
        expect(BigInt(front! + back.padEnd(20, '0'))).toBe(units);
        expect(read!.text.startsWith('-')).toBe(minus !== '');
        expect(read!.digits).toBe(back.length);
      }),
      { numRuns: 1_000, seed: 1 },
    );
  });

  test('may use full-width characters', () => {
    expect(readDecimal('－１２．５０')?.['.']?.text).toBe('-12.5');
  });

  test('parser rejects a long run of spaces quickly', () => {
    expect(readDecimal(`-${' '.repeat(1_000_000)}x`)).toBeNull();
  });

  test('in a matrix must fill its cell, and trailing empty cells are dropped', () => {
    expect(readText('numbers', '1,"2.0",,\n−3,x,4,\n')).toBe('1\t2\n-3\tx\t4\n');
    expect(read({ kind: 'numbers' }, utf8('a,b\n1,2\n3,(4)\n')).notes).toEqual([
      '1 cell holds no number, the first in line 3: "(4)"',
    ]);
  });

  test.each(['', '-', '.', 'e5', '1e', '1e31', '1 2', '1,2,3', '12,34.5', '1.2.3', '0x1', 'NaN'])(
    '%j is not a number',
    (text) => expect(readDecimal(text)).toBeNull(),
  );
});

describe('a column', () => {
  // Users' jobs depend on these outputs, so they must never change.
  test.each([
    [
      'a plain CSV',
      'site,t\nnorth,21.50\nsouth,-3.25\n',
      'site\tt\nnorth\t21.5\nsouth\t-3.25\n',
      2,
    ],
    [
      'decimal commas',
      'site;t\nnorth;21,50\nsouth;\u22123,25\n',
      'site\tt\nnorth\t21.5\nsouth\t-3.25\n',
      2,
    ],
    ['groups of three', 'a\tb\nx\t1.234.567,5\ny\t2\n', 'a\tb\nx\t1234567.5\ny\t2\n', 1],
    ['quoted numbers', 'a,b\n"x","1,234.5"\ny,+7\n', 'a\tb\nx\t1234.5\ny\t7\n', 1],
    ['points first', 'a;b\nx;1.234\ny;1.5\n', 'a\tb\nx\t1.234\ny\t1.5\n', 3],
    ['whole numbers', 'a,b\nx,3\ny,4e2\n', 'a\tb\nx\t3\ny\t400\n', null],
  ])('%s', (_, file, items, digits) => {
    const found = readColumn(file, '{"column":2}');
    expect(found.items.join('')).toBe(items);
    expect(JSON.parse(found.parameters)).toEqual(
      digits === null ? { column: 2 } : { column: 2, digits },
    );
    expect(found.notes).toEqual([]);
  });

  test('can be selected by name, and other parameters stay as written', () => {
    const file = 'Station,"Temp, °C"\nnorth,21.5\n';
    const given = '{ "bucket": 12345678901234567890, "column": "temp, °c" }';
    expect(readColumn(file, given).parameters).toBe(
      '{ "bucket": 12345678901234567890, "column": 2,"digits":1}',
    );
    expect(readColumn(file, '{"digits":2,"column":"Temp, °C"}').parameters).toBe(
      '{"digits":2,"column":2}',
    );
    expect(() => readColumn(file, '{"column":"Station"}')).toThrow('column "Station"');
  });

  test('is not confused with a nested or overridden key of the same name', () => {
    const given = '{"a":{"column":"b"},"column":"a","c\\u006flumn" : "t" }';
    expect(readColumn('a;t\n1;2\n', given).parameters).toBe(
      '{"a":{"column":"b"},"column":"a","c\\u006flumn" : 2 }',
    );
  });

  test('uses the decimal separator of the whole table, regardless of line order', () => {
    const lines = ['a;1.234;2,50 €', 'b;2.500;€ 3,75', 'c;900;1.200,00'];
    for (const all of [lines, [...lines].reverse()]) {
      const file = `name;menge;preis\n${all.join('\n')}\n`;
      const cells = (column: number): string[] =>
        readColumn(file, `{"column":${column}}`)
          .items.join('')
          .split('\n')
          .slice(1, -1)
          .map((line) => line.split('\t')[column - 1]!)
          .sort();
      expect(cells(2)).toEqual(['1234', '2500', '900']);
      expect(cells(3)).toEqual(['1200', '2.5', '3.75']);
    }
  });

  test('that is missing from the parameters is requested in a note', () => {
    expect(readColumn('a\n1\n', '{"colum":1}').notes).toEqual([
      expect.stringContaining(`needs "column"`),
    ]);
  });

  test('whose numbers could all have thousands separators gets a note on how they are read', () => {
    const doubtful = [expect.stringMatching(/line 2 has 1\.234, .* below 1000/)];
    expect(readColumn('a;b\n1.234;x\n25.000;x\n').notes).toEqual(doubtful);
    for (const sure of ['0.123', '1.5', '1234.567'])
      expect(readColumn(`a;b\n1.234;x\n${sure};x\n`).notes).toEqual([]);
  });

  test('reports the cells that it skips', () => {
    const { notes } = readColumn('t\n1.25\nn/a\n2\n1.5\n-\n', '{"column":"t","digits":1}');
    expect(notes).toEqual([
      'column 1: 1 number has more than 1 decimal places',
      'column 1: 2 cells hold no number, the first in line 3: "n/a"',
    ]);
  });

  test.each([
    ['no such name', 'a,b\n1,2\n', '{"column":"c"}', 'a, b'],
    ['a name that is there twice', 'a,a\n1,2\n', '{"column":"a"}', 'two columns'],
    ['no number at all', 'a,b\nx,5 %\n', '{"column":2}', 'line 2 has "5 %"'],
    ['a column that is not there', 'a,b\n1,2\n', '{"column":9}', 'has 2 columns'],
    ['digits that no number fits', 'a\n1.25\n', '{"column":1,"digits":1}', 'give more'],
    ['one number or two', 'price\n21,50\n3,25\n', '{"column":1}', 'decimal comma'],
    ['one of them beside text', 'price\n21,50 €\nn/a\n', '{"column":"price"}', 'line 2'],
    ['groups and a comma', 'price\n1.234,50\n', '{"column":"price"}', 'decimal comma'],
    ['thousands or thousandths', 'a,b\nx,"1,234"\n', '{"column":2}', '1.234'],
    ['both signs', 'a;b\nx;1,5\ny;2.25\n', '{"column":2}', 'line 2'],
  ])('with %s is rejected', (_, file, parameters, found) => {
    expect(() => readColumn(file, parameters)).toThrow(InputError);
    expect(() => readColumn(file, parameters)).toThrow(found);
  });

  test('gives the same result under any chunking', () => {
    const rows = Array.from({ length: 9_000 }, (_, at) => `row ${at};"x\n${at}";${at},${at % 100}`);
    const file = utf8(`a;b;c\n${rows.join('\r\n')}`);
    const whole = read(columnForm, file, '{"column":"c"}');
    expect(whole.items.join('').length).toBeGreaterThan(65_536);
    fc.assert(
      fc.property(cuts, (ends) => {
        expect(read(columnForm, file, '{"column":"c"}', ends)).toEqual(whole);
      }),
      { numRuns: 30, seed: 1 },
    );
  });
});

describe('the input form of a program', () => {
  const withText = (text: string): Uint8Array =>
    program({}, [], { raw: [{ id: 0, content: custom(formSection, [...utf8(text)]) }] });

  test('round-trips', () => {
    const forms: InputForm[] = [
      ...(['bytes', 'text', 'lines', 'table', 'numbers'] as const).map((kind) => ({ kind })),
      columnForm,
    ];
    for (const form of forms) expect(programForm(packForm(bare, form))).toEqual(form);
  });

  test.each(['', 'bytes', 'Text', 'text\n', 'column a', 'column a a 9', 'column a b 20'])(
    '%j is not a valid form',
    (text) => expect(() => programForm(withText(text))).toThrow(ProgramError),
  );

  test('may appear only once', () => {
    const [once, section] = [packForm(bare, { kind: 'text' }), packForm(bare, { kind: 'text' })];
    expect(() => programForm(concatBytes(once, section.subarray(bare.length)))).toThrow(
      ProgramError,
    );
  });
});

test('the fast path for simple records gives the same result as the general path', () => {
  const pieces = ['a', 'bc', ',', ';', '\t', '"', '""', ' ', '\n', '\\', '"x"', ',"y",', '"\n'];
  const read = (text: string, separator: number, numbers: 'none' | { readonly column: number }) => {
    // A numeric column, here one that no record has, disables the fast path.
    const reader = new TableReader(numbers);
    try {
      const head = reader.push(utf8(`sep=${String.fromCharCode(separator)}\n${text}`));
      return [[...head, ...reader.finish()], reader.trailingTextCount(), reader.hasValidQuotes()];
    } catch (error) {
      return `${error}`;
    }
  };
  const texts = fc.array(fc.constantFrom(...pieces), { maxLength: 24 }).map((all) => all.join(''));
  fc.assert(
    fc.property(texts, fc.constantFrom(9, 44, 59), (text, separator) => {
      expect(read(text, separator, 'none')).toEqual(read(text, separator, { column: 99 }));
    }),
    { numRuns: 1_000 },
  );
});
