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
        'Process only the new files of a data set.',
      ],
      ['anwansi run totals.py --input sales/', 'Run a Python file that defines map and combine.'],
      ['anwansi run ./render --each docs/ --out html/', 'Convert files with your own program.'],
      [
        'anwansi run my.wasm --input data.csv --loss 1e-6',
        'Run your own program, and accept a higher error probability.',
      ],
      [
        `anwansi run primes --params '{"from":0,"to":1000000}' --faulty 2 --fault wrong-result -v`,
        'Watch the network outvote two faulty validators.',
      ],
      [
        'anwansi run wordcount --input book.txt --api http://127.0.0.1:26922 --detach',
        'Submit to a running node, then follow the job with `anwansi job watch`.',
      ],
    ],
    arguments: {
      program: { kind: 'text', describe: programArgument },
    },
    options: {
      input: {
        kind: 'inputs',
        placeholder: 'PATH',
        describe: 'Input files, folders or patterns; the program decides how to split them.',
      },
      each: {
        kind: 'inputs',
        placeholder: 'PATH',
        describe: 'Like --input, for a program that takes one whole file at a time.',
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
          'Use a table on the network as the input. The program reads one [key,value] per line.',
      },
      ...jobOptions,
      out: {
        ...jobOptions.out,
        orStore: true,
        describe:
          'File for the result, or a folder or s3://PREFIX for output files. Default: standard output.',
      },
    },
    misnamed: {
      '--seats': 'Use --nodes N for the number of validators of an embedded network.',
    },
    run: async (context, values) => {
      const { programWork } = await import('../../client/engines/engines.ts');
      const { runJobCommand } = await import('./job-command.ts');
      const { program, input, each, params } = values;
      const request = { ...values, parameters: params ?? '' };
      const named = { program, input: [...input, ...each], params };
      const prepare = (engine: EngineContext) => programWork(request, engine);
      return runJobCommand(context, values, { named, prepare }, { start, find });
    },
  });
}

export const run = runOn(defaultNetworks.start, defaultNetworks.find);
