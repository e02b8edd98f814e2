/** What the submitter of a query can choose. */

import { type ReadOptions, readOptionNames } from '../../../node/engines/reader/options.ts';
import type { CommonReport } from '../../../node/verifier/report.ts';
import { queryReceipt, reportWith, type Submission, type Texts } from '../receipt/query-scene.ts';
import { release02 } from '../released/stored-files.ts';
import type { Choice } from './choice.ts';

type Scene = Submission & { readonly files?: Texts };

const income = 'id,amount\n1,100\n2,250\n';
const costs = 'id,amount\n1,900\n2,400\n';
const costsWithTotal = 'id,amount\na,5\nb,9\nTotal,14\n';
const profit: Scene = {
  form: 'sorted',
  query: 'select sum(income.amount - costs.amount) from income join costs using (id)',
  tables: { income, costs },
};
const total: Scene = { form: 'job', query: 'select sum(amount) from costs', tables: { costs } };
const first: Scene = { ...total, query: 'select (select amount from costs)' };

const receipts = new Map<string, Uint8Array>();
const reported = new Map<string, CommonReport>();

/** Many entries share a receipt or a report. */
async function reportOf({ files, ...submission }: Scene): Promise<CommonReport> {
  const submitted = JSON.stringify(submission) + submission.edit;
  const key = submitted + JSON.stringify(files);
  if (!receipts.has(submitted)) receipts.set(submitted, await queryReceipt(submission));
  if (!reported.has(key))
    reported.set(key, await reportWith(receipts.get(submitted)!, files ?? submission.tables));
  return reported.get(key)!;
}

const changing = (honest: Scene, change: Partial<Scene>) => async () => ({
  honest: await reportOf(honest),
  chosen: await reportOf({ ...honest, ...change }),
});

/** The type makes a new option of the reader need an entry. */
const readOptions: { readonly [Name in keyof ReadOptions]-?: [string, ReadOptions[Name]] } = {
  types: ['--type', { amount: 'real' }],
  headerLine: ['--header-line', 1],
  decimal: ['--decimal', ','],
  delimiter: ['--delimiter', ','],
  quote: ['--quote', ''],
  escape: ['--escape', '9'],
  comment: ['--comment', '1'],
  nulls: ['--null', ['900']],
  dateFormat: ['--date-format', 'mdy'],
  sheet: ['--sheet', 'Draft'],
};

/** Single jobs and stages find the reader's files with different code. */
function tableChoices(form: Submission['form']): Choice[] {
  const honest = { ...profit, files: { 'income.csv': income, 'Costs.tsv': costs } };
  const pending = { income, costs: 'id,amount\n1,"9,000"\n2,pending\n3,5\n' };
  return [
    {
      name: `swapped tables (${form})`,
      fields: ['--table'],
      expect: 'refused',
      says: /read Costs.tsv as the table income, not as the table costs/,
      reports: changing(honest, { form, files: { 'income.csv': costs, 'Costs.tsv': income } }),
    },
    {
      name: `table names that no file has (${form})`,
      fields: ['--table'],
      expect: 'caution',
      says: /b.csv as the table income, a.csv as the table costs/,
      reports: changing(honest, { form, files: { 'a.csv': costs, 'b.csv': income } }),
    },
    {
      name: `skipping the checks on a joined table (${form})`,
      fields: [],
      expect: 'refused',
      says: /unmodified client refuses.*"amount"/,
      reports: changing(honest, { form, tables: pending, files: pending }),
    },
  ];
}

export const choices: Choice[] = [
  {
    name: 'the query',
    fields: ['--file'],
    expect: 'shown',
    says: /where id > 1/,
    reports: changing(total, { query: `${total.query} where id > 1` }),
  },
  ...[total, profit].flatMap((scene): Choice[] => [
    {
      name: `the dialect (${scene.form})`,
      fields: ['--dialect'],
      expect: 'shown',
      says: /^duckdb$/m,
      reports: changing(scene, { options: { dialect: 'duckdb' } }),
    },
    {
      name: `the value of a parameter (${scene.form})`,
      fields: ['--param'],
      expect: 'shown',
      says: /\$id = "2"/,
      reports: changing(
        { ...scene, query: `${scene.query} where id = $id`, options: { params: { id: '1' } } },
        { options: { params: { id: '2' } } },
      ),
    },
  ]),
  {
    name: 'another value than the one that was bound',
    fields: [],
    expect: 'refused',
    says: /does not match the plan/,
    reports: changing(
      { ...total, query: `${total.query} where id = $id`, options: { params: { id: '1' } } },
      { edit: (text) => text.replace('"id":"1"', '"id":"2"') },
    ),
  },
  {
    name: 'SQL version 2',
    fields: ['--sql-version'],
    expect: 'shown',
    says: /^2, without the corrections/m,
    reports: changing(total, { version: 2 }),
  },
  ...tableChoices('sorted'),
  ...tableChoices('bundle'),
  {
    name: 'skipping the checks on the input of a job',
    fields: [],
    expect: 'refused',
    says: /unmodified client refuses.*"amount"/,
    reports: changing(total, { tables: { costs: `${costs}3,pending\n` } }),
  },
  {
    name: 'one file for two tables',
    fields: ['--table'],
    expect: 'caution',
    says: /income.csv as the table costs/,
    reports: changing(profit, {
      tables: { income, costs: income },
      files: { 'income.csv': income },
    }),
  },
  {
    name: 'further files in the only table',
    fields: ['--table'],
    expect: 'caution',
    says: /added forecast.csv to the table costs/,
    reports: changing(first, {
      files: { 'costs.csv': 'id,amount\n1,900\n', 'forecast.csv': 'id,amount\n2,400\n' },
    }),
  },
  {
    name: 'unused columns that make a table too large for file order',
    fields: [],
    expect: 'caution',
    says: /different order/,
    reports: changing(
      {
        form: 'sorted',
        query: 'select (select sum(amount) from costs b where b.id = a.id) from costs a',
        tables: { costs: `id,amount,note\n${`1,2,${'x'.repeat(9_000)}\n`.repeat(30)}` },
      },
      { options: { allColumns: true } },
    ),
  },
  {
    name: 'the names of columns',
    fields: [],
    expect: 'refused',
    says: /column names or types/,
    reports: changing(total, {
      tables: { costs: costs.replace('id,amount', 'amount,id') },
      files: { costs },
    }),
  },
  ...readOptionNames.map(
    (name): Choice => ({
      name: `the option ${name}`,
      fields: [readOptions[name][0]],
      expect: 'caution',
      says: new RegExp(`how the files were read.*"${name}"`),
      reports: changing(name === 'nulls' ? total : profit, {
        options: { [name]: readOptions[name][1] },
      }),
    }),
  ),
  {
    name: 'ignoring a warning about the query',
    fields: [],
    expect: 'caution',
    says: /integer division/,
    reports: changing(total, { query: 'select sum(amount / 1000) from costs' }),
  },
  {
    name: 'ignoring a warning about a column',
    fields: [],
    expect: 'caution',
    says: /"amount" has NULLs/,
    reports: changing(
      { ...total, query: 'select id from costs order by amount limit 1' },
      { tables: { costs: `${costs}3,\n` } },
    ),
  },
  {
    name: 'sorted rows instead of file order',
    fields: [],
    expect: 'caution',
    says: /different order/,
    reports: changing(
      { ...profit, form: 'file', query: 'select id from income union all select id from costs' },
      { form: 'sorted' },
    ),
  },
  {
    name: 'file order instead of sorted rows',
    fields: [],
    expect: 'caution',
    says: /different order/,
    reports: changing(profit, { form: 'file' }),
  },
  {
    name: 'a single job instead of stages',
    fields: ['--detach', '--since', '--loss'],
    expect: 'caution',
    says: /different order/,
    reports: changing(
      { ...profit, query: 'select id from income where 3 * amount > (select amount from costs)' },
      { form: 'job' },
    ),
  },
  {
    name: 'stages instead of a single job',
    fields: [],
    expect: 'caution',
    says: /ran in stages, with a plan that may not be the default/,
    reports: changing({ ...total, query: 'select group_concat(id) from costs' }, { form: 'file' }),
  },
  {
    name: 'a single job whose filter changes the order of the rows',
    fields: [],
    expect: 'caution',
    says: /ran as a single job/,
    reports: changing(
      { ...total, form: 'file', query: 'select group_concat(id) from costs where id in (2, 1)' },
      { form: 'job' },
    ),
  },
  {
    name: 'accepting a row of totals',
    fields: ['--accept'],
    expect: 'caution',
    says: /is a total of rows above/,
    reports: changing(total, { tables: { costs: costsWithTotal } }),
  },
  {
    name: 'accepting a row of totals in a joined table',
    fields: ['--accept'],
    expect: 'caution',
    says: /is a total of rows above/,
    reports: changing(profit, { tables: { income, costs: costsWithTotal } }),
  },
  {
    name: 'a plan of another query',
    fields: [],
    expect: 'refused',
    says: /does not match the plan/,
    reports: changing(total, {
      edit: (text) => text.replace(total.query, 'select sum(id) from costs'),
    }),
  },
  {
    name: 'an earlier version of the engine, planner and reader',
    fields: ['--since'],
    expect: 'caution',
    says: /version 1 of the SQL engine/,
    reports: async () => ({
      honest: await reportOf(total),
      chosen: await release02.report('join.receipt'),
    }),
  },
  {
    name: 'the order of joins, the partitions and the packing of stages',
    fields: [],
    harmless:
      'all give the same rows, which test/node/engines/sql/stages/generated.whole.test.ts checks',
  },
  {
    name: 'joining all rows into one item',
    fields: [],
    harmless: 'the same statements run on the same cells',
  },
  {
    name: 'how the result is printed',
    fields: ['--format', '--raw-strings', '--bom'],
    harmless: 'the receipt has the result before it is formatted',
  },
  {
    name: 'running without a job',
    fields: ['--local', '--explain', '--head', '--abi'],
    harmless: 'there is no receipt',
  },
];
