/** The command `sql`: runs a query over files as a job, and saves its receipt. */
import { defineCommand } from '../frame/command.ts';
import { defaultNetworks, type JobNetworks, jobOptions } from './job-options.ts';

// The SQL engine ships with Anwansi, so there are no laws to check.
const { unchecked, ...options } = jobOptions;

export function sqlOn(networks: JobNetworks) {
  return defineCommand({
    name: 'sql',
    summary: 'Run a SQL query over files on a network of validators, and save its receipt.',
    examples: [
      [
        `anwansi sql "select origin, count(*), avg(delay) from 'flights.parquet' group by 1"`,
        'CSV, JSON and Parquet files; also packed ones, folders and patterns.',
      ],
      [
        `anwansi sql "select c.name, sum(s.total) from 'sales/*.csv' s join 'cities.csv' c using (zip) group by 1"`,
        'One large table, joined with small ones.',
      ],
      [
        'anwansi sql "select count(*) from t" --table t=- < big.csv',
        'A table from standard input.',
      ],
      [
        `anwansi sql "select max(x) from 'a.csv'" --explain`,
        'Show how it is split, and run nothing.',
      ],
    ],
    arguments: {
      query: { kind: 'text', describe: 'One SELECT, as SQLite takes it; FROM names files.' },
    },
    options: {
      format: {
        kind: 'text',
        placeholder: 'FORMAT',
        describe:
          'Of the result. Default: a table on a terminal, JSON for --out FILE.json, else CSV.',
        choices: ['table', 'csv', 'json'],
      },
      explain: {
        kind: 'flag',
        describe: 'Read the files, show how the query is split, and run nothing.',
      },
      table: {
        kind: 'repeated',
        placeholder: 'NAME=PATH',
        describe:
          'The file, folder or pattern of a table; `-` is standard input. TABLE or TABLE@VERSION alone is a table of the network.',
      },
      type: {
        kind: 'repeated',
        placeholder: 'COLUMN=TYPE',
        describe:
          'The type of a column: integer, real or text. Default: inferred from all its cells.',
      },
      headerLine: {
        kind: 'integer',
        placeholder: 'N',
        describe: 'The line of the header row; 0 for none. Default: found in the file.',
        min: 0,
        max: 10_000,
      },
      decimal: {
        kind: 'text',
        placeholder: 'SIGN',
        describe: 'The decimal sign of the files. Default: found in each.',
        choices: ['point', 'comma'],
      },
      ...options,
      data: { ...options.data, describe: 'A data set, as the table of that name.' },
      unchecked: { ...unchecked, describe: 'Submit the job even if test items fail.' },
    },
    misnamed: {
      '--input': "Name the file in the query, as in FROM 'sales.csv', or use --table NAME=PATH.",
    },
    run: async (context, values) => {
      const { explainQuery, runQuery } = await import('./sql-request.ts');
      return values.explain ? explainQuery(values, context) : runQuery(values, context, networks);
    },
  });
}

export const sql = sqlOn(defaultNetworks);
