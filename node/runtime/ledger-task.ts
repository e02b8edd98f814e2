/** Executes a job whose value the ledger reads: the turn of a machine, or the end of a computation. */

import { hex } from '../../protocol/brand.ts';
import { zeroDigest } from '../../protocol/crypto/hash.ts';
import { foldFuelOf } from '../../protocol/job/paid-fuel.ts';
import { type LedgerTask, machineStore } from '../../protocol/ledger/machines/store.ts';
import { turnInput } from '../../protocol/ledger/machines/turns.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { recent } from '../../protocol/lru.ts';
import { type TurnInput, turnResultCodec } from '../../protocol/machine/turn.ts';
import { textBytesMax, total } from '../../protocol/machine/value.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import { valueBytesMax } from '../../protocol/params.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../protocol/replica/input.ts';
import { driveTurn, type MachineSandbox } from '../program/machine.ts';
import type { Blobs } from '../storage/blobs.ts';

type TaskParts = MachineSandbox & {
  readonly blobs: Pick<Blobs, 'read'>;
  readonly bring: (cid: Uint8Array, bytesMax: number) => Promise<unknown>;
  /** In a seat that plays a liar. */
  readonly lie: boolean;
};

export async function runLedgerTask(
  { job, task: state }: Pick<Duty, 'job' | 'task'>,
  parts: TaskParts,
): Promise<LaneOutcome> {
  if (parts.lie) return taskOutcome(Uint8Array.of(0), 0n);
  const store = machineStore(new StateCursor(state!.map));
  const task = store.task(job).get()!;
  if (task.kind !== 'turn') return finish(task as FinishTask, parts);
  return turnOutcome(turnInput(store, task, state!.price), hex(job), parts);
}

/** By machine, the last keys that its turns have asked for: their entries are sent ahead. */
const askedKeys = recent<readonly string[]>(4_096);
const aheadCountMax = 8;

/** In one request to the sandbox, if that can run whole turns. */
export async function turnOutcome(
  input: TurnInput,
  turn: string,
  sandbox: MachineSandbox,
): Promise<LaneOutcome> {
  const { executor, programPath, signal } = sandbox;
  const machine = hex(input.owner.address);
  const ahead = askedKeys.get(machine) ?? [];
  const asked = new Set(ahead);
  const entry = (key: string) => {
    asked.add(key);
    return input.owner.entry(key);
  };
  const run = { programPath, input: { ...input, owner: { ...input.owner, entry } }, ahead, turn };
  const whole = await executor.runTurn?.(run, signal);
  askedKeys.set(machine, [...asked].slice(-aheadCountMax));
  if (whole?.kind === 'ok') return taskOutcome(whole.value, whole.fuel);
  if (whole?.kind === 'local' && whole.class !== 'unavailable') return whole;
  const outcomes = await driveTurn(sandbox, input);
  if ('kind' in outcomes) return outcomes;
  return taskOutcome(turnResultCodec.encode(outcomes), total(outcomes.map(({ fuel }) => fuel)));
}

type FinishTask = Extract<LedgerTask, { kind: 'finish' }>;

async function finish(
  { job, values }: FinishTask,
  { executor, programPath, signal, blobs, bring }: TaskParts,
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

/** The claim of such a job has no leaves, and its value always travels with it. */
export function taskOutcome(
  value: Uint8Array | null,
  mapFuel: bigint,
): Extract<LaneOutcome, { kind: 'done' }> {
  const claim = { laneRoot: zeroDigest, valueCid: value && blobCid(value), mapFuel };
  return { kind: 'done', claim, transcript: null, workRoot: zeroDigest, inlineValue: value };
}
