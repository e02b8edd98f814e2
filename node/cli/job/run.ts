/** The command `run`: runs a program as a job on a network and saves its receipt. */
import type { EngineContext } from '../../client/jobs/engine.ts';
import { type Command, defineCommand } from '../frame/command.ts';
import { programArgument } from '../frame/options.ts';
import { defaultNetworks, type JobNetworks, jobOptions } from './job-options.ts';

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
      ['anwansi run totals.py --input sales/', 'A Python file that defines map and combine.'],
      ['anwansi run ./render --each docs/ --out html/', 'Your own program, from files to files.'],
      [
        'anwansi run my.wasm --input data.csv --loss 1e-6',
        'Your own program, with a higher accepted loss.',
      ],
      [
        `anwansi run primes --params '{"from":0,"to":1000000}' --faulty 2 --fault wrong-result -v`,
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
      const [{ programWork }, { runJobCommand }] = await Promise.all([
        import('../../client/jobs/program/work.ts'),
        import('./job-command.ts'),
      ]);
      const { program, input, each, params } = values;
      const request = { ...values, parameters: params ?? '' };
      const named = { program, input: [...input, ...each], params };
      const prepare = (engine: EngineContext) => programWork(request, engine);
      return runJobCommand(context, values, { named, prepare }, { start, find });
    },
  });
}

export const run = runOn(defaultNetworks.start, defaultNetworks.find);
