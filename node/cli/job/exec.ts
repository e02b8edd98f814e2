/** The command `exec`: runs an unchanged WASI command on each item of an input. */
import { type Command, defineCommand } from '../frame/command.ts';
import { execOptions } from './exec-options.ts';
import { defaultNetworks, type JobNetworks } from './job-options.ts';

export function execOn(networks: JobNetworks): Command {
  return defineCommand({
    name: 'exec',
    summary: 'Run a WASI command on each part of an input, or on each file, and save the receipt.',
    examples: [
      [
        'anwansi exec grep.wasm --input big.log --ok-status 0,1 -- ERROR',
        'Filter a file; the lines keep their order.',
      ],
      [
        'anwansi exec wc.wasm --input logs/ --combine sum -- -l',
        'Add up the numbers of all parts.',
      ],
      [
        'anwansi exec cmark.wasm --each docs/ --out html/ --extension html',
        'Convert each file, from standard input to standard output.',
      ],
      [
        'anwansi exec resize.wasm --each photos/ --out small/ -- {} {.}.png',
        'Keep the files that the command writes.',
      ],
    ],
    arguments: {
      module: { kind: 'text', describe: 'A .wasm file for WASI preview 1.' },
      args: {
        kind: 'text',
        describe: 'Arguments for the command. Put them after --.',
        optional: true,
        many: true,
      },
    },
    options: execOptions,
    misnamed: { '--params': 'Put the arguments of the command after --.' },
    run: async (context, values) =>
      (await import('./exec-request.ts')).runCommandJob(context, values, networks),
  });
}

export const exec = execOn(defaultNetworks);
