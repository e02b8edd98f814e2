/** The commands for data sets: `data add`, `list`, `show`, `check`, `update`, `remove`. */

import { type CommandEnd, type Context, defineCommand } from '../frame/command.ts';
import { storeOptions } from './store-options.ts';

const name = { kind: 'text', describe: 'Name of the data set.' } as const;

type Steps = typeof import('./data-set.ts');
const step =
  <Values>(pick: (steps: Steps) => (values: Values, context: Context) => CommandEnd) =>
  async (context: Context, values: Values) =>
    pick(await import('./data-set.ts'))(values, context);

export const dataSetCommands = [
  defineCommand({
    name: 'data add',
    summary: 'Register local or remote files as a named data set for jobs.',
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
    summary: 'Show a data set and how it was split into items.',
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
    summary: 'Update a data set with new, changed and deleted files.',
    examples: [['anwansi data update logs', 'The next job reads only these files.']],
    arguments: { name },
    options: storeOptions,
    run: step((steps) => steps.update),
  }),
  defineCommand({
    name: 'data remove',
    summary: 'Remove a data set without deleting its files.',
    examples: [['anwansi data remove logs', 'Items that were packed into a store stay, too.']],
    arguments: { name },
    run: step((steps) => steps.remove),
  }),
];
