/** Runs Quint's random simulator on a model of spec/model, and reads the traces that it writes. */
import { spawnSync } from 'node:child_process';
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rounds } from '../support/effort.ts';

/** Replaces a text that occurs exactly once. */
export type Edit = {
  readonly name: string;
  readonly original: string;
  readonly replacement: string;
};

/** `test/model/NAME.ts` exports this as `model`, to describe `spec/model/NAME.qnt`. */
export type Model = {
  readonly name: string;
  readonly invariants: readonly string[];
  /** Predicates that some trace must reach. */
  readonly witnesses: readonly string[];
  /** Changes to the model, each with the invariant that must then fail. */
  readonly weakenedRules: readonly (Edit & { readonly violates: string })[];
  /** The maximum length of a trace. */
  readonly steps: number;
  /** The number of traces in which the invariants are checked. */
  readonly samples: number;
  /** The number of random traces to store for replay. */
  readonly storedTraces?: number;
};

/**
 * The model's variables in each state, with the action that led there and its `nondet` choices.
 * Integers are numbers, sets and tuples are arrays, maps are arrays of pairs, and variants are `{ tag, value }`.
 */
export type Trace<State = unknown, Picks = Record<string, unknown>> = readonly {
  readonly action: string;
  readonly picks: Picks;
  readonly state: State;
}[];

type SimulationOptions = {
  readonly invariant?: string;
  readonly edit?: Edit;
  readonly samples?: number;
  readonly traces?: number;
  readonly seed?: number;
};

const quint = join(import.meta.dirname, 'node_modules/@informalsystems/quint/dist/src/cli.js');
export const hasQuint = existsSync(quint);

/** Only detects hangs. */
export const timeoutMs = 3_000_000;

export function modelSource(name: string): string {
  return readFileSync(join(import.meta.dirname, `../../spec/model/${name}.qnt`), 'utf8');
}

export function locate(source: string, { name, original }: Edit): { start: number; end: number } {
  const start = source.indexOf(original);
  if (start < 0 || start !== source.lastIndexOf(original))
    throw new Error(`The original text of "${name}" must occur exactly once: ${original}`);
  return { start, end: start + original.length };
}

function edited(source: string, edit: Edit): string {
  const { start, end } = locate(source, edit);
  return source.slice(0, start) + edit.replacement + source.slice(end);
}

/** Reads the Informal Trace Format (ITF). */
function readItf(text: string): { violated: boolean; trace: Trace } {
  const itf = JSON.parse(text, (_key, value) =>
    value?.['#bigint'] === undefined
      ? (value?.['#set'] ?? value?.['#tup'] ?? value?.['#map'] ?? value)
      : Number(value['#bigint']),
  );
  const trace = itf.states.map((variables: Record<string, never>) => {
    const { '#meta': _, 'mbt::actionTaken': action, 'mbt::nondetPicks': all, ...state } = variables;
    const picks = Object.entries<{ tag: string; value: unknown }>(all ?? {})
      .filter(([, { tag }]) => tag === 'Some')
      .map(([name, { value }]) => [name, value]);
    return { action, picks: Object.fromEntries(picks), state };
  });
  return { violated: itf['#meta'].status === 'violation', trace };
}

/** Checks all invariants by default. Throws if Quint fails for any reason other than a violation. */
export function simulate(
  model: Model,
  options: SimulationOptions = {},
): { violation: Trace | null; traces: Trace[] } {
  if (!hasQuint) throw new Error('Quint is missing. Run `npm install --prefix test/model`.');
  const cwd = mkdtempSync(join(tmpdir(), 'anwansi-model-'));
  try {
    const file = `${model.name}.qnt`;
    const source = modelSource(model.name);
    writeFileSync(join(cwd, file), options.edit ? edited(source, options.edit) : source);
    const flags = [
      '--backend=typescript',
      '--mbt',
      '--verbosity=1',
      '--out-itf={seq}.itf.json',
      `--invariant=${options.invariant ?? model.invariants.join(' and ')}`,
      `--max-steps=${model.steps}`,
      `--max-samples=${options.samples ?? rounds(model.samples)}`,
      `--n-traces=${options.traces ?? 1}`,
      `--seed=${options.seed ?? process.env.SEED ?? 1}`,
    ];
    const run = spawnSync(process.execPath, [quint, 'run', file, ...flags], {
      cwd,
      encoding: 'utf8',
      timeout: timeoutMs,
    });
    const results = globSync('*.itf.json', { cwd })
      .sort()
      .map((name) => readItf(readFileSync(join(cwd, name), 'utf8')));
    const violation = results.find(({ violated }) => violated)?.trace ?? null;
    const succeeded = violation ? run.stderr.includes('Invariant violated') : run.status === 0;
    if (!succeeded || results.length === 0)
      throw new Error(`Quint failed on ${file}: ${run.error ?? ''}\n${run.stdout}${run.stderr}`);
    return { violation, traces: results.map(({ trace }) => trace) };
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

/** A trace that violates the invariant. The run stops at the first one, so its limit is generous. */
export function counterexample(model: Model, invariant: string, edit?: Edit): Trace | null {
  const samples = 10 * model.samples;
  return simulate(model, { invariant, samples, ...(edit && { edit }) }).violation;
}

/** Up to `count` distinct random traces. The default seed differs from that of the stored traces. */
export function freshTraces<T extends Trace>(
  model: Model,
  count: number,
  seed = Number(process.env.SEED ?? 1) * 1_000_003,
): T[] {
  const { violation, traces } = simulate(model, { samples: count, traces: count, seed });
  if (violation) throw new Error(`${model.name}.qnt violates an invariant with seed ${seed}`);
  // Quint writes a trace twice if it ends before the last step.
  return [...new Map(traces.map((trace) => [JSON.stringify(trace), trace as T])).values()];
}
