/** A temporary folder and a sandbox for a program, removed when the command ends. */

import { statSync } from 'node:fs';
import { programForm } from '../../protocol/input/form.ts';
import { linesOfFile } from '../../protocol/input/input.ts';
import type { DrawPlan } from '../../protocol/sampling/plan.ts';
import type { Files } from '../base/interfaces.ts';
import { removeTemporaryFolder, temporaryFolder } from '../base/temporary.ts';
import { sharedAmongWorkers } from '../client/preflight/expected-workers.ts';
import { chooseLimits } from '../client/preflight/fuel-limits.ts';
import { type Items, noItems } from '../client/preflight/laws/runner.ts';
import { type PaidTerms, paidTerms } from '../client/preflight/paid-combines.ts';
import { newJobInput } from '../engines/reader/new-job-input.ts';
import { countItems } from '../program/count-items.ts';
import { ClientError } from '../program/error.ts';
import { folderFiles } from '../program/files.ts';
import { findFiles } from '../program/find-files.ts';
import type { FuelLimits } from '../program/fuel.ts';
import { checkParameters } from '../program/input.ts';
import { refuseTableProgram } from '../program/kind.ts';
import { expectedFuel, type JobItems, type Measured, measureJob } from '../program/measure.ts';
import { takesFiles } from '../program/output.ts';
import type { SandboxedProgram } from '../program/program.ts';
import { itemParts } from '../program/smaller-cut.ts';
import { createExecutor } from '../sandbox/executor/pool.ts';
import { loadProgram } from './load-program.ts';

/** The required parts of a command's context. */
type Place = {
  readonly signal: AbortSignal;
  readonly resolvePath: (path: string) => string;
  readonly onExit: (cleanUp: () => Promise<void> | void) => void;
};

/**
 * Opens a program in a sandbox. The exit handlers remove the sandbox and its files.
 * @throws ClientError as `anwansi run` does, ExecutorError
 */
export async function sandboxProgram(
  { signal, resolvePath, onExit }: Place,
  programName: string,
  parameters: string,
): Promise<SandboxedProgram> {
  const program = await loadProgram(programName, resolvePath, { signal });
  const checked = checkParameters(parameters);
  const scratch = temporaryFolder('program');
  onExit(() => removeTemporaryFolder(scratch));
  const files = folderFiles(scratch);
  const programPath = await files.write(program.bytes);
  const executor = await createExecutor({ readable: [scratch] });
  onExit(() => executor.close());
  return { program, programPath, parameters: checked, files, executor, signal };
}

// Writes the items of a job to files that the sandbox can read, without a network.

/** Files, folders and patterns; none if the job has no input. */
export type InputPaths = string | readonly string[] | null;

/** Items, and the program with its final parameters, which may depend on the input. */
export type OpenedInput = {
  readonly sandboxed: SandboxedProgram;
  readonly items: Items;
  /** Notes about the input for the submitter. */
  readonly notes: readonly string[];
  /** Describes which line of a table is its header row. */
  readonly reading?: string | null;
};

/**
 * The items of a job: read from its input, or generated from its parameters. None if the program
 * needs an input and none is given.
 * @throws ClientError as `anwansi run` does, InputError
 */
export async function openItems(
  sandboxed: SandboxedProgram,
  inputPaths: InputPaths,
): Promise<OpenedInput> {
  const { program, files, signal } = sandboxed;
  refuseTableProgram(program, 'a job');
  const named = [inputPaths ?? []].flat();
  if (program.exports.generates) {
    if (named.length > 0) throw new ClientError({ code: 'INPUT_NEEDLESS', program: program.name });
    return { sandboxed, items: { ...noItems, count: await countItems(sandboxed) }, notes: [] };
  }
  if (named.length === 0) return { sandboxed, items: noItems, notes: [] };
  const input = await newJobInput(
    program.bytes,
    await findFiles(named, { mayBeEmpty: takesFiles(program.bytes) }),
  );
  const origins: (string | undefined)[] = [];
  const paths: string[] = [];
  const lines: number[] = [];
  const given = { parameters: sandboxed.parameters, program: program.bytes, signal };
  const { parameters, notes, reading, isReformed } = await input.read(
    given,
    async ({ bytes, line, file }) => {
      origins.push(file);
      paths.push(await files.write(bytes));
      lines.push(line);
    },
  );
  const items: Items = {
    ...fileItems(paths, files),
    line: (index) => lines[index]!,
    file: (index) => origins[index],
    isReformed,
  };
  return { sandboxed: { ...sandboxed, parameters }, items, notes, reading };
}

/** Items that are stored in files. */
function fileItems(paths: readonly string[], files: Files): Items {
  return {
    count: paths.length,
    source: (index) => ({ kind: 'file', path: paths[index]! }),
    bytes: (index) => files.read(paths[index]!),
  };
}

/** Maximum number of items that a small input is split into, to test several orders. */
const smallerMax = 16;

/**
 * Splits a single-item input into several smaller items. If a program's input is cut at line ends, its
 * result must not depend on which ones. Returns null for other cut rules, or for a single line.
 */
export async function smallerItems(
  { program, files }: SandboxedProgram,
  items: Items,
): Promise<Items | null> {
  const bytes = items.count === 1 ? await items.bytes(0) : null;
  if (bytes === null || program.manifest.cut.kind !== 'lines') return null;
  const form = programForm(program.bytes);
  const parts = itemParts(bytes, form, smallerMax);
  if (parts.length < 2) return null;
  const paths: string[] = [];
  const lines = [items.line?.(0) ?? 1];
  for (const part of parts) {
    paths.push(await files.write(part));
    lines.push(lines.at(-1)! + linesOfFile(part, form));
  }
  return { ...fileItems(paths, files), line: (index) => lines[index]! };
}

// Estimates a job without a network: its items, the fuel of a few of them, its limits.

export type Estimate = {
  /** With the final parameters. */
  readonly sandboxed: SandboxedProgram;
  /** Notes about the input for the submitter. */
  readonly notes: readonly string[];
  readonly reading?: string | null;
  readonly items: JobItems;
  readonly measured: Measured;
  /** The limits that `run` would choose. */
  readonly limits: FuelLimits;
  /** Estimated fuel of one execution of all items; null if no item returned a value. */
  readonly fuel: bigint | null;
  /** From {@link withPaidTerms}: the terms that `run` would choose, and the terms for another network size. */
  readonly paid?: PaidTerms;
  readonly paidOn?: (network: NetworkSize) => PaidTerms;
};

type NetworkSize = Pick<DrawPlan, 'seats' | 'lanesMax'>;

/** The size of the `dev` network. */
const defaultNetworkSize: NetworkSize = { seats: 7, lanesMax: 2 };

/** Adds the terms of the paid combines. The size defaults to that of `dev`. */
export function withPaidTerms(
  estimate: Estimate,
  requested: Partial<FuelLimits>,
  size = defaultNetworkSize,
): Estimate {
  const { items, measured, limits } = estimate;
  const paidOn = ({ seats, lanesMax: lanes }: NetworkSize): PaidTerms => {
    const shape = { items: items.count, subtasks: null, slowItemMs: 0, seats };
    const { subtasks } = sharedAmongWorkers(shape);
    return paidTerms({
      items,
      measured,
      limits,
      requested,
      subtasks,
      isNamed: false,
      mayShrink: true,
      seats,
      lanes,
    });
  };
  const paid = paidOn(size);
  return { ...estimate, limits: paid.limits, paid, paidOn };
}

/**
 * @param only - Index of the only item to run; null for a selection.
 * @throws ClientError as `anwansi run` does, ITEM_OUT_OF_RANGE
 */
export async function estimateJob(
  sandboxed: SandboxedProgram,
  inputPaths: InputPaths,
  requested: Partial<FuelLimits>,
  only: number | null = null,
): Promise<Estimate> {
  const opened = await openItems(sandboxed, inputPaths);
  if (opened.items.count === 0)
    throw new ClientError({ code: 'INPUT_MISSING', program: sandboxed.program.name });
  const items = sizedItems(opened.items);
  if (only === null) return estimateItems(opened, items, requested);
  if (only >= items.count)
    throw new ClientError({ code: 'ITEM_OUT_OF_RANGE', item: only, items: items.count });
  // A single item does not allow an estimate for all.
  return { ...(await estimateItems(opened, { ...items, only: [only] }, requested)), fuel: null };
}

/** Runs a few items, or those in `only`, and estimates what the whole job needs. */
export async function estimateItems(
  { sandboxed, notes, reading = null }: Omit<OpenedInput, 'items'>,
  items: JobItems,
  requested: Partial<FuelLimits> = {},
): Promise<Estimate> {
  const measured = await measureJob(sandboxed, items, requested);
  const limits = chooseLimits(requested, measured);
  const fuel = expectedFuel(measured, items);
  return { sandboxed, notes, reading, items, measured, limits, fuel };
}

/** Items with their sizes and offsets in the input. */
export function sizedItems({ count, source, line, file, isReformed = false }: Items): JobItems {
  const starts: number[] = [];
  let bytes = 0;
  let largest = 0;
  let most = 0;
  for (let index = 0; index < count; index++) {
    const item = source(index);
    if (item.kind !== 'file') return { count, bytes: null, largest: null, source };
    const { size } = statSync(item.path);
    starts.push(bytes);
    bytes += size;
    if (size > most) [largest, most] = [index, size];
  }
  return {
    count,
    bytes,
    largest,
    source,
    start: (index) => starts[index]!,
    size: (index) => (starts[index + 1] ?? bytes) - starts[index]!,
    file,
    isReformed,
    ...(line === undefined ? {} : { line }),
  };
}
