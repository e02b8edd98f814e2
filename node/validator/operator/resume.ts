/** Serves the operator's requests to resume a halted network. @see spec/protocol/halt.md */
import { existsSync } from 'node:fs';
import { mark } from '../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import { type Fence, isFencedView } from '../../../protocol/replica/fence.ts';
import { planResumption, seatsReporting } from '../../../protocol/replica/resume.ts';
import { stallMs } from '../../api-schema/schemas.ts';
import { poll, wait } from '../../base/async.ts';
import { removeWhole } from '../../base/files.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import type { Log } from './log.ts';
import { isUnfinished, type ResumeStep, readResumeStep, writeResumeStep } from './resume-file.ts';

const module = 'restore';
/** How often the file is read and the seats are asked, in milliseconds. */
const intervalMs = 500;
/** How long a node waits for its peers to connect, and for itself to catch up. */
const defaultSettleMs = 15_000;
/** The wait for the first final block lasts this many times as long, because views may time out. */
const restartSettleCount = 8;

type SettleLimits = { readonly settleMs: number; readonly signal: AbortSignal };

type ResumingNode = {
  readonly node: AnwansiNode;
  /** Null unless the node is being restored. */
  readonly restoringKey: Uint8Array | null;
};

/** Serves requests until one yields a fence. The node must then restart. @throws the signal's reason */
export type ResumeServer = (running: ResumingNode, signal: AbortSignal) => Promise<Fence>;

/**
 * Call once in a process. A request from before, such as one in a backup, must not resume the seat.
 * @see spec/protocol/halt.md Y57
 */
export async function openResumeServer(
  paths: OperatorPaths,
  log: Log,
  settleMs: number = defaultSettleMs,
): Promise<ResumeServer> {
  mark('Y57');
  if (existsSync(paths.resume)) await removeWhole(paths.resume);
  let hasWarnedOfKey = false;

  const attempt = async (node: AnwansiNode, key: Uint8Array, signal: AbortSignal) => {
    const plan = await settled(
      () => node.halt.reports().then((reports) => planResumption(node.state(), key, reports)),
      ({ kind }) => kind !== 'behind' && kind !== 'too-few-witnesses',
      { settleMs, signal },
    );
    if (plan.kind !== 'fence' || hasWarnedOfKey || !isHeard(node, key)) return plan;
    hasWarnedOfKey = true;
    return { kind: 'key-heard' } as const;
  };

  const serve = async ({ node, restoringKey }: ResumingNode, signal: AbortSignal) => {
    const request = await readResumeStep(paths);
    if (request === null || !isUnfinished(request)) return undefined;
    if (request.kind === 'requested') await writeResumeStep(paths, { kind: 'started' });
    const outcome =
      restoringKey === null
        ? await inspect(node, request.kind === 'resumed', log, { settleMs, signal })
        : await attempt(node, restoringKey, signal);
    signal.throwIfAborted();
    if (outcome.kind !== 'fence') return void (await writeResumeStep(paths, outcome));
    const { epoch, view, height } = outcome.fence;
    log.warn({ module, epoch, view, height }, 'resuming the halted network, as the operator asked');
    await writeResumeStep(paths, { kind: 'resumed' });
    return outcome.fence;
  };

  let fault = '';
  // A file that cannot be read or written must not stop the node.
  const logFault = (reason: unknown): undefined => {
    if (fault !== String(reason)) log.warn({ module, reason }, 'cannot serve `node resume`');
    fault = String(reason);
  };
  return (running, signal) =>
    poll(
      () =>
        serve(running, signal).catch((reason) => (signal.aborted ? undefined : logFault(reason))),
      { intervalMs, signal },
    );
}

/** Repeats an attempt until its value is final or the time is up. Returns the last value. */
async function settled<T>(
  attempt: () => Promise<T>,
  isFinal: (value: T) => boolean,
  { settleMs, signal }: SettleLimits,
): Promise<T> {
  const untilMs = performance.now() + settleMs;
  for (; ; await wait(intervalMs, signal)) {
    const value = await attempt();
    if (isFinal(value) || performance.now() >= untilMs) return value;
  }
}

/** Whether votes of a key have arrived lately. A running process repeats its votes during a halt. */
function isHeard(node: AnwansiNode, key: Uint8Array): boolean {
  const { seats } = node.rules;
  const heard = [...node.seatsHeardSince(Date.now() - stallMs)];
  return heard.some((seat) => seats[seat] !== undefined && sameBytes(seats[seat].publicKey, key));
}

/** What a node that is not being restored knows about the other seats, and about lost rows. */
async function inspect(
  node: AnwansiNode,
  resumed: boolean,
  log: Log,
  limits: SettleLimits,
): Promise<ResumeStep> {
  const { settleMs, signal } = limits;
  const seats = await settled(
    () => askSeats(node),
    ({ silent }) => silent.length === 0,
    limits,
  );
  // The blocks that were under way at the loss can still lead to rows that only the lost disks had.
  const isPastFence = (): true | undefined => {
    const { rules, finalRef } = node.state();
    return !isFencedView(rules.fence, finalRef.view) || undefined;
  };
  const timeoutMs = restartSettleCount * settleMs;
  if (!seats.hasQuorum || !(await poll(isPastFence, { intervalMs, timeoutMs, signal })))
    return { kind: 'voting', resumed, ...seats, lostTables: null };
  // A holder may still be reconnecting, or applying the latest patch.
  const lost = await settled(
    () => node.tables.lost(signal),
    ({ length }) => length === 0,
    limits,
  ).catch((reason: unknown) => {
    signal.throwIfAborted();
    log.warn({ module, reason }, 'cannot check the tables for lost rows');
    return null;
  });
  const lostTables = lost?.map((one) => ({ ...one, address: hex(one.address) })) ?? null;
  return { kind: 'voting', resumed, ...seats, lostTables };
}

async function askSeats(node: AnwansiNode) {
  const reports = await node.halt.reports();
  const { seats } = node.rules;
  const present = new Set([node.seat, ...seatsReporting(seats, reports, () => true)]);
  const silent = [...seats.keys()].filter((seat) => !present.has(seat));
  const restoring = seatsReporting(seats, reports, ({ votes }) => votes === 'restoring');
  const hasQuorum = seats.length - restoring.length - silent.length >= quorum(seats.length);
  return { restoring, silent, hasQuorum };
}
