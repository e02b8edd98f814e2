/** The choices of a submitter of a program. */

import { loadProgram } from '../../../node/authoring/load-program.ts';
import { mapItem, openProgram } from '../../../node/sandbox/executor/program.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { packForm } from '../../../protocol/input/form.ts';
import { fuelCallMax } from '../../../protocol/params.ts';
import { packProgram } from '../../../protocol/wasm/manifest.ts';
import { program as assemble } from '../../fixtures/programs/assemble.ts';
import { eightByteProgram } from '../../fixtures/programs/lawless.ts';
import { workbook } from '../formats/workbook.ts';
import type { Choice } from './choice.ts';
import { choicesOf, type Submission } from './submission.ts';

const example = async (name: string): Promise<Uint8Array> =>
  (await loadProgram(name, String)).bytes;
const mean = await example('mean');
const input = { 'a.csv': 'name,price\na,1.5\nb,2.25\nc,7\n' };
const prices = { ...withValue(mean, '{"column":2,"digits":2}', utf8('a\t1.5\n')), input };
export const primes = {
  ...withValue(await example('primes'), '{"from":0,"to":100}', 0n),
  input: {},
  items: 1,
};

function withValue(program: Uint8Array, parameters: string, item: Uint8Array | bigint): Submission {
  const mapped = mapItem(openProgram(program), utf8(parameters), item, fuelCallMax);
  if (!mapped.ok) throw new Error(mapped.reason);
  return { program, parameters, value: mapped.value };
}

/** Its combine needs more fuel than the check of the laws allows. */
const endless = packProgram(assemble({ anw_combine: [0x03, 0x40, 0x0c, 0, 0x0b, 0x00] }), {
  abi: 1,
  name: 'fixture',
  version: '1',
  cut: { kind: 'fixed', bytes: 8 },
});

function combining(program: Uint8Array): Submission {
  const input = { numbers: '111111112222222277777777' };
  return { ...withValue(program, '', utf8('11111111')), input, reader: { program } };
}

const weights = packForm(eightByteProgram('sum'), { kind: 'rows-2', columns: { kg: 'number' } });
const weighing = (last: string | number) => ({
  'a.xlsx': workbook({ S: [['kg'], [1.125], [last]] }),
});

export const choices: Choice[] = choicesOf<Partial<Submission>>(
  async (options) => ({ ...prices, ...options }),
  [
    {
      name: 'the program',
      fields: [],
      expect: 'refused',
      says: /different program/,
      honest: { reader: { program: mean } },
      chosen: { program: await example('mean-c') },
    },
    {
      name: 'the grouping, for a program that breaks a law',
      fields: [],
      expect: 'refused',
      says: /breaks a law/,
      honest: combining(eightByteProgram('sum')),
      chosen: combining(eightByteProgram('average')),
    },
    {
      name: 'a program whose laws the check cannot test',
      fields: [],
      expect: 'caution',
      says: /not checked here whether the result depends/,
      honest: combining(eightByteProgram('sum')),
      chosen: combining(endless),
    },
    {
      name: 'the parameters',
      fields: ['--params'],
      expect: 'shown',
      says: /"from":50/,
      honest: primes,
      chosen: { parameters: '{"from":50,"to":100}' },
    },
    {
      name: 'bytes in the parameters that the report does not show',
      fields: [],
      expect: 'caution',
      says: /not JSON in UTF-8/,
      honest: primes,
      chosen: { parameters: '\ufeff{"from":0,"to":100}' },
    },
    {
      name: 'the rows and their order',
      fields: ['--input', '--each', '--table'],
      expect: 'refused',
      says: /input differs/,
      honest: { reader: { input } },
      chosen: { input: { 'a.csv': 'name,price\nb,2.25\na,1.5\nc,7\n' } },
    },
    {
      name: 'the options for reading',
      fields: ['--params'],
      expect: 'caution',
      says: /"headerLine"/,
      chosen: { parameters: '{"column":2,"digits":2,"headerLine":2}' },
    },
    {
      name: 'the reader of an earlier release',
      fields: [],
      expect: 'refused',
      says: /matches only as earlier releases read it/,
      honest: { ...withValue(weights, '', utf8('11111111')), input: weighing(3.5) },
      chosen: { input: weighing('3,5'), typedCells: false },
    },
    {
      name: 'rows that no version of the reader gives',
      fields: [],
      expect: 'refused',
      says: /input differs/,
      honest: { ...withValue(weights, '', utf8('11111111')), input: weighing(3.5) },
      chosen: { input: weighing('3,5'), typedCells: false, reader: { input: weighing(3.5) } },
    },
    {
      name: 'too few decimal places',
      fields: ['--params'],
      expect: 'caution',
      says: /more than 1 decimal places/,
      chosen: { parameters: '{"column":2,"digits":1}' },
    },
    {
      name: 'leaving out a parameter that the input decides',
      fields: [],
      expect: 'refused',
      says: /would have used.*"digits":2/,
      chosen: { parameters: '{"column":2}' },
    },
    {
      name: 'the number of generated items',
      fields: [],
      expect: 'refused',
      says: /ran 1 item, but its parameters call for/,
      honest: primes,
      chosen: { parameters: '{"from":0,"to":100000000}' },
    },
    {
      name: 'own items instead of generated ones',
      fields: [],
      expect: 'refused',
      says: /makes its own items/,
      honest: primes,
      chosen: { items: ['1'] },
    },
  ],
);
