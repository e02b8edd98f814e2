/** The command `run`: runs a program as a job on a network and saves its receipt. */
import { loadProgram } from '../../authoring/load-program.ts';
import { ClientError } from '../../program/error.ts';
import { refuseTableProgram } from '../../program/kind.ts';
import { programOutput, takesFiles } from '../../program/output.ts';
import { type Command, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { programArgument } from '../frame/options.ts';

import { defaultNetworks, type JobNetworks, jobOptions, runJobCommand } from './job-command.ts';

/** Creates the command, which uses a node from `find` or an embedded network from `start`. */
export function runOn(
  start: JobNetworks['start'],
  find: JobNetworks['find'] = async () => null,
): Command {
  return defineCommand({
    name: 'run',
    summary: 'Run a program as a job on a network of validators, and save its receipt.',
    examples: [
      [
        `anwansi run primes --params '{"from":0,"to":1000000}'`,
        'Count primes on seven validators.',
      ],
      ['anwansi run wordcount --input README.md --out words.json', 'Count the words of a file.'],
      ['anwansi run wordcount --input - < book.txt', 'Count the words of standard input.'],
      [
        'anwansi run wordcount --data logs --since logs.receipts',
        'Only what is new in a data set.',
      ],
      ['anwansi run ./render --each docs/ --out html/', 'Your own program, from files to files.'],
      [
        'anwansi run my.wasm --input data.csv --loss 1e-6',
        'Your own program, with a higher accepted loss.',
      ],
      [
        `anwansi run primes --params '{"from":0,"to":1000000}' --faulty 2 --fault wrong-result`,
        'See two faulty validators outvoted and named.',
      ],
      [
        'anwansi run wordcount --input book.txt --api http://127.0.0.1:26922 --detach',
        'Through a running node; `anwansi job watch` follows the job.',
      ],
    ],
    arguments: {
      program: { kind: 'text', describe: programArgument },
    },
    options: {
      input: {
        kind: 'inputs',
        placeholder: 'PATH',
        describe: 'Input files, folders or patterns; the program defines their items.',
      },
      each: {
        kind: 'inputs',
        placeholder: 'PATH',
        describe: 'The same, for a program that takes one whole file at a time.',
      },
      params: {
        kind: 'text',
        placeholder: 'JSON',
        describe: 'Parameters, passed to the program unchanged.',
      },
      table: {
        kind: 'text',
        placeholder: 'TABLE[@VERSION]',
        describe:
          'A table of the network as the input: each page, lines of [key,value], is an item.',
      },
      ...jobOptions,
      out: {
        ...jobOptions.out,
        orStore: true,
        describe:
          'File for the result; a folder or s3://PREFIX for files. Default: standard output.',
      },
    },
    misnamed: {
      '--seats': 'Use --nodes N for the number of validators of an embedded network.',
    },
    run: async (context, values) => {
      const { each, params } = values;
      if (each.length > 0 && values.input.length > 0)
        throw usageError('--input and --each exclude each other', 'Give one of them.');
      const paths = [...values.input, ...each];
      if (values.table !== undefined && paths.length + values.data.length > 0)
        throw usageError('--table is the whole input', 'Give no files or data set beside it.');
      const program = await loadProgram(values.program, context.resolvePath);
      refuseTableProgram(program, 'a job');
      const { outputOptions } = await import('./result-files.ts');
      const { values: outputs, ...made } = await outputOptions(program, values, context);
      const work = async () => {
        const { findFiles } = await import('../../program/find-files.ts');
        const { filesInput } = await import('../../program/input.ts');
        const mayBeEmpty = takesFiles(program.bytes);
        if (each.length > 0 && !mayBeEmpty)
          throw usageError(
            `--each: ${program.name} does not take whole files`,
            'Use --input. For --each, a program has a `map` alone, or "input": {"kind":"files"}.',
          );
        const hasInput = paths.length + values.data.length > 0 || values.table !== undefined;
        if (hasInput && program.exports.generates)
          throw new ClientError({ code: 'INPUT_NEEDLESS', program: program.name });
        const data =
          values.data.length === 0
            ? undefined
            : await (await import('./data-job.ts')).onlyData(values.data, paths, context);
        const table =
          values.table === undefined
            ? undefined
            : await (await import('./table-input.ts')).pagesInput(
                values.table,
                program,
                values,
                context,
              );
        const input = hasInput
          ? filesInput((table ?? data)?.files ?? (await findFiles(paths, { mayBeEmpty })))
          : null;
        const named = { program: values.program, input: paths, params };
        const isLawful = programOutput(program.bytes) !== null;
        return {
          parameters: params ?? '',
          input,
          data,
          tables: table?.saved,
          named,
          isLawful,
          ...made,
        };
      };
      return runJobCommand(context, { ...values, ...outputs }, work, { start, find });
    },
  });
}

export const run = runOn(defaultNetworks.start, defaultNetworks.find);
