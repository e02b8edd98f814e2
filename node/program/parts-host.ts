/** Runs the parts of a group on this computer's sandboxes, and decides when that is worth it. */
import { AssertionError } from '../../protocol/assert.ts';
import { hex } from '../../protocol/bytes.ts';
import { recent } from '../../protocol/lru.ts';
import type { GroupProfile } from '../../protocol/table/encoding/profile.ts';
import type {
  GroupPart,
  PartRun,
  PartsReply,
  PartsRequest,
  TableReply,
  TableRequest,
} from '../../protocol/table/host.ts';
import { isWorthSplitting } from '../../protocol/table/parts/policy.ts';
import { noRecord } from '../../protocol/table/parts/record.ts';
import type { TransactOutcome, TransactResult } from '../base/interfaces.ts';

/** A read that the host answers takes a round trip, once in its part and once more in the merge. */
const answeredReadFuel = 2n ** 19n;

/** The profile of the last group that this process has run, by table. No result depends on it. */
const lastProfiles = recent<GroupProfile>(1_024);

export type HostAnswer = (request: TableRequest) => Promise<TableReply>;

export type PartsHost = {
  /** The number of sandboxes that can run at once. */
  readonly width: number;
  /** Whether the sandboxes read the rows by themselves. */
  readonly readsRows: boolean;
  readonly signal: AbortSignal;
  readonly answer: HostAnswer;
  /** @param answer - Replaces the host's own, to fetch the rows that are missing. */
  readonly transact: (run: PartRun, answer: HostAnswer) => Promise<TransactOutcome<TransactResult>>;
};

export type PartOutcome = readonly string[] | Extract<TransactOutcome, { kind: 'local' }>;

export function recordsOf(outcome: PartOutcome): readonly string[] | null {
  return 'kind' in outcome ? null : outcome;
}

/**
 * The parts share the group's view of the trie, which only one request at a time may extend. Once a request has
 * failed, so do all later ones, because each could take a whole timeout.
 */
function oneAtATime(answer: HostAnswer): HostAnswer {
  let last: Promise<TableReply> = Promise.resolve(undefined);
  return (request) => {
    last = last.then(() => answer(request));
    return last;
  };
}

/**
 * Runs parts on all sandboxes, and resolves or rejects only when none is running. After a part has failed on
 * this computer, no further one starts.
 * @throws what the host throws
 */
export async function runParts(
  parts: readonly GroupPart[],
  host: PartsHost,
): Promise<readonly PartOutcome[]> {
  const answer = oneAtATime(host.answer);
  const outcomes: PartOutcome[] = [];
  let failure: Exclude<PartOutcome, readonly string[]> | undefined;
  let next = 0;
  const runInTurn = async (): Promise<void> => {
    while (next < parts.length && failure === undefined) {
      const at = next++;
      const { calls, open } = parts[at]!;
      const work = open();
      let step = work.next();
      while (!step.done) step = work.next(await answer(step.value));
      const outcome = await host.transact(step.value, answer);
      if (outcome.kind === 'local') failure = outcome;
      else if (outcome.result.end === 'recorded') outcomes[at] = outcome.result.records;
      else outcomes[at] = new Array<string>(calls).fill(noRecord);
    }
  };
  const stopOthers = (error: unknown): never => {
    next = parts.length;
    throw error;
  };
  const ends = await Promise.allSettled(
    Array.from({ length: host.width }, () => runInTurn().catch(stopOthers)),
  );
  for (const end of ends) if (end.status === 'rejected') throw end.reason;
  return parts.map((_, at) => outcomes[at] ?? failure!);
}

/** Whether a seat without other lanes should split a group among its own sandboxes. */
export function splitsLocally(
  { table, parts }: PartsRequest,
  { width, readsRows }: Pick<PartsHost, 'width' | 'readsRows'>,
): boolean {
  const last = lastProfiles.get(hex(table));
  if (last === undefined) return false;
  const calls = parts.reduce((sum, part) => sum + part.calls, 0);
  const repaysReads = readsRows || last.fuel >= answeredReadFuel * BigInt(last.reads);
  return repaysReads && isWorthSplitting(last, { calls, width: Math.min(width, parts.length) });
}

export function partsReply({ table }: PartsRequest, records: PartsReply['records']): PartsReply {
  return { records, noteProfile: (profile) => lastProfiles.set(hex(table), profile) };
}

/** A part can fail to get rows that the serial run never reads, so only that run decides whether the group fails. */
export function withoutParts(error: unknown, signal: AbortSignal): PartsReply['records'] {
  signal.throwIfAborted();
  if (error instanceof AssertionError) throw error;
  return [];
}

/** Answers an offer of parts with this computer's sandboxes alone. */
export async function answerParts(request: PartsRequest, host: PartsHost): Promise<PartsReply> {
  if (!splitsLocally(request, host)) return partsReply(request, []);
  const records = await runParts(request.parts, host).then(
    (outcomes) => outcomes.map(recordsOf),
    (error) => withoutParts(error, host.signal),
  );
  return partsReply(request, records);
}
