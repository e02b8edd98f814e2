/**
 * Executes a job whose value the ledger reads: turns of machines, or the end of a computation.
 *
 * The ledger orders these jobs by itself. Their input is in the state, so a seat fetches only the
 * programs. There are two kinds:
 *
 * - The *turns* of one or more machines. The seat calls each machine's program on its waiting
 *   messages, and the lane's value is the list of updates.
 * - The last job of a call to the built-in `compute` machine, which folds and renders the values of
 *   the first job's lanes.
 *
 * `programs.ts` keeps the program of every machine on this node, and `catalog.ts` lists the machines
 * and entries that the state stores only under hashed keys.
 */

import { hex } from '../../../../protocol/bytes.ts';
import { zeroDigest } from '../../../../protocol/crypto/hash.ts';
import { foldFuelOf } from '../../../../protocol/job/paid-fuel.ts';
import { turnInput } from '../../../../protocol/ledger/machines/outcome.ts';
import { machineStore } from '../../../../protocol/ledger/machines/store.ts';
import { laneInput } from '../../../../protocol/ledger/machines/turns.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import type { LedgerTask } from '../../../../protocol/ledger/tasks/store.ts';
import { recent } from '../../../../protocol/lru.ts';
import { encodedTurns, type SharedTurn } from '../../../../protocol/machine/shared-lane.ts';
import type { TurnInput } from '../../../../protocol/machine/turn.ts';
import { textBytesMax } from '../../../../protocol/machine/value.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { rewriterVersion, valueBytesMax } from '../../../../protocol/params.ts';
import type { Duty } from '../../../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../../../protocol/replica/input.ts';
import type { MachineSandbox } from '../../../program/machine.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import { bringProgram } from '../lanes/program.ts';

type TaskDeps = MachineSandbox & {
  readonly blobs: Pick<Blobs, 'read'>;
  readonly bring: (cid: Uint8Array, bytesMax: number) => Promise<string>;
  /** True for a seat that simulates a dishonest validator. */
  readonly lie: boolean;
};

export async function runLedgerTask(
  { job, task: state }: Pick<Duty, 'job' | 'task'>,
  deps: TaskDeps,
): Promise<LaneOutcome> {
  if (deps.lie) return taskOutcome(Uint8Array.of(0), 0n);
  const store = machineStore(new StateCursor(state!.map));
  const task = store.task(job).get()!;
  if (task.kind === 'turn')
    return turnOutcome(turnInput(store, task, state!.price), hex(job), deps);
  if (task.kind !== 'shared') return finish(task as FinishTask, deps);
  const paths = new Map([[hex(task.job.program), deps.programPath]]);
  for (const { program } of task.turns)
    if (!paths.has(hex(program)))
      paths.set(
        hex(program),
        await bringProgram({ program, rewriter: rewriterVersion }, deps, deps.signal, hex(job)),
      );
  const turns = laneInput(store, task, state!.price).map((input, at) => ({
    input,
    programPath: paths.get(hex(task.turns[at]!.program))!,
  }));
  return turnsOutcome(turns, true, hex(job), deps);
}

/** The keys most recently read by each machine's turns. Their entries are sent in advance. */
const askedKeys = recent<readonly string[]>(4_096);
const aheadCountMax = 8;

export function turnOutcome(
  input: TurnInput,
  turn: string,
  sandbox: MachineSandbox,
): Promise<LaneOutcome> {
  const { programPath } = sandbox;
  return turnsOutcome([{ programPath, input: { ...input, hints: [] } }], false, turn, sandbox);
}

/** Runs the turns in a single sandbox request, if the executor can run whole turns. */
export async function turnsOutcome(
  turns: readonly { readonly programPath: string; readonly input: SharedTurn }[],
  isShared: boolean,
  turn: string,
  { executor, signal }: Omit<MachineSandbox, 'programPath'>,
): Promise<LaneOutcome> {
  const runs = turns.map(({ programPath, input }) => {
    const machine = hex(input.owner.address);
    const asked = new Set([...(askedKeys.get(machine) ?? []), ...input.hints]);
    const entry = (key: string) => {
      askedKeys.set(
        machine,
        [...(askedKeys.get(machine) ?? []).filter((one) => one !== key), key].slice(-aheadCountMax),
      );
      return input.owner.entry(key);
    };
    return {
      programPath,
      input: { ...input, owner: { ...input.owner, entry } },
      ahead: [...asked],
      turn,
    };
  });
  const whole = await (isShared
    ? executor.runSharedLane?.(runs, signal)
    : executor.runTurn?.(runs[0]!, signal));
  if (whole?.kind === 'ok') return taskOutcome(whole.value, whole.fuel);
  if (whole?.kind === 'local' && whole.class !== 'unavailable') return whole;
  const steps = encodedTurns(
    turns.map(({ input }) => input),
    isShared,
  );
  let next = steps.next();
  while (!next.done) {
    const { turn: at, input, fuel } = next.value;
    const outcome = await executor.render(
      turns[at]!.programPath,
      new Uint8Array(0),
      input,
      fuel,
      signal,
    );
    if (outcome.kind === 'local') return outcome;
    next = steps.next(outcome);
  }
  return taskOutcome(next.value.value, next.value.fuel);
}

type FinishTask = Extract<LedgerTask, { kind: 'finish' }>;

async function finish(
  { job, values }: FinishTask,
  { executor, programPath, signal, blobs, bring }: TaskDeps,
): Promise<LaneOutcome> {
  let folded: Uint8Array = new Uint8Array(0);
  let used = 0n;
  for (const cid of values) {
    await bring(cid, valueBytesMax);
    const value = await blobs.read(cid);
    if (value === null) return { kind: 'local', class: 'unavailable' };
    const limits = { ...foldFuelOf(job), fold: job.fuelFold - used };
    const outcome = await executor.fold(programPath, [folded, value], limits, signal);
    if (outcome.kind !== 'ok')
      return outcome.kind === 'local' ? outcome : taskOutcome(null, job.fuelItem);
    [folded, used] = [outcome.value, used + outcome.fuel];
  }
  const shown = await executor.render(programPath, job.parameters, folded, job.fuelRender, signal);
  if (shown.kind === 'local') return shown;
  const fits = shown.kind === 'ok' && shown.value.length <= textBytesMax;
  return fits ? taskOutcome(shown.value, used + shown.fuel) : taskOutcome(null, job.fuelItem);
}

/** The claim of such a job has no leaves, and its value is always inline. */
export function taskOutcome(
  value: Uint8Array | null,
  mapFuel: bigint,
): Extract<LaneOutcome, { kind: 'done' }> {
  const claim = { laneRoot: zeroDigest, valueCid: value && blobCid(value), mapFuel };
  return { kind: 'done', claim, inlineValue: value };
}
