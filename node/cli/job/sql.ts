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
        'CSV, JSON, Parquet and Excel files; also compressed ones, folders and patterns.',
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
      ...outputOptions,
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
      ...readOptions,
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
