/** The commands for data sets: `data add`, `list`, `show`, `check`, `update`, `remove`. */

import { type Context, defineCommand } from '../frame/command.ts';
import { storeOptions } from './store-options.ts';

const name = { kind: 'text', describe: 'Name of the data set.' } as const;

type Steps = typeof import('./data-set.ts');
const step =
  <Values>(pick: (steps: Steps) => (values: Values, context: Context) => Promise<number>) =>
  async (context: Context, values: Values) =>
    pick(await import('./data-set.ts'))(values, context);

export const dataSetCommands = [
  defineCommand({
    name: 'data add',
    summary: 'Give a name to files in a store or on this machine, for jobs to run on.',
    examples: [
      ['anwansi data add logs s3://lake/logs/', 'Then: anwansi run wordcount --data logs.'],
      [
        'anwansi data add sales s3://lake/sales/ --to s3://lake/items/',
        'Tables and compressed files are repacked once, at their first use.',
      ],
    ],
    arguments: {
      name,
      source: { kind: 'text', describe: 'A file, folder or pattern; s3://… or https://….' },
    },
    options: storeOptions,
    run: step((steps) => steps.add),
  }),
  defineCommand({
    name: 'data list',
    summary: 'List your data sets.',
    examples: [['anwansi data list', 'Each with its files, bytes and source.']],
    run: step((steps) => steps.list),
  }),
  defineCommand({
    name: 'data show',
    summary: 'Show a data set, and the forms that it was cut into.',
    examples: [['anwansi data show logs --json', 'With all its files.']],
    arguments: { name },
    run: step((steps) => steps.show),
  }),
  defineCommand({
    name: 'data check',
    summary: 'Read a data set again, and compare its items with their content ids.',
    examples: [['anwansi data check logs', 'Exits with 4 if a file has changed or is gone.']],
    arguments: { name },
    run: step((steps) => steps.check),
  }),
  defineCommand({
    name: 'data update',
    summary: 'Take new and changed files into a data set, and drop those that are gone.',
    examples: [['anwansi data update logs', 'The next job reads only these files.']],
    arguments: { name },
    options: storeOptions,
    run: step((steps) => steps.update),
  }),
  defineCommand({
    name: 'data remove',
    summary: 'Forget a data set. Its files stay.',
    examples: [['anwansi data remove logs', 'Items that were packed into a store stay, too.']],
    arguments: { name },
    run: step((steps) => steps.remove),
  }),
];
