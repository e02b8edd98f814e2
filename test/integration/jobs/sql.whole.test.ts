// Goal: a query over real files in any common format gives the same rows as SQLite, and a receipt that
// shows the query. Problems with a query or a file are reported before anything is paid.
// Method: run the commands on a network of four, and compare with node:sqlite over the same files read
// by third-party parsers.

import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { parquetWriteBuffer } from 'hyparquet-writer';
import Papa from 'papaparse';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { sqlOn } from '../../../node/cli/job/sql.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { engineProgram } from '../../../node/client/engines/sql/open-query.ts';
import { jobEvents, runJob } from '../../../node/client/jobs/generator.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { sqlEngine } from '../../../node/engines/sql/engine.ts';
import { sqlJob } from '../../../node/engines/sql/job.ts';
import { parseQuery } from '../../../node/engines/sql/planner/parse.ts';
import { admittedProgram } from '../../../node/program/admitted.ts';
import { memoryFile } from '../../../node/program/input.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords, type World } from '../../support/cli/command-line.ts';
import { isLong } from '../../support/effort.ts';
import { blocksOf, wordsOf } from '../../support/manual/page.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-sql-'));
const vega = (name: string): string => join(packageRoot, 'node_modules/vega-datasets/data', name);
let network: TestNetwork;

beforeAll(async () => {
  network = await startTestNetwork({ unchecked: true });
});
afterAll(async () => {
  await network?.stop();
  rmSync(directory, { recursive: true, force: true });
});

const sql = sqlOn({
  start: async () => ({ ...network, stop: async () => {} }),
  find: async () => null,
});

async function anwansi(words: string[], world: World = {}) {
  const ended = await runWords([sql, verify], words, { directory, ...world });
  return { ...ended, out: Buffer.from(ended.out, 'latin1').toString() };
}

function put(name: string, content: string | Uint8Array): string {
  mkdirSync(dirname(join(directory, name)), { recursive: true });
  writeFileSync(join(directory, name), content);
  return name;
}

async function rowsOf(query: string, ...more: string[]): Promise<unknown[][]> {
  const { exitCode, err, document } = await anwansi(['sql', query, '--json', ...more]);
  expect(exitCode, err).toBe(0);
  return document.data.rows;
}

type Row = Record<string, string | number | null>;

/** Reads a file's rows with third-party parsers. `numbers` names the numeric columns. */
function parsed(name: string, numbers: readonly string[]): Row[] {
  const text = readFileSync(vega(name), 'utf8');
  if (name.endsWith('.json')) return JSON.parse(text);
  const transform = (cell: string, title: string) =>
    cell === '' ? null : numbers.includes(title) ? Number(cell) : cell;
  return Papa.parse<Row>(text, { header: true, skipEmptyLines: true, transform }).data;
}

function bySqlite(query: string, tables: Readonly<Record<string, readonly Row[]>>): unknown[][] {
  const database = new DatabaseSync(':memory:');
  for (const [name, rows] of Object.entries(tables)) {
    const titles = Object.keys(rows[0]!);
    database.exec(`create table ${name} (${titles.map((title) => `"${title}"`)})`);
    const insert = database.prepare(`insert into ${name} values (${titles.map(() => '?')})`);
    for (const row of rows) insert.run(...titles.map((title) => row[title] ?? null));
  }
  const statement = database.prepare(query);
  statement.setReturnArrays(true);
  return statement.all() as unknown as unknown[][];
}

/** Compares to 12 digits, because SQLite rounds a sum at each step and we round only once. */
const near = (rows: readonly unknown[][]) =>
  rows.map((row) =>
    row.map((cell) => (typeof cell === 'number' ? Number(cell.toPrecision(12)) : cell)),
  );

describe.runIf(isLong)('real files', () => {
  test.each([
    [
      'zipcodes.csv',
      ['latitude'],
      'select state, min(zip_code), count(distinct county), avg(latitude) from t group by 1 order by 1',
    ],
    [
      'airports.csv',
      ['latitude'],
      "select iata, name from t where name like '%,%' and latitude > 30 order by 1",
    ],
    [
      'birdstrikes.csv',
      ['Cost Total $', 'Speed IAS in knots'],
      'select "Phase of flight", sum("Cost Total $"), avg("Speed IAS in knots"), count("Speed IAS in knots") from t group by 1 having count(*) > 20 order by 1',
    ],
    ['unemployment.tsv', ['id', 'rate'], 'select count(*), max(rate), sum(id) from t'],
    [
      'movies.json',
      [],
      'select "Major Genre", count(*), avg("IMDB Rating"), sum("Worldwide Gross") from t group by 1 order by 1',
    ],
    [
      'flights-200k.json',
      [],
      'select cast(time as integer), count(*), avg(delay) from t where distance > 500 group by 1 order by 3 desc limit 10',
    ],
    [
      'penguins.json',
      [],
      'select Species, rank() over (order by avg("Body Mass (g)")) from t group by 1 order by 1',
    ],
  ])('%s', async (name, numbers, query) => {
    const expected = bySqlite(query, { t: parsed(name, numbers) });
    expect(expected.length).toBeGreaterThan(0);
    expect(near(await rowsOf(query, '--table', `t=${vega(name)}`))).toEqual(near(expected));
  });

  const weather = parsed('weather.csv', ['precipitation', 'temp_max', 'temp_min', 'wind']);
  const german = weather.map((row) =>
    Object.values(row).map((cell) =>
      typeof cell === 'number' ? `${cell}`.replace('.', ',') : cell,
    ),
  );
  const fields = Object.keys(weather[0]!);
  const columnData = fields.map((name) => ({
    name,
    data: weather.map((row) => row[name]),
    type: typeof weather[0]![name] === 'number' ? ('DOUBLE' as const) : ('STRING' as const),
  }));
  const lines = (rows: readonly Row[]): string => rows.map((row) => JSON.stringify(row)).join('\n');
  const query =
    "select location, strftime('%Y', date), sum(precipitation), avg(temp_max - temp_min) from t group by 1, 2 order by 1, 2";

  test.each<[string, () => string]>([
    [
      'German Excel',
      () =>
        put(
          'de.csv',
          `\ufeffWetter\r\n\r\n${Papa.unparse({ fields, data: german }, { delimiter: ';' })}`,
        ),
    ],
    [
      'UTF-16 with tabs',
      () =>
        put(
          'wide.txt',
          Buffer.from(`\ufeff${Papa.unparse(weather, { delimiter: '\t' })}`, 'utf16le'),
        ),
    ],
    [
      'all in quotes, under gzip',
      () => put('w.csv.gz', gzipSync(Papa.unparse(weather, { quotes: true }))),
    ],
    ['JSON Lines under zstd', () => put('w.jsonl.zst', zstdCompressSync(lines(weather)))],
    ['Parquet', () => put('w.parquet', new Uint8Array(parquetWriteBuffer({ columnData })))],
    [
      'a folder of several formats',
      () => {
        put('parts/_committed_1', '{"added":[]}');
        put(
          'parts/2013/a.csv',
          Papa.unparse(weather.slice(0, 900), { columns: fields.toReversed() }),
        );
        return dirname(put('parts/b.jsonl', lines(weather.slice(900))));
      },
    ],
  ])('reads the weather data as %s', async (_, save) => {
    const rows = await rowsOf(query.replace('from t', `from '${save()}'`));
    expect(near(rows)).toEqual(near(bySqlite(query, { t: weather })));
    expect(near(rows)).not.toEqual(near(bySqlite(query, { t: weather.slice(1) })));
  });

  test.each([
    ['in stages', '1e-9', /^query +select state, .*^table +a; .*columns: iata text, .*^stages /ms],
    [
      'as one job',
      '1e-15',
      /^engine +.*SQLite.*\nquery +select state, .*\ntable +a, within the program: iata, .*\n.*SHA-256 \w{64}\n/m,
    ],
  ])(
    'the receipt of a join %s names its tables, and verify compares both',
    async (_, loss, report) => {
      const query =
        'select state, count(*), avg(delay) from f join a on origin = iata group by 1 order by 2 desc, 1 limit 5';
      const flights = vega('flights-20k.json');
      const airports = vega('airports.csv');
      const rows = await rowsOf(
        query,
        '--table',
        `f=${flights}`,
        '--table',
        `a=${airports}`,
        '--receipt',
        'join.receipt',
        '--loss',
        loss,
      );
      const tables = { f: parsed('flights-20k.json', []), a: parsed('airports.csv', []) };
      expect(near(rows)).toEqual(near(bySqlite(query, tables)));
      const told = (...files: string[]) =>
        anwansi(['verify', 'join.receipt', '--trust', 'dev', '--input', ...files]);
      const both = await told(airports, flights);
      expect(both.out).toMatch(report);
      expect([both.exitCode, both.out]).toEqual([
        0,
        expect.stringContaining(`; the same as ${airports}\n`),
      ]);
      expect(await told(flights)).toMatchObject({
        exitCode: 5,
        out: expect.stringContaining('the table a is still needed'),
      });
      const moved = put('moved.csv', readFileSync(airports, 'utf8').replace(',TX,', ',CA,'));
      expect((await told(moved, flights)).exitCode).toBe(5);
    },
  );
});

describe('a receipt', () => {
  const query = 'select k, sum(a) as "=total" from \'pay.csv\' group by 1 order by 1';
  const told = (...more: string[]) => anwansi(['verify', 'pay.receipt', '--trust', 'dev', ...more]);

  test('prints strings safely in every output format', async () => {
    put('pay.csv', 'k,a,b\n"=cmd|x",1,10\n"\x1b[2J\nVERIFIED",2,20\n');
    const csv = await anwansi(['sql', query, '--receipt', 'pay.receipt']);
    expect(csv.out).toBe('k,\'=total\n"\x1b[2J\nVERIFIED",2\n\'=cmd|x,1\n');
    const shown = (await anwansi(['sql', query], { terminal: true })).out;
    expect(shown.trimEnd()).toMatch(
      /^k +=total\n-+ {2}-+\n\\u\{1b\}\[2J\\nVERIFIED +2\n=cmd\|x +1$/,
    );
    const { out } = await told();
    expect(out).toContain(`query       ${query}\n`);
    expect(out).toMatch(/^ +\| =cmd\|x +1$/m);
    expect(out.match(/^VERIFIED/gm)).toHaveLength(1);
  });

  test('is compared with the rows, column names and types of a file', async () => {
    const rows = '\n"=cmd|x";1;10\n"\x1b[2J\nVERIFIED";2;20\n';
    const exitCodeFor = async (text: string) =>
      (await told('--input', put('copy.csv', text))).exitCode;
    expect(await exitCodeFor(`k;a;b${rows}`)).toBe(0);
    for (const other of [
      `k;b;a${rows}`,
      `k;a;b${rows}x;3;30\n`,
      `k;a;b${rows.replace('20', '21')}`,
      `x;y;z${rows}`,
    ])
      expect(await exitCodeFor(other), other).toBe(5);
    expect((await told('--input', 'pay.csv', '--reexecute', '1')).out).toMatch(/^run again /m);
  });

  test('does not match tables that are swapped, forged or hidden', async () => {
    const [a, b] = [put('y/a.csv', 'k,x\n1,10\n2,20\n'), put('y/b.csv', 'k,x\n1,7\n')];
    const forged = put('forged.csv', 'k,x\n1,8\n');
    const exitCodeOf = async (query: string, tables: readonly string[], ...copies: string[]) => {
      await rowsOf(query, ...tables.flatMap((one) => ['--table', one]), '--receipt', 'y.receipt');
      return (await anwansi(['verify', 'y.receipt', '--trust', 'dev', '--input', ...copies]))
        .exitCode;
    };
    const join = "select sum(l.x - r.x) from 'a.csv' l join 'b.csv' r using (k)";
    expect(await exitCodeOf(join, [`a.csv=${a}`, `b.csv=${b}`], 'y')).toBe(0);
    expect(await exitCodeOf(join, [`a.csv=${b}`, `b.csv=${a}`], a, b)).toBe(5);
    expect(await exitCodeOf(join, [`a.csv=${a}`, `a.csv=${b}`, `b.csv=${forged}`], a, b)).toBe(5);
    const hiding = 'with x as (select * from notes) select sum(x) from t';
    expect(await exitCodeOf(hiding, [`t=${a}`, `notes=${b}`], 'y')).toBe(5);
    const twice = "select count(*) from 'y/*.csv' join 'y/b.csv' using (k)";
    expect(await exitCodeOf(twice, [], 'y')).toBe(0);
  });

  test('escapes invisible characters in a query', async () => {
    await rowsOf(
      "select count(*) -- it's all\n\tfrom 'pay.csv' where k <> 'a\u034f\u00a0\t\n'",
      '--receipt',
      'i.receipt',
    );
    const { out } = await anwansi(['verify', 'i.receipt', '--trust', 'dev']);
    expect(out).toContain(
      "it's all\n              from 'pay.csv' where k <> 'a\\u{34f}\\u{a0}\\u{9}\\u{a}'\n",
    );
  });

  test('does not show a query that differs from the statements that ran', async () => {
    const files = [memoryFile('t', Buffer.from('x\n1\n5\n'))];
    const job = await sqlJob(
      await sqlEngine(),
      parseQuery('select min(x) as x from t'),
      [{ name: 't', files }],
      {},
    );
    const read: typeof job.input.read = async (...all) => {
      const own = await job.input.read(...all);
      const text = Buffer.from(own.parameters).toString();
      expect(text).toContain('select min(x) as x from t');
      return {
        ...own,
        parameters: Buffer.from(
          text.replace('select min(x) as x from t', 'select max(x) as x from t'),
        ),
      };
    };
    const work = {
      program: admittedProgram(job.program),
      parameters: '',
      input: { files, read },
      isLawful: true,
    };
    for await (const event of jobEvents(work, {}, localNode(network)))
      if (event.kind === 'ended') put('lie.receipt', event.receipt!);
    const { out } = await anwansi(['verify', 'lie.receipt', '--trust', 'dev']);
    expect(out).toMatch(/^query +not shown: /m);
    expect(out).not.toContain('max(x)');
    const engine = { program: job.program, input: Buffer.from('1\n') };
    await expect(runJob(engine, { node: localNode(network).node }).next()).rejects.toThrow(
      'anwansi sql',
    );
  });
});

test.runIf(isLong).each([
  ["select sum(x) from 'odd.csv'", 2, /line 4 of \S*odd\.csv has "3o" .*SQL_CELL/s],
  ["select sum(y) from 'odd.csv'", 2, /\by\b/],
  ["select x from 'none.csv'", 3, /INPUT_NOT_FOUND/],
  ['select $a', 2, /--param a=VALUE/],
  ["select sum(big) from 'odd.csv'", 8, /SQL_FAILED .*integer overflow.*Nothing was submitted/s],
  [
    "select k, rank() over (order by k) from 'large.csv'",
    2,
    /SQL_TOO_LARGE.*Nothing was submitted/s,
  ],
  ["select count(*) from 'large.csv' a join 'large2.csv' b using (k)", 2, /SQL_TOO_LARGE/],
  ["select json('{' || a.x) from 'odd.csv' a, './odd.csv' b", 8, /SQL_FAILED .*malformed JSON/],
  ["describe select nope from 'odd.csv'", 2, /no column nope/],
  ['describe', 2, /DESCRIBE takes a table or a query/],
])('%s is refused', async (query, exitCode, message) => {
  put('odd.csv', `x,big\n1,${2n ** 62n}\n2,${2n ** 62n}\n3o,1\n`);
  if (query.includes('large'))
    for (const name of ['large.csv', 'large2.csv'])
      put(name, `k\n${`${'k'.repeat(999)}\n`.repeat(22_000)}`);
  const ended = await anwansi(['sql', query]);
  expect([ended.exitCode, ended.err]).toEqual([exitCode, expect.stringMatching(message)]);
  expect(ended.err).not.toContain('anwansi program');
});

test.runIf(isLong)(
  'a failure that the sampled items miss is reported with the SQLite error message',
  async () => {
    const rows = Array.from(
      { length: 40_000 },
      (_, at) => `${at === 31_000 ? '{' : at},${2n ** 48n},${'x'.repeat(999)}\n`,
    );
    put('late.csv', `j,n,filler\n${rows.join('')}`);
    for (const [query, words] of [
      ["select max(json(j)) from 'late.csv'", 'malformed JSON'],
      ["select sum(n) from 'late.csv'", 'integer overflow'],
      ["select * from 'late.csv'", '16 MiB'],
    ] as const) {
      const { exitCode, err } = await anwansi(['sql', query, '--type', 'j=text']);
      expect([exitCode, err]).toEqual([
        8,
        expect.stringMatching(`SQL_FAILED the query failed: .*${words}`),
      ]);
    }
  },
);

test('handles an empty table and standard input, and refuses an --out that overwrites a table', async () => {
  expect(await rowsOf(`select count(*), max(a) from '${put('bare.csv', 'a,b\n')}'`)).toEqual([
    [0, null],
  ]);
  const stdin = async function* () {
    yield Buffer.from('a\n1\n2\n');
  };
  expect((await anwansi(['sql', 'select sum(a) s from t', '--table', 't=-'], { stdin })).out).toBe(
    's\n3\n',
  );
  expect((await anwansi(['sql', "select a from 'bare.csv'", '--out', 'bare.csv'])).err).toContain(
    'OUTPUT_SHARED',
  );
  const { out } = await anwansi([
    'sql',
    "select b, avg(a) from 'bare.csv' group by b",
    '--explain',
  ]);
  expect(out).toMatch(/^bare\.csv: 0 rows; a text, b text; 1 item\n./);
});

describe.runIf(isLong)('a query in stages', () => {
  const query = "select count(*) as n from 'left.csv' join 'right.csv' using (id)";
  beforeAll(() => {
    const rows = Array.from({ length: 20_000 }, (_, at) => `${at},${'x'.repeat(220)}\n`).join('');
    for (const name of ['left.csv', 'right.csv']) put(name, `id,note\n${rows}`);
  });
  const fieldsOf = (value: unknown, path = ''): string[] =>
    value === null || typeof value !== 'object'
      ? [path]
      : Array.isArray(value)
        ? fieldsOf(value[0], path)
        : Object.entries(value).flatMap(([name, one]) => fieldsOf(one, `${path}.${name}`));

  test('prints only progress and three lines, like a single job, unless -v is given', async () => {
    const linesOf = async (...words: string[]) => {
      const { err } = await anwansi(['sql', ...words]);
      return err
        .trimEnd()
        .split('\n')
        .filter((line) => !/^(submitted|reading|running)(, .* items?.*)?$/.test(line));
    };
    const summary = [
      expect.stringMatching(/omputed independently by .* development network/),
      expect.stringMatching(/^Cost: [\d,]+ tokens?\.$/),
      expect.stringMatching(/^Receipt verified .* anwansi verify \S+\.receipt --trust dev$/),
    ];
    const single = `select count(*) from '${put('one.csv', 'a\n1\n')}'`;
    expect(await linesOf(single)).toEqual(summary);
    expect(await linesOf(query)).toEqual(summary);
    expect(await linesOf(single, '-v')).toEqual(
      expect.arrayContaining([...summary, expect.stringMatching(/^lane 0: /)]),
    );
  });

  test('has the JSON fields of a single job, and costs about what --explain says', async () => {
    const single = await anwansi([
      'sql',
      `select count(*) from '${put('one.csv', 'a\n1\n')}'`,
      '--json',
    ]);
    const { document, err } = await anwansi([
      'sql',
      query,
      '--json',
      '--subtasks',
      '2',
      '--spare',
      '0',
      '-v',
    ]);
    const { rows, stages, fuel } = document.data;
    expect(rows).toEqual([[20_000]]);
    expect(fieldsOf(document.data)).toEqual(expect.arrayContaining(fieldsOf(single.document.data)));
    expect(err.match(/^stage: /gm)).toHaveLength(stages.length);
    const explained = await anwansi(['sql', query, '--explain', '--nodes', '4', '--json']);
    const { estimate } = explained.document.data;
    expect(estimate).toMatchObject({
      sampled: [],
      stages: stages.map(({ label }: { label: string }) => ({ label })),
    });
    expect(Math.abs(Math.log2(estimate.tokens / fuel.total))).toBeLessThan(1);
  });

  test('that fails has the JSON fields of a failed job, and the receipt of its stage', async () => {
    // No sample has the item with the invalid JSON.
    const rows = Array.from({ length: 12_000 }, (_, at) => `${at},${'x'.repeat(999)}\n`);
    put('notes.csv', `id,note\n${rows.join('')}`);
    const filter = "where json(iif(o.id = 2500, o.note, '1')) = '1'";
    const fail = async (...words: string[]) => {
      const { document, err, exitCode } = await anwansi(['sql', ...words, '--json']);
      expect([exitCode, document.errors[0].code], err).toEqual([8, 'SQL_FAILED']);
      expect(document.data).toMatchObject({ state: 'failed', result: null });
      return { data: document.data, warns: err.includes('receipt reveals more than the result') };
    };
    const single = await fail(`select count(*) from 'notes.csv' o ${filter}`, '--unchecked');
    const staged = await fail(
      `select count(*) from 'notes.csv' o join 'left.csv' using (id) ${filter}`,
      '--accept',
      'disclosure',
    );
    // A stage measures no combine, and here none of its samples failed.
    Object.assign(single.data.fuel.measured, { failed: [], combine: null });
    expect(fieldsOf(staged.data)).toEqual(expect.arrayContaining(fieldsOf(single.data)));
    expect(staged.data.jobs).toContain(staged.data.job);
    const verified = await anwansi([
      'verify',
      staged.data.receipt.file,
      '--trust',
      'dev',
      '--json',
    ]);
    expect(verified.document.data).toMatchObject({
      verdict: 'failure-proved',
      failure: staged.data.failure,
    });

    // The last stage fails on this computer, so no job has failed.
    const last = await fail(
      "select json('{' || count(*)) from 'left.csv' join 'right.csv' using (id)",
    );
    expect(Object.keys(last.data)).toEqual(expect.arrayContaining(Object.keys(single.data)));
    expect(last.data.receipt).toEqual({ file: null, bytes: 0 });
    expect([single.warns, staged.warns, last.warns]).toEqual([false, true, false]);
  });

  test('is explained from a sample if its table is large', async () => {
    put('many.csv', `k,note\n${`1,${'x'.repeat(9_997)}\n`.repeat(8_000)}`);
    const around =
      "with g as (select k, count(distinct substr(note, 1, 1)) n from 'many.csv' group by 1) select * from g where n > 0";
    const { out } = await anwansi(['sql', around, '--explain']);
    expect(out).toMatch(/^stage 1: .*; 77 items, .*64 of the 77 items of many\.csv/ms);
    expect(await rowsOf("select k, count(*) from 'many.csv' group by 1", '--local')).toEqual([
      [1, 8_000],
    ]);
  });

  test.each([
    "select l.id % 3, avg(l.id), group_concat(iif(l.id < 9, r.id, null)) from 'left.csv' l join 'right.csv' r using (id) group by 1",
    "select id % 3, sum(id / 7.0) from 'left.csv' group by 1",
    "select id from 'left.csv' limit 3",
  ])('--local gives the rows of the network for %s', async (text) => {
    expect(await rowsOf(text, '--local')).toEqual(await rowsOf(text));
  });
});

test.each([1, 2] as const)(
  'engine %i skips admission only because it would pass',
  async (version) => {
    const engine = await sqlEngine({ version, planner: version, reader: version });
    expect({ ...engineProgram(engine), bytes: null }).toEqual({
      ...admittedProgram(engine),
      bytes: null,
    });
    expect(() => engineProgram(engine.subarray(0, 9_999))).toThrow(
      expect.objectContaining({ code: 'PROGRAM_REJECTED' }),
    );
  },
);

test.runIf(isLong)(
  '--local, --file and DESCRIBE need no network, and save no receipt',
  async () => {
    const unreachable = () => Promise.reject(new Error('a network was requested'));
    const command = sqlOn({ start: unreachable, find: unreachable });
    const folder = dirname(
      join(directory, put('alone/t.csv', 'day,paid,total\n2024-01-31,true,1.50\n')),
    );
    put('alone/q.sql', "\ufeff-- A comment\r\nselect total from 't.csv';\r\n");
    const run = (...words: string[]) =>
      runWords([command], ['sql', ...words], { directory: folder });
    for (const file of [['--file', 'q.sql'], ['--file=q.sql']])
      expect((await run(...file, '--local')).out).toBe('total\n1.5\n');
    for (const text of ["describe 't.csv'", "DESCRIBE SELECT * FROM 't.csv';"])
      expect((await run(text)).out).toBe(
        'column_name,column_type\nday,date\npaid,boolean\ntotal,decimal\n',
      );
    expect(readdirSync(folder).sort()).toEqual(['q.sql', 't.csv']);
    for (const [exitCode, ...words] of [
      [1, '--file', 'q.sql'],
      [2],
      [2, 'select 1', '--file', 'q.sql'],
      [2, '--file', 'q.sql', '--local', '--receipt', 'r'],
      [2, '--file', '.'],
      [2, '--file', 'q.sql', '--local', '--out', 'q.sql', '--format', 'csv'],
      [2, '--file', '-', '--table', 't=-'],
      [3, '--file', 'missing.sql'],
      [8, "select json('{' || total) from 't.csv'", '--local'],
    ] as const)
      expect((await run(...words)).exitCode, words.join(' ')).toBe(exitCode);
  },
);

test.each(['README.md', 'docs/guides/sql.md', 'docs/start/first-query.md'])(
  'the examples in %s print the output shown',
  async (page) => {
    const folder = mkdtempSync(join(directory, 'page-'));
    symlinkSync(join(packageRoot, 'programs'), join(folder, 'programs'));
    symlinkSync('programs/data/seattle-weather.csv', join(folder, 'seattle-weather.csv'));
    const run = blocksOf(page).filter(({ text, output }) => output || /^anwansi verify/.test(text));
    expect(run.length).toBeGreaterThanOrEqual(2);
    for (const { text, output } of run) {
      const { exitCode, err, out } = await anwansi(wordsOf(text, folder), {
        directory: folder,
      });
      expect(exitCode, err).toBe(0);
      // Skip lines with …, which vary between runs, and lines about 7 seats, since this network has
      // four.
      for (const part of (output?.text ?? 'VERIFIED').split(/^.*(?:…| of 7 seats).*\n/m))
        expect(out).toContain(part);
    }
  },
);

test('a receipt has the dialect and the parameters, and a reader can require them', async () => {
  put('halves.csv', 'city,n\nLeipzig,7\nKumasi,9\n');
  const file = put('halves.sql', "select n / 2 as half from 'halves.csv' where city = $city");
  const words = ['sql', '--file', file, '--param', 'city=Leipzig'];
  expect(await anwansi(words)).toMatchObject({
    out: 'half\n3\n',
    err: expect.stringContaining('DuckDB gives another result'),
  });
  const saved = { environment: { ANWANSI_DIALECT: 'duckdb' } };
  for (const more of [['--local'], ['--receipt', 'halves.receipt']])
    expect(await anwansi([...words, ...more], saved)).toMatchObject({
      out: 'half\n3.5\n',
      err: expect.not.stringContaining('warning'),
    });
  const exitWith = async (more: string) =>
    (
      await anwansi(
        `verify halves.receipt --trust dev --input halves.csv --program ${file} ${more}`.split(' '),
        saved,
      )
    ).exitCode;
  expect(await exitWith('--dialect duckdb --param city=Leipzig')).toBe(0);
  for (const other of [
    '--param city=Leipzig',
    '--dialect duckdb',
    '--dialect duckdb --param city=Kumasi',
  ])
    expect(await exitWith(other), other).not.toBe(0);
});

test('a query without a table has a receipt that verifies, and only the current version runs', async () => {
  const query = 'select round(14.95, 1)';
  expect(await rowsOf(query, '--sql-version', '3', '--receipt', 'none.receipt')).toEqual([[15]]);
  const words = 'verify none.receipt --trust dev --require inputs'.split(' ');
  expect(await anwansi(words)).toMatchObject({ exitCode: 0 });
  expect(await anwansi(['sql', query, '--sql-version', '2'])).toMatchObject({ exitCode: 2 });
});

test.runIf(isLong)('a query that lacks the fuel for one item runs in stages', async () => {
  put('keys.csv', `id\n${Array.from({ length: 20_000 }, (_, at) => at).join('\n')}`);
  const query =
    "with k as (select id, count(*) from 'keys.csv' group by 1) select a.id from k a full join k b on a.id = b.id where ifnull(a.id + b.id, 0) = 14";
  for (const more of [[], ['--local']])
    expect(await anwansi(['sql', query, '--dialect', 'duckdb', ...more])).toMatchObject({
      out: 'id\n7\n',
      err: expect.stringContaining('so it ran in stages'),
    });
});
