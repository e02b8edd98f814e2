/** The choices of a submitter of a WASI command. */

import { daySeconds } from '../../../node/engines/wasi/clock.ts';
import { commandProgram } from '../../../node/engines/wasi/command.ts';
import { type CommandSetting, commandParameters } from '../../../node/engines/wasi/origin.ts';
import {
  catGuest,
  defaultSetting,
  guestOf,
  standardImports,
  writes,
} from '../execution/wasi-guests.ts';
import { startMs } from '../ledger/world.ts';
import type { Choice } from './choice.ts';
import {
  type ChoiceCase,
  choicesOf,
  type NamedFiles,
  type Submission,
  sideFilesOf,
} from './submission.ts';

export type CommandOptions = Partial<Submission> & {
  readonly setting?: Partial<CommandSetting>;
  readonly args?: readonly string[];
  readonly env?: readonly string[];
  readonly time?: number;
  readonly file?: NamedFiles;
};

export const twoFiles = { a: '1\n2\n', b: '3\n' };
const swapped = { a: twoFiles.b, b: twoFiles.a };

/** These apply to Python scripts too. */
export const commandCases: readonly ChoiceCase<CommandOptions>[] = [
  {
    name: 'the arguments',
    fields: [],
    expect: 'shown',
    says: /--invert/,
    chosen: { args: ['--invert'] },
  },
  {
    name: 'the combiner',
    fields: ['--combine'],
    expect: 'shown',
    says: /added up/,
    honest: { input: { a: twoFiles.a } },
    chosen: { setting: { combine: 'sum' } },
  },
  {
    name: 'what one run reads',
    fields: ['--cut', '--decompress'],
    expect: 'shown',
    says: /each file.*--decompress/,
    chosen: { setting: { cut: 'whole', decompress: true } },
  },
  {
    name: 'the names of the outputs',
    fields: ['--extension'],
    expect: 'shown',
    says: /--extension html/,
    chosen: { setting: { cut: 'each', combine: 'files', extension: 'html' } },
  },
  {
    name: 'the environment',
    fields: ['--env'],
    expect: 'caution',
    says: /set TZ in the environment/,
    chosen: { env: ['TZ=EST5'] },
  },
  {
    name: 'a time near the date of the job',
    fields: ['--time'],
    expect: 'shown',
    says: /2023-11-13T22:13:20Z/,
    chosen: { time: startMs / 1_000 - daySeconds },
  },
  ...[-3, 3].map(
    (days): ChoiceCase<CommandOptions> => ({
      name: `a time that is off by ${days} days`,
      fields: ['--time'],
      expect: 'caution',
      says: /clock started at 2023.*far from/,
      honest: { time: startMs / 1_000 },
      chosen: { time: startMs / 1_000 + days * daySeconds },
    }),
  ),
  {
    name: 'accepting failed runs',
    fields: ['--ok-status'],
    expect: 'caution',
    says: /exit status 1 /,
    chosen: { setting: { okStatuses: [0, 1] } },
  },
  {
    name: 'too little memory',
    fields: ['--memory'],
    expect: 'caution',
    says: /32 MiB/,
    chosen: { setting: { memoryMiB: 32 } },
  },
  {
    name: 'parameters that the shim reads differently',
    fields: [],
    expect: 'caution',
    says: /arguments and environment are unknown/,
    chosen: { parameters: '{"env":["a"],"args":["B=c"]}' },
  },
  {
    name: 'the order of the input',
    fields: ['--input'],
    expect: 'refused',
    says: /input differs/,
    honest: { reader: { input: twoFiles } },
    chosen: { input: { b: twoFiles.b, a: twoFiles.a } },
  },
  {
    name: 'the names of the input files',
    fields: ['--each'],
    expect: 'refused',
    says: /input differs/,
    honest: { setting: { cut: 'each' }, reader: { input: twoFiles } },
    chosen: { input: { b: twoFiles.a, a: twoFiles.b } },
  },
  {
    name: 'a path for an item that has none',
    fields: [],
    expect: 'refused',
    says: /input differs/,
    honest: { items: ['0\n1\n2\n', '1\n3\n'] },
    chosen: { items: ['0 config\n1\n2\n', '1\n3\n'] },
  },
  {
    name: 'the places of the cuts',
    fields: [],
    expect: 'refused',
    says: /input differs/,
    chosen: { items: ['0\n1\n', '1\n2\n3\n'] },
  },
  {
    name: 'parts without their header row',
    fields: ['--header'],
    expect: 'caution',
    says: /looks like CSV/,
    honest: { input: { 'a.csv': 'n\n1\n', 'b.csv': 'n\n2\n' }, setting: { header: true } },
    chosen: { setting: {} },
  },
  {
    name: 'the names of linked files',
    fields: ['--file'],
    expect: 'refused',
    says: /linked file a differs/,
    honest: { file: twoFiles, reader: { file: twoFiles } },
    chosen: { file: swapped },
  },
  {
    name: 'the order of linked files',
    fields: [],
    expect: 'caution',
    says: /order of the embedded files/,
    honest: { file: { c: '1', d: '2' } },
    chosen: { file: { d: '2', c: '1' } },
  },
  {
    name: 'a linked file in place of the input',
    fields: ['--file'],
    expect: 'refused',
    says: /may have read that instead/,
    chosen: { file: swapped },
  },
  {
    name: 'the folder of a linked file',
    fields: ['--file'],
    expect: 'caution',
    says: /old.rates.*chose the folder/,
    honest: { file: { rates: '1' }, reader: { file: { rates: '1' } } },
    chosen: { file: { 'old/rates': '1' } },
  },
];

const constantGuest = guestOf(standardImports, [{ name: '_start', body: writes('1') }]);

async function submit(options: CommandOptions): Promise<Submission> {
  const { program = catGuest, args = [], env = [], file, time } = options;
  const setting = {
    ...defaultSetting,
    memoryMiB: 256,
    linker: 2,
    ...options.setting,
    ...(time && { linker: 3, time }),
  };
  return {
    input: twoFiles,
    parameters: commandParameters({ args: [setting.name, ...args], env }),
    ...options,
    program: (await commandProgram(program, setting, sideFilesOf(file))).bytes,
  };
}

export const choices: Choice[] = choicesOf<CommandOptions>(submit, [
  ...commandCases,
  {
    name: 'the linker',
    fields: [],
    expect: 'caution',
    says: /version 1 of the linker/,
    honest: { setting: { cut: 'each', combine: 'files' } },
    chosen: { setting: { cut: 'each', combine: 'files', linker: 1 } },
  },
  {
    name: 'the module',
    fields: [],
    expect: 'refused',
    says: /different program/,
    honest: { reader: { program: catGuest } },
    chosen: { program: constantGuest },
  },
  {
    name: 'a cut on which the result depends',
    fields: ['--cut'],
    expect: 'refused',
    says: /depends on where the input is cut/,
    honest: { program: constantGuest, input: { a: '1\n2\n3\n' } },
    chosen: { input: twoFiles },
  },
  {
    name: 'repeating a command without input',
    fields: [],
    expect: 'refused',
    says: /ran 3 items/,
    honest: { setting: { cut: 'none' }, input: {}, items: 1 },
    chosen: { items: 3 },
  },
]);
