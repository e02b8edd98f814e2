/** The command `python`: runs a Python script on each item of an input. */
import { type Command, defineCommand } from '../frame/command.ts';
import { execOptions } from './exec-options.ts';
import { defaultNetworks, type JobNetworks } from './job-options.ts';

const { input, each, ...otherOptions } = execOptions;

export function pythonOn(networks: JobNetworks): Command {
  return defineCommand({
    name: 'python',
    summary: 'Run a Python script once for each part of an input, and save the receipt.',
    examples: [
      [
        'anwansi python late.py --input flights.csv --header --combine json',
        'Add up the JSON that the script prints for each part.',
      ],
      [
        'anwansi python median.py --input flights.csv --cut whole',
        'Run once on a whole file, for a script that needs all rows.',
      ],
      [
        'anwansi python convert.py --each docs/ --out html/ --with markdown.whl -- {}',
        'Convert each file with a pure-Python package.',
      ],
    ],
    arguments: {
      script: { kind: 'text', describe: 'A .py file. Readers of the receipt see its source.' },
      args: {
        kind: 'text',
        describe: 'Arguments for the script. Put them after --.',
        optional: true,
        many: true,
      },
    },
    options: {
      input: {
        ...input,
        describe: 'Files, folders or patterns. Each run reads one part on standard input.',
      },
      each,
      with: {
        kind: 'inputs',
        placeholder: 'PATH',
        describe: 'Modules, package folders or pure-Python wheels that the script imports.',
      },
      ...otherOptions,
      time: {
        ...otherOptions.time,
        describe:
          'Start the clock at this date or time, such as 2024-03-15T09:30Z. Default: the start of today in UTC.',
      },
      memory: { ...otherOptions.memory, describe: 'Memory limit of the script, including Python.' },
    },
    misnamed: { '--params': 'Put the arguments of the script after --.' },
    run: async (context, values) =>
      (await import('./exec-request.ts')).runScriptJob(context, values, networks),
  });
}

export const python = pythonOn(defaultNetworks);
