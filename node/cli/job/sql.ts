/** The command `sql`: runs a query over files as a job, and saves its receipt. */
import { defineCommand } from '../frame/command.ts';
import { readOptions } from '../frame/read-options.ts';
import { defaultNetworks, type JobNetworks, jobOptions } from './job-options.ts';
import { outputOptions } from './sql-output.ts';

// The SQL engine ships with Anwansi, so there are no laws to check.
const { unchecked, ...options } = jobOptions;

export function sqlOn(networks: JobNetworks) {
  return defineCommand({
    name: 'sql',
    summary: 'Run a SQL query over files on a network of validators, and save its receipt.',
    examples: [
      [
        `anwansi sql "select origin, count(*), avg(delay) from 'flights.parquet' group by 1"`,
        'Query CSV, JSON, Parquet or Excel files. Compressed files, folders and patterns work too.',
      ],
      [
        `anwansi sql "select c.name, sum(s.total) from 'sales/*.csv' s join 'cities.csv' c using (zip) group by 1"`,
        'Joins, subqueries and windows over large tables run in stages, with one receipt.',
      ],
      [
        'anwansi sql "select count(*) from t" --table t=- < big.csv',
        'Read a table from standard input.',
      ],
      [
        `anwansi sql "select max(x) from 'a.csv'" --explain`,
        'Show the plan and an estimate of the cost, and submit nothing.',
      ],
      [`anwansi sql "describe 'a.csv'"`, 'Show the columns of a file and their types.'],
      ['anwansi sql --file report.sql --local', 'Try a query on this computer first.'],
    ],
    arguments: {
      query: {
        kind: 'text',
        describe:
          'A SELECT statement with file names in FROM, or DESCRIBE followed by a file name or a query.',
      },
    },
    options: {
      file: {
        kind: 'flag',
        precedesArgument: true,
        describe: 'Treat the argument as a file that contains the query; `-` is standard input.',
      },
      dialect: {
        kind: 'text',
        placeholder: 'NAME',
        choices: ['sqlite', 'duckdb'],
        describe:
          "Whose meaning the query has. Default: SQLite's, with a warning if DuckDB may differ.",
      },
      param: {
        kind: 'repeated',
        placeholder: 'NAME=VALUE',
        describe: 'Bind a string to $NAME in the query.',
      },
      head: {
        kind: 'text',
        placeholder: 'N',
        describe: 'With DESCRIBE, print the first N rows of the table, without reading the rest.',
      },
      sqlVersion: {
        kind: 'text',
        placeholder: 'N',
        choices: ['3'],
        describe: 'Pin the SQL version, so that the query keeps its ids in later releases.',
      },
      ...outputOptions,
      local: {
        kind: 'flag',
        describe: 'Run on this computer, without a network, payment or receipt.',
      },
      abi: {
        kind: 'text',
        placeholder: 'TYPES',
        describe: 'With --local, print the ids that a smart contract pins. See `anwansi attest`.',
      },
      explain: {
        kind: 'flag',
        describe: 'Show the plan and an estimate of the cost, and submit nothing.',
      },
      table: {
        kind: 'repeated',
        placeholder: 'NAME=PATH',
        describe:
          'Name a file, folder or pattern as a table; `-` is standard input. For a table on the network, pass TABLE[@VERSION]; the query can then read its collections too.',
      },
      ...readOptions,
      ...options,
      data: { ...options.data, describe: 'Use a data set as a table with the same name.' },
      unchecked: { ...unchecked, describe: 'Submit the job even if a trial run fails.' },
    },
    misnamed: {
      '--input': "Name the file in the query, as in FROM 'sales.csv', or use --table NAME=PATH.",
    },
    run: async (context, values) => {
      const { runQuery } = await import('./sql-request.ts');
      return runQuery(values, context, networks);
    },
  });
}

export const sql = sqlOn(defaultNetworks);
