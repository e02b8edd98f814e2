/** The options of `exec`. */

import { itemBytesTarget } from '../../../protocol/params.ts';
import { defaultSubtaskCount } from '../../base/defaults.ts';
import { combiners, memoryMiBRange } from '../../engines/wasi/origin.ts';
import { growingSubtasks } from '../../program/kept-outputs.ts';
import { jobOptions } from './job-options.ts';

export const execOptions = {
  input: {
    kind: 'inputs',
    placeholder: 'PATH',
    describe: 'Files, folders or patterns. The command reads one part of them at a time.',
  },
  each: {
    kind: 'inputs',
    placeholder: 'PATH',
    describe:
      'Run once per file. In arguments, {} is the path, and {.} is the path without its extension.',
  },
  combine: {
    kind: 'text',
    placeholder: 'HOW',
    describe: 'How to combine the outputs. Default: files with --each and --out, else concat.',
    choices: combiners,
  },
  cut: {
    kind: 'text',
    placeholder: 'RULE',
    describe: `How to split the input: about ${itemBytesTarget / 2 ** 20} MiB of lines (default), whole files, or files with their paths (each).`,
    choices: ['lines', 'whole', 'each'],
  },
  header: {
    kind: 'flag',
    describe: 'Give each part the header row of a CSV input, and keep one header in the output.',
  },
  decompress: { kind: 'flag', describe: 'Decompress gzip and zstd inputs first.' },
  extension: {
    kind: 'text',
    placeholder: 'EXT',
    describe: 'With --each, the extension of the files that hold the standard output.',
  },
  file: {
    kind: 'sources',
    placeholder: 'PATH',
    describe:
      'Extra files or folders for the working directory of each run. The receipt discloses them.',
  },
  env: { kind: 'texts', placeholder: 'NAME=VALUE', describe: 'Environment variables to set.' },
  time: {
    kind: 'text',
    placeholder: 'TIME',
    describe:
      'Start the clock at this date or time, such as 2024-03-15T09:30Z. Default: the Unix epoch.',
  },
  memory: {
    kind: 'text',
    placeholder: 'SIZE',
    describe: `Memory limit of the command, ${memoryMiBRange.min}M to ${memoryMiBRange.max}M.`,
    default: `${memoryMiBRange.max}M`,
  },
  okStatus: {
    kind: 'text',
    placeholder: 'N,N',
    describe: 'Exit statuses that count as success.',
    default: '0',
  },
  ...jobOptions,
  subtasks: {
    ...jobOptions.subtasks,
    describe: `Number of subtasks. Default: one per item, at most ${defaultSubtaskCount} (${growingSubtasks} if the outputs are kept); more if needed or cheaper.`,
  },
  out: {
    ...jobOptions.out,
    orStore: true,
    placeholder: 'PATH',
    describe:
      'File for the result, or a folder or s3://PREFIX for output files. Default: standard output.',
  },
} as const;
