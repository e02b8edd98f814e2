// Goal: an exported file gives the right answer, or a message with its cell and the option to use.
// Method: small files go through a query. Each refusal is repeated with the option that it names.

import { describe, expect, test } from 'vitest';
import type { ReadOptions } from '../../../../node/engines/reader/options.ts';
import { numberedVersions } from '../../../../node/engines/sql/features.ts';
import { queryFiles, type TableContent } from '../sql/query-files.ts';

const ask = (query: string, t: TableContent, options?: ReadOptions) =>
  queryFiles(
    query.includes(' from ') ? `select ${query}` : `select ${query} from t`,
    { t },
    options,
  );
/** Rows that reach past the sample from which the dialect is detected. */
const many = (row: string): string => `${row}\n`.repeat(20_000);

describe('a file is read correctly', () => {
  test.each<[what: string, file: TableContent, query: string, expected: string, note?: RegExp]>([
    ['booleans', 'a\nTRUE\nfalse\nTrue\n', 'sum(a = true), sum(not a), count(distinct a)', '2,1,2'],
    ['booleans of PostgreSQL', 'a\nt\nf\nt\n', "sum(a), sum(a = 'true'), sum(a = 'f')", '2,2,1'],
    ['letters that are not booleans', 'a\nF\nN\n', "sum(a = 'N'), count(distinct a)", '1,2'],
    ['booleans of JSON', '{"a":true}\n{"a":false}', "a from t where a = 'true'", '1'],
    [
      'US dates',
      'd\n12/31/2023\n1/5/2024\n01/05/2024\n',
      'max(date(d)), count(distinct d)',
      '2024-01-05,2',
    ],
    [
      'an order that shows only at the end',
      `d\n${many('01/02/2024')}13/02/2024\n`,
      'date(min(d))',
      '2024-02-01',
    ],
    ['dates with points', 'd\n03.04.2024\n', 'date(d)', '2024-04-03', /day first/],
    ['short years', 'd\n15-Jan-24\n', 'date(d)', '2024-01-15', /two digits/],
    [
      'offsets',
      'd\n2024-03-01T00:30:00+02:00\n2024-02-29 23:00:00+00\n',
      'max(d)',
      '2024-02-29 23:00:00+00',
    ],
    [
      'midnight',
      'd\n2024-03-01 00:00:00.000\n',
      "d <= '2024-03-01', cast(d as date)",
      '1,2024-03-01',
    ],
    ['times', 'a\n9:05 AM\n1:00 PM\n12:30 AM\n', "min(a), sum(a > '9:00')", '12:30 AM,2'],
    [
      'markers among dates',
      'd\n2024-01-01\n0000-00-00\nNaT\ninfinity\n',
      'count(d), max(d)',
      '2,infinity',
    ],
    ['spaces in amounts', 'k;x\na;1 200,50\nb;900,00\n', 'k from t where x > 1000', 'a'],
    ['accounting notation', 'x\n($50.00)\n"$1,200.10"\n0.10-\n', 'sum(x)', '1150.0'],
    ['IP addresses', 'ip,x\n192.168.100.101,1.250\n', 'ip, x', '192.168.100.101,1.25'],
    ['IP addresses and tabs', 'ip\tx\n192.168.100.101\t1.250\n', 'ip, x', '192.168.100.101,1.25'],
    ['a list in another column', 'ids,x\n"1,2",1.250\n', 'x', '1.25', /three decimals/],
    ['answers beside Yes and No', 'a\nYes\nNo\nNone\n', 'count(a), sum(a = true)', '3,1', /None/],
    [
      'booleans with a default',
      'k,a\n1,True\n2,\n',
      "sum(coalesce(a, '?') <> 'true'), sum(a in ('true', ''))",
      '1,1',
    ],
    [
      'a test for a marker among dates',
      'd\n2024-01-15\nNULL\n',
      "max(d), sum(d = 'NULL')",
      '2024-01-15,1',
    ],
    [
      'a date and a time',
      'd,h\n12/31/2023,9:00\n1/2/2024,8:00\n',
      "datetime(max(d || ' ' || h))",
      '2024-01-02 08:00:00',
    ],
    [
      'timestamps of Oracle',
      'd\n31-DEC-2023 10.05.00.000000 PM\n',
      'datetime(d)',
      '2023-12-31 22:05:00',
    ],
    ['a dash for zero', 'x\n $-   \n $3.00 \n', 'avg(x)', '1.5'],
    ['an underlined header row', 'name,x\n----,-\na,1\n', 'count(*)', '1', /begins in line 3/],
    ['a number in a string of JSON', '{"k":1,"j":{"p":"5"}}', "j ->> 'p' > 100", '0'],
    ['telephone numbers', 'a,b\n555 123 456,(12)\n', '*', '555 123 456,(12)'],
    [
      'files with different decimal signs',
      { a: 'k,x\na,1.5\n', b: 'k;x\nb;2,25\nc;1.000\n' },
      'sum(x)',
      '1003.75',
    ],
    ['infinities and NaN', 'x\n1.5\n-inf\nNaN\n<NA>\n', 'count(x), min(x)', '2,-1e999'],
    [
      'a first row like years',
      'item,cents,stock\nlamp,1999,2000\ndesk,14900,12\n',
      'sum(cents)',
      '16899',
    ],
    ['years as names', 'k,2023,2024\na,1,2\n', '"2024"', '2'],
    ['a title', 'Sales 2024,,\n,,\nk,x,y\na,1,2\n', 'x', '1', /line 3 is the header row/],
    ["R's row names", '"x" "s"\n"1" 5 NA\n"2" 6 "NA"\n', 'sum(x), count(s)', '11,1', /column1/],
    ['backslashes before quotes', 'k,s\n1,"24\\" screen"\n2,"a\\""\n', 'sum(length(s))', '12'],
    ['a backslash at the end of a cell', 'k,s\n1,"c:\\"\n', 's', 'c:\\'],
    [
      'TSV without quoting',
      'k\ts\n1\t"Big\n2\t"Hi" she said\n3\tx\n',
      'count(*), max(length(s))',
      '3,13',
      /quotes/,
    ],
    ['irregular quotes in another column', 'x,s\n1,"Hi" she said\n2,b\n', 'sum(x)', '3'],
    ['empty strings', 'k,s\n1,""\n2,\n3,x\n', "count(s), sum(s = '')", '2,1'],
    [
      'a file that quotes every cell',
      '"k","s"\n"1",""\n"2","x"\n',
      'sum(k), count(s)',
      '3,1',
      /NULL/,
    ],
    ['a carriage return in a cell', 'k,s\n1,"a\r\nb"\n2,c\r\n', 'hex(s)', '610D0A62 | 63'],
    [
      'NULL among strings',
      'k,s,x\n1,NULL,NULL\n2,"NULL",\\N\n',
      'count(s), avg(x)',
      '1,',
      /line 2 .* as NULL/,
    ],
    ['a query that expects the marker', 'k,s\n1,NULL\n2,a\n', "k from t where s = 'NULL'", '1'],
    ['NA among strings', 's\nDE\nNA\n', 'count(s)', '2', /line 3 .* --null/],
    [
      'comments',
      '# by "a, b\n# seed = 4\nlp,mu\n# adapted\n1,2\n3,4\n# end\n',
      'count(*), avg(mu)',
      '2,3.0',
      /comment/,
    ],
    ['a header row that begins with #', '##v4\n#id\tx\na\t1\n', '"#id"', 'a', /comment/],
    ['cells that begin with #', '#,x\n#1,2\n#2,3\n', 'sum(x)', '5'],
    ['a column named PARENT', 'PARENT,x\na,1\n', 'x', '1'],
    [
      'partitions',
      { 'y=2023/c=a%2Fb/0.csv': 'n\n1\n', 'y=2024/c=__HIVE_DEFAULT_PARTITION__/0.csv': '{"n":2}' },
      '*, y + 1',
      '1,2023,a/b,2024 | 2,2024,,2025',
    ],
    ['a partition that the file has too', { 'y=1/0.csv': 'y,n\n1,5\n' }, '*', '1,5'],
    [
      'filename',
      { 'a.csv': 'n,m\n1,0\n', 'b.csv': 'm,n\n0,2\n' },
      'filename, n',
      'a.csv,1 | b.csv,2',
    ],
    [
      'leftovers of Spark',
      { 'a.csv': 'n\n1\n', '_temporary/0/a.csv': 'n\n1\n' },
      'count(*)',
      '1',
      /_temporary/,
    ],
    ['concatenated files', '\ufeff"a","x"\n"b",1\n'.repeat(2), 'sum(x)', '2', /repeats/],
    ['spaces after commas', 'a, b, x\nc, "d, e", 1\n', 'length(b), x', '4,1'],
  ])('%s', async (_, file, query, expected, note) => {
    const { text, notes } = await ask(query, file);
    expect(text).toBe(expected);
    expect(notes.join('\n')).toMatch(note ?? /^$/);
  });
});

describe('what a file leaves open is refused until an option settles it', () => {
  test.each<
    [file: TableContent, query: string, message: RegExp, options: ReadOptions, expected: string]
  >([
    [
      'd\n03/04/2024\n',
      'date(d)',
      /^line 2 of t has "03\/04\/2024" .* --date-format/,
      { dateFormat: '%d/%m/%Y' },
      '2024-04-03',
    ],
    [
      'd\n03/04/2024\n',
      "d = '2024-03-04'",
      /--date-format/,
      { dateFormat: { D: 'MM/DD/YYYY' } },
      '1',
    ],
    ['d\n24/03/15\n', 'date(max(d))', /--date-format ymd/, { dateFormat: 'ymd' }, '2024-03-15'],
    ['a,d\n13/04/2024,03/04/2024\n', 'd < a', /column "d"/, { dateFormat: 'dmy' }, '1'],
    ['d\n20240115\n', "d > '2024-01-01'", /--type d=date/, { types: { d: 'date' } }, '1'],
    ['d\n1/15/2024\nsoon\n', 'max(d)', /^line 3 .* --null/, { nulls: ['soon'] }, '1/15/2024'],
    [
      `d\n${many('2024-02-01')}2024-02-30\n`,
      'max(d)',
      /^line 20002 /,
      { types: { d: 'text' } },
      '2024-02-30',
    ],
    [
      'd\nMar 2024\nApr 2024\n',
      'max(d)',
      /not a date in a known form/,
      { types: { d: 'text' } },
      'Mar 2024',
    ],
    [
      'x\n$10.00\n€10.00\n',
      'sum(x)',
      /^line 3 .* line 2 of t is in \$/,
      { types: { x: 'decimal' } },
      '20.0',
    ],
    [{ a: 'x\n$1\n', b: 'x\n£1\n' }, 'sum(x)', /currencies/, { types: { x: 'integer' } }, '2'],
    ['k,x\na,"1,234"\n', 'sum(x)', /--decimal/, { decimal: '.' }, '1234'],
    ['k,x\na,"1,234"\n', 'cast(x as real)', /--decimal/, { decimal: ',' }, '1.234'],
    ['y;x\n1,2;1.250\n', 'sum(x)', /--decimal/, { decimal: ',' }, '1250'],
    ['x\n1 200\n900\n', 'max(x)', /--type x=integer/, { types: { x: 'integer' } }, '1200'],
    ['zip\n04109\n', 'zip >= 4109', /--type zip=integer/, { types: { zip: 'integer' } }, '1'],
    ['{"x":"9"}', 'x > 10', /^line 1 .* as a number/, { types: { x: 'decimal' } }, '0'],
    ['x\n1\n-999\n#DIV/0!\n', 'avg(x)', /^line 4 /, { nulls: ['-999', '#DIV/0!'] }, '1.0'],
    [
      'a\ntrue\nmaybe\n',
      'count(*) from t where a',
      /^line 3 .* boolean/,
      { nulls: ['maybe'] },
      '1',
    ],
    ['k,s\n1,"Hi" she said\n', 'length(s)', /^line 2 .* --quote none/, { quote: '' }, '13'],
    ['k,s\n1,"Big\n2,b\n3,"Other\n', 'count(*)', /^line 2 .* --quote none/, { quote: '' }, '3'],
    ['k\ts\tx\n1\t"Big\t5\n2\t12"\t6\n', 'sum(x)', /could be rows/, { quote: '' }, '11'],
    [
      `k,s\n${many('1,a')}2,"b\\" c"\n`,
      'max(length(s))',
      /^line 20002 .* --escape/,
      { escape: '\\' },
      '4',
    ],
    ["k,s\n1,a\n2,b\n3,'c,d'\n", 'max(length(s))', /^line 4 .* --quote/, { quote: "'" }, '3'],
    ['# a\nk,x\n1,2\n# b, c\n', 'count(*)', /^line 4 .* --comment/, { comment: '#' }, '1'],
    [
      `d\n${many('open')}1/15/2024\n12/31/2023\n`,
      "max(d) from t where d <> 'open'",
      /--null/,
      { nulls: ['open'] },
      '1/15/2024',
    ],
    [
      `${many('{"x":"0"}')}{"x":"1,200.50"}`,
      'sum(cast(x as real))',
      /would truncate/,
      { types: { x: 'decimal' } },
      '1200.5',
    ],
    ['x\n$1.50\n', 'substr(x, 2)', /already read as a number/, { types: { x: 'text' } }, '1.50'],
    ['x,y\n1.200,"3,50"\n', 'sum(x)', /--decimal/, { decimal: ',' }, '1200'],
    ['x\n9%\n10%\n', 'max(x)', /has a unit/, { types: { x: 'text' } }, '9%'],
    ['x\n21,50\n', 'x', /--delimiter/, { delimiter: ';' }, '21.5'],
    ['k::x\na::1\n', 'x', /no column x/, { delimiter: '::' }, '1'],
  ])('case %#', async (file, query, message, options, expected) => {
    await expect(ask(query, file)).rejects.toThrow(message);
    expect((await ask(query, file, options)).text).toBe(expected);
  });

  test('a percentage with a decimal comma is not cut short', async () => {
    const file = 'k;x\na;9,5%\n';
    await expect(ask("cast(rtrim(x, '%') as real)", file)).rejects.toThrow('replace()');
    expect((await ask("cast(replace(x, ',', '.') as real)", file)).text).toBe('9.5');
  });

  test('a query that does not depend on it shows the cells as they are', async () => {
    expect((await ask('*', 'd,x\n03/04/2024,$1\n04/04/2024,€2\n')).text).toBe(
      '03/04/2024,$1 | 04/04/2024,€2',
    );
  });

  test.each<[string, ReadOptions]>([
    ['x\n1.5\n', { types: { x: 'integer' } }],
    ['x\n2\n', { types: { x: 'boolean' } }],
    ['x\n12/31/2023\n', { dateFormat: 'dmy' }],
    ['x\n1.5\n', { decimal: ',' }],
    ['k;x\na;1.5\nb;2,5\n', {}],
    ['x\n13/01/2024\n01/13/2024\n', {}],
  ])('%j contradicts itself or %j', async (file, options) => {
    await expect(ask('max(x)', file, options)).rejects.toMatchObject({ code: 'SQL_CELL' });
  });
});

test('a database dump and empty rows are read on request', async () => {
  const dump = 'k\ts\n1\ta\\tb\\\\\n2\t\\N\n';
  expect((await ask('k', dump)).notes.join()).toMatch('--escape');
  expect((await ask('s', dump, { quote: '', escape: '\\' })).rows).toEqual([[null], ['a\tb\\']]);
  expect(await ask('count(*)', 'x\n1\n\n2\n')).toMatchObject({
    text: '2',
    notes: [expect.stringMatching(/line 3 is empty/)],
  });
  expect((await ask('count(*)', 'x\n1\n\n2\n', { nulls: [''] })).text).toBe('3');
});

describe.each(['k,x\n1,\n2,5\n', '{"k":1}\n{"k":2,"x":5}'])(
  'in version 2, NULLs before LIMIT in %j',
  (file) => {
    test.each([
      ['k from t order by x', true],
      ['* from t order by 2', true],
      ['round(2 * (x - 1)) as y from t order by y', true],
      ['k - lag(k) over (order by k) from t order by 1', true],
      ['k from t group by k order by avg(x)', true],
      ['k, round(sum(x)) as s from t group by k order by s', true],
      ['k from t group by k order by stddev_pop(x)', true],
      ['k from t group by k order by quantile_cont(x, 0.9)', true],
      ['k from t group by k order by median(x)', true],
      ['k from t group by k order by mean(x)', true],
      ['k from t group by k order by total(x)', false],
      ['k from t group by k order by count(x)', false],
      ['k from t group by k order by avg(k)', false],
      ['k from t order by k, x', false],
      ['k from t order by x desc', false],
      ['k from t order by x nulls first', false],
      ['k from t order by x is null, x', false],
      ['k from t order by coalesce(x, 9)', false],
      ['k from t where x > 0 order by x', false],
    ])('select %s warns: %s', async (query, warns) => {
      const { notes } = await queryFiles(
        `select ${query} limit 1`,
        { t: file },
        {},
        numberedVersions(2),
      );
      expect(/NULLS LAST/.test(`${notes}`)).toBe(warns);
    });
  },
);

test('a title that looks like a quantity causes no warning', async () => {
  const notes = async (file: string) => `${(await ask('s from t order by s', file)).notes}`;
  expect(await notes('s\nAlien\nJaws\n28 Days\n')).toBe('');
  expect(await notes('s\npending\n3 days\n28 days\n')).toContain('has a unit');
});

test('a table of one row passes an untrusted value to a query', async () => {
  const query = 'select n from t where city = (select city from args)';
  const answer = async (city: string) =>
    (
      await queryFiles(query, {
        t: "city,n\nN'Djamena,1\nAccra,2\n",
        args: JSON.stringify({ city }),
      })
    ).text;
  expect(await answer("N'Djamena")).toBe('1');
  expect(await answer("' or 1 = 1 --")).toBe('');
});

test.each([
  ["d like '2024-01%'", '01/31/2024', true],
  ["d glob '2024-01*'", '2024/01/31 10:00', true],
  ['substr(d, 1, 4)', 'Jan 31 2024', true],
  ['left(d, 4)', '31.01.2024', true],
  ["date(d) like '2024-01%'", '01/31/2024', false],
  ['substr(date(d), 1, 4)', '01/31/2024', false],
  ["d like '2024-01%'", '2024-01-31', false],
])('%s warns about the spelling %s: %s', async (value, cell, warns) => {
  const { notes } = await ask(value, `d\n${cell}\n`);
  expect(`${notes}`.includes('exactly as written')).toBe(warns);
});
