/** The cases that every engine runs: the example programs, the hostile programs and our own kernels. */
import { readFileSync } from 'node:fs';
import { callFuel } from '../../protocol/execution/fuel.ts';
import { running } from '../fixtures/hostile/running.ts';
import { harmlessProgram, programs } from '../fixtures/programs/hostile.ts';
import { moduleOf } from '../support/execution/modules.ts';
import { bodyOf, localCount, makeUp } from '../support/execution/random-functions.ts';
import { projectFiles } from '../support/project-files.ts';
import { type EngineCase, kernels } from './kernels.ts';

const root = new URL('../../programs/jobs/', import.meta.url);
const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const lines = (line: (at: number) => string): string =>
  Array.from({ length: 120 }, (_, at) => line(at)).join('\n');

/** The parameters of each example program, and an input item unless the program generates its own. */
const samples: Readonly<Record<string, readonly [parameters: string, item: string | null]>> = {
  wordcount: ['', lines((at) => `Word${at % 37} and ${at * at} more, naïve`)],
  topwords: ['{"top":8,"seed":3}', lines((at) => `Word${at % 37} and ${at * at} more`)],
  mean: ['{"column":2,"digits":2,"bucket":50}', lines((at) => `${at}\t${at * 7 - 300}.5`)],
  'mean-c': ['{"column":2,"digits":2,"bucket":50}', lines((at) => `${at}\t${at * 7 - 300}.5`)],
  primes: ['{"from": 2, "to": 20000}', null],
  nqueens: ['{"size":7}', null],
  'nqueens-as': ['{"size":7}', null],
  montecarlo: ['{"points":2000,"seed":4}', null],
  'matmul-masked': ['{"rows":1,"columns":1}', lines((at) => `${at}\t${at * at}`)],
  matmul: [
    '{"rows":3,"columns":4}',
    lines((at) => [1, 2, 3, 4, 5, 6, 7].map((k) => at * k + k).join('\t')),
  ],
};

/** The programs in `programs/`. Each of them must have an entry in `samples`. */
export function exampleNames(): readonly string[] {
  return projectFiles('programs/jobs/*/*.wasm').flatMap((path) => {
    const [, , name, file] = path.split('/');
    return file === `${name}.wasm` ? [name!] : [];
  });
}

/** The bytes of the example programs. */
export function exampleModules(): readonly Uint8Array[] {
  return exampleNames().map((name) => moduleOfExample(name));
}

function moduleOfExample(name: string): Uint8Array {
  return new Uint8Array(readFileSync(new URL(`${name}/${name}.wasm`, root)));
}

/** The calls of an example program. Each call takes the results of the earlier calls as arguments. */
export function exampleCalls(
  name: string,
  call: (one: EngineCase) => Uint8Array | null,
): readonly EngineCase[] {
  const sample = samples[name];
  if (sample === undefined) throw new Error(`the program ${name} has no sample in this list`);
  const module = moduleOfExample(name);
  const [parameters, text] = [encode(sample[0]), sample[1]];
  const calls: EngineCase[] = [];
  const add = (
    of: string,
    bytes: readonly Uint8Array[],
    numbers: EngineCase['numbers'] = [],
  ): Uint8Array => {
    const shape = { result: 'i64', fuel: 2n ** 40n } as const;
    const one: EngineCase = { name: `${name} ${of}`, module, call: of, bytes, numbers, ...shape };
    const value = call(one);
    if (value === null) throw new Error(`${one.name} gave no value`);
    calls.push(one);
    return value;
  };
  let item = text === null ? null : encode(text);
  if (item === null) {
    const count = add('anw_count', [parameters]);
    if (count.length !== 8) throw new Error(`${name} counts no items`);
    item = add('anw_item', [parameters], [['i64', 0n]]);
  }
  const value = add('anw_map', [parameters, item]);
  const twice = add('anw_combine', [value, value]);
  add('anw_render', [parameters, twice]);
  return calls;
}

/** For each hostile program, a call of its `map` on a short item. */
function hostileCases(): readonly EngineCase[] {
  const item = encode('item');
  const fates = Object.entries(running)
    .filter(([, { fate, optimized }]) => fate !== 'combine' && optimized === undefined)
    .map(([name, { bytes: module, fuel }]) => ({ name, module, fuel }));
  const known = Object.entries({ ...programs, harmless: harmlessProgram })
    .filter(([name]) => !unfit.has(name))
    .map(([name, module]) => ({ name: `network: ${name}`, module, fuel: 1_000_000n }));
  return [...fates, ...known].map(({ name, module, fuel }) => ({
    ...{ name, module, fuel: fuel - callFuel(item.length, 0) },
    ...{ call: 'anw_map', bytes: [new Uint8Array(0), item], numbers: [], result: 'i64' },
  }));
}

/** The hostile network programs that are rejected before they run. */
const unfit = new Set(['not-wasm', 'truncated', 'empty', 'no-map', 'imports', 'gigabyte-memory']);

/** Generated functions that branch, loop, call each other and trap. */
function madeUpCases(): readonly EngineCase[] {
  return Array.from({ length: 40 }, (_, seed): EngineCase => {
    const functions = makeUp(seed, 3);
    const locals = new Array<number>(localCount - 1).fill(0x7f);
    const module = moduleOf(
      functions.map((body, at) => ({
        ...(at === 0 ? { name: 'run' } : {}),
        ...{ params: [0x7f], results: [0x7f], locals, body: bodyOf(body) },
      })),
    );
    const shape = { bytes: [], result: 'i32', fuel: 100_000n } as const;
    return { name: `made up ${seed}`, module, call: 'run', numbers: [['i32', 7n]], ...shape };
  });
}

/** All cases except those of the example programs, whose arguments come from earlier calls. */
export function plainCases(): readonly EngineCase[] {
  return [...kernels(), ...hostileCases(), ...madeUpCases()];
}
