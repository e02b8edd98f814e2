/** Gets the records of a group's parts: from our sandboxes, and from the certificates of the other lanes. */
import { mark } from '../../../protocol/assert.ts';
import { recent } from '../../../protocol/lru.ts';
import { dutyKey } from '../../../protocol/replica/duty.ts';
import type { Duty, Effect } from '../../../protocol/replica/effect.ts';
import type { PartsReply, PartsRequest } from '../../../protocol/table/host.ts';
import { partsOfLane } from '../../../protocol/table/parts/division.ts';
import { piecesOfValue, recordsOfParts } from '../../../protocol/table/parts/lane-value.ts';
import { abortable, runInSlices, withTimeout } from '../../base/async.ts';
import {
  type PartsHost,
  partsReply,
  recordsOf,
  runParts,
  splitsLocally,
  withoutParts,
} from '../../program/parts-host.ts';
import { Abstention } from '../runtime/lanes/supply.ts';
import type { HeldTable, TableSupply } from './supply.ts';

export type PartsCertified = Extract<Effect, { readonly kind: 'parts-certified' }>;

/** A certificate takes a few messages, however short the parts are. */
const waitMsMin = 100;
/** Hints can leave a seat a single call, whose time says little about thousands of others. */
const waitFactorMax = 8;
/** Enough for the lanes of parts of all groups that a seat can run or have waiting. */
const certificateCountMax = 256;

/** The certificates of lanes of parts. One can arrive before the seat starts its group, or after it has ended. */
export class PartCertificates {
  readonly #lanes = recent<PromiseWithResolvers<PartsCertified>>(certificateCountMax);

  #lane(key: string): PromiseWithResolvers<PartsCertified> {
    const lane = this.#lanes.get(key) ?? Promise.withResolvers();
    this.#lanes.set(key, lane);
    return lane;
  }

  note(certified: PartsCertified): void {
    this.#lane(certified.key).resolve(certified);
  }

  /** Never resolves if the lane gets no certificate. */
  of({ drawId, job }: Duty, lane: number): Promise<PartsCertified> {
    return this.#lane(dutyKey(drawId, job, lane)).promise;
  }
}

export type SeatPartsHost = PartsHost & {
  readonly duty: Duty;
  readonly held: HeldTable;
  readonly supply: Pick<TableSupply, 'pages'>;
  readonly certificates: PartCertificates;
};

type PartRecords = (readonly string[] | null)[];

/** The records of each part of a lane; null if its certificate has none, or if no seat provides them. */
async function certifiedRecords(
  host: SeatPartsHost,
  lane: number,
  sizes: readonly number[],
  signal: AbortSignal,
): Promise<PartRecords | null> {
  const { keys, value } = await host.certificates.of(host.duty, lane);
  const cids = value && piecesOfValue(value);
  if (cids === null) return null;
  const pieces = await host.supply.pages(
    { ...host.held, seats: keys },
    cids.map((cid) => ({ cid, prefix: null })),
    { signal, fetchTimeoutMs: 0 },
  );
  if (pieces.includes(null)) return null;
  return runInSlices(recordsOfParts(pieces as Uint8Array[], sizes), signal);
}

/**
 * Runs our own parts, and then waits for those of other lanes, but no longer than it would take to run them.
 * @see spec/protocol/parts.md PT14
 */
async function gatherRecords({ parts }: PartsRequest, host: SeatPartsHost): Promise<PartRecords> {
  mark('PT14');
  const { duty, signal } = host;
  const records: PartRecords = parts.map(() => null);
  const callsOf = (some: readonly number[]): number =>
    some.reduce((sum, part) => sum + parts[part]!.calls, 0);
  const run = async (some: readonly number[]): Promise<void> => {
    const outcomes = await runParts(
      some.map((part) => parts[part]!),
      host,
    );
    for (const [at, part] of some.entries()) records[part] = recordsOf(outcomes[at]!);
  };
  const waiting = new AbortController();
  const until = AbortSignal.any([signal, waiting.signal]);
  const awaited = (duty.awaitedLanes ?? []).map((lane) => {
    const theirs = partsOfLane(parts.length, duty.lanes, lane);
    const sizes = theirs.map((part) => parts[part]!.calls);
    const arrival = certifiedRecords(host, lane, sizes, until).then((found) => {
      if (found === null || until.aborted) return;
      for (const [at, part] of theirs.entries()) records[part] = found[at]!;
    });
    return { theirs, arrival: arrival.catch(() => undefined) };
  });
  const others = awaited.flatMap(({ theirs }) => theirs);
  const own = [...parts.keys()].filter((part) => !others.includes(part));
  try {
    const startMs = performance.now();
    await run(own);
    const factor = Math.min(callsOf(others) / callsOf(own), waitFactorMax);
    const waitMs = waitMsMin + factor * (performance.now() - startMs);
    const arrivals = Promise.all(awaited.map(({ arrival }) => arrival));
    await withTimeout(abortable(arrivals, signal), waitMs, () => undefined);
  } finally {
    waiting.abort();
  }
  const late = others.filter((part) => records[part] === null);
  // With one sandbox, the merge runs these calls as quickly as a part would.
  if (host.width > 1) await run(late);
  return records;
}

/** @throws Abstention */
export async function answerSeatParts(
  request: PartsRequest,
  host: SeatPartsHost,
): Promise<PartsReply> {
  if (!request.isRequired) {
    const hasHelp = (host.duty.awaitedLanes ?? []).length > 0;
    if (!hasHelp && !splitsLocally(request, host)) return partsReply(request, []);
    const records = await gatherRecords(request, host).catch((error) =>
      withoutParts(error, host.signal),
    );
    return partsReply(request, records);
  }
  const outcomes = await runParts(request.parts, host);
  for (const outcome of outcomes) if ('kind' in outcome) throw new Abstention(outcome.class);
  return { records: outcomes.map(recordsOf) };
}
