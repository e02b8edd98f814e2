/**
 * Keeps the answers of a client's watchers up to date.
 *
 * A *watcher* has a read, its last outcome, and the spans that it has read (`read-set.ts`). All watchers of a
 * client share one loop. Each *round* proves the latest version, compares the spans with it, and repeats only
 * the reads whose spans or program differ. A query also sees the time, so only a new run renews its answer.
 *
 * Between rounds, one request waits for the node's hint that something has changed. A hint only starts a round
 * early. Rounds also run without one, and only a round makes an answer fresh. Each consumer decides by its own
 * timer that its answer is stale, so a request that hangs cannot delay that.
 */
import { ProtocolError } from '../../../protocol/errors.ts';
import { allPaths } from '../../../protocol/table/trie/path.ts';
import { stallMs } from '../../api-schema/schemas.ts';
import { isUnchanged, queryOfSpan, requestSpanCountMax } from '../../api-schema/watched-spans.ts';
import { backoffMs, mapLimit, wait, withTimeout } from '../../base/async.ts';
import { spanText } from '../../base/text.ts';
import { checkFields, demand } from '../../definition/checks.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { BlockAge } from '../http/block-age.ts';
import { anyAge } from '../http/proved.ts';
import type { OpenedVersion, ReadPoint, TableAccess } from './access.ts';
import {
  distinctSpans,
  type RecordedRead,
  type RepeatableRead,
  recordRead,
  withDigests,
  withSharedView,
} from './read-set.ts';

/** The options of a watcher. */
export type LiveOptions = {
  /** An answer is stale if the block of its last proof is older than this. Default: 20,000. */
  readonly maxAgeMs?: number | undefined;
  /** Ends the watcher, without an error. */
  readonly signal?: AbortSignal | undefined;
};

/**
 * A verified answer of a watcher. `version` and `timeMs` are those of its last proof. If the read is refused or
 * fails, the answer has an `error` instead of a value, and the watcher continues.
 */
export type LiveAnswer<Value> = ReadPoint & {
  readonly isStale: boolean;
  /** Only a stale answer has it. Its code is TABLE_READ_STALE, and its `cause` is the last failure, if any. */
  readonly staleCause?: TableError;
} & (
    | { readonly value: Value; readonly error: null }
    | { readonly value: undefined; readonly error: TableError }
  );

export type WatchRead = (
  read: RepeatableRead,
  options?: LiveOptions,
  traits?: { readonly seesTime: boolean },
) => AsyncIterable<LiveAnswer<unknown>>;

const ageLimitsMs = { min: 1_000, max: 3_600_000 };
/** The pause after a round that has failed or has found only an old block, and the longest after false hints. */
const retryMs = 1_000;
const falseHintPauseMs = 50;
/** Timers stand still while a computer sleeps, so a wait is cut into pieces of this length. */
const clockCheckMs = 1_000;
/** A browser has six connections to a node, so more reads would only wait. */
const concurrentReadCount = 4;

type Watcher = {
  readonly read: RepeatableRead;
  readonly seesTime: boolean;
  readonly maxAgeMs: number | undefined;
  readonly startedMs: number;
  last: (RecordedRead & Pick<OpenedVersion, 'version' | 'timeMs' | 'age'>) | null;
  /** Why the last round has not confirmed the answer. */
  failure: unknown;
  /** Tells the consumer to look again. */
  wake: () => void;
};

/** The client runs on Node 20, which cannot return a promise together with its `resolve`. */
function wakeUp(): { readonly promise: Promise<void>; readonly resolve: () => void } {
  let resolve!: () => void;
  const promise = new Promise<void>((own) => (resolve = own));
  return { promise, resolve };
}

/** A node's errors are typed. Any other is a mistake of the caller, which no retry can fix. */
const isMistake = (failure: unknown): boolean =>
  failure !== null && !(failure instanceof ProtocolError);

const isSameSpans = (a: RecordedRead, b: RecordedRead): boolean =>
  a === b || JSON.stringify(a.spans) === JSON.stringify(b.spans);

/** Before its first proof, a watcher is as old as its wait. */
function ageOf({ last, maxAgeMs, startedMs }: Watcher): BlockAge {
  if (last !== null) return last.age(maxAgeMs);
  const limitMs = maxAgeMs ?? stallMs;
  const reason = `has proved no answer within ${spanText(limitMs)}`;
  return { limitMs, leftMs: startedMs + limitMs - Date.now(), reason, isByClock: false };
}

/** The time until a watcher's proof has this share of its permitted age. Half leaves time for other nodes. */
function dueInMs(watcher: Watcher, share = 1 / 2): number {
  const { leftMs, limitMs } = ageOf(watcher);
  return leftMs - limitMs * (1 - share);
}

/** Returns whether any watcher has run again or has recovered, so that other spans need hints. */
async function refresh(
  access: TableAccess,
  opened: OpenedVersion,
  watchers: readonly Watcher[],
): Promise<boolean> {
  const { version, timeMs, programId, age } = opened;
  const spans = watchers.flatMap(({ last }) => (last && last.version < version ? last.spans : []));
  const view = spans.length === 0 ? null : await opened.open(spans.map(queryOfSpan));
  let hasNews = false;
  await mapLimit(watchers, concurrentReadCount, async (watcher) => {
    const { last } = watcher;
    const holds =
      last?.programId === programId &&
      (last.version === version || last.spans.every((span) => isUnchanged(view!, span)));
    const hasOldTime = watcher.seesTime && last?.timeMs !== timeMs;
    try {
      const mustRun = !holds || (hasOldTime && dueInMs(watcher, 1 / 4) <= 0);
      const recorded = mustRun ? await recordRead(access, opened, watcher.read) : last;
      hasNews ||= !holds || !isSameSpans(recorded, last) || watcher.failure !== null;
      if (mustRun || !hasOldTime) watcher.last = { ...recorded, version, timeMs, age };
      watcher.failure = null;
    } catch (error) {
      watcher.failure = error;
    }
    watcher.wake();
  });
  return hasNews;
}

async function awaitHint(
  opened: OpenedVersion,
  watchers: readonly Watcher[],
  signal: AbortSignal,
): Promise<void> {
  const spans = distinctSpans(
    watchers.flatMap(({ last, failure }) => (last && failure === null ? last.spans : [])),
  );
  // With too many spans for one request, every change of the table is a hint.
  const isTooMany = spans.length > requestSpanCountMax;
  await opened.awaitChange(isTooMany ? await withDigests(opened, [allPaths]) : spans, signal);
}

/** Waits until a watcher needs a new proof, or until the promise resolves. */
async function untilDue(watchers: ReadonlySet<Watcher>, woken: Promise<void>): Promise<void> {
  for (let leastMs = retryMs / 4; ; leastMs = 0) {
    const dueMs = [...watchers].reduce((ms, one) => Math.min(ms, dueInMs(one)), clockCheckMs);
    const pauseMs = Math.max(dueMs, leastMs);
    if (pauseMs <= 0 || (await withTimeout(woken, pauseMs, () => 'late')) !== 'late') return;
  }
}

type RoundLoop = { readonly wake: () => void; readonly stop: () => void };

function startRounds(access: TableAccess, watchers: ReadonlySet<Watcher>): RoundLoop {
  const stopping = new AbortController();
  const { signal } = stopping;
  let woken = wakeUp();
  /** The request for a hint. It stays valid as long as rounds find nothing new. */
  let listening: AbortController | null = null;
  /** The hints since the last one that a round has confirmed. */
  let falseHints = 0;
  let minVersion = 0;
  const listen = async (opened: OpenedVersion, current: readonly Watcher[]): Promise<void> => {
    listening?.abort();
    const own = new AbortController();
    listening = own;
    try {
      if (falseHints > 0) await wait(backoffMs(falseHints, falseHintPauseMs, retryMs), own.signal);
      await awaitHint(opened, current, own.signal);
      falseHints++;
    } catch {
      // Rounds must then find the changes.
      await wait(retryMs, own.signal).catch(() => undefined);
    }
    if (own.signal.aborted) return;
    listening = null;
    woken.resolve();
  };
  const round = async (): Promise<void> => {
    const opened = withSharedView(await access.latest({ ...anyAge, signal, minVersion }));
    minVersion = opened.version;
    // This round also serves the watchers that have started meanwhile.
    woken = wakeUp();
    const current = [...watchers];
    const hasNews = await refresh(access, opened, current);
    if (hasNews) falseHints = 0;
    if (!signal.aborted && (hasNews || listening === null)) void listen(opened, current);
  };
  const run = async (): Promise<void> => {
    while (!signal.aborted) {
      woken = wakeUp();
      await round().catch((error: unknown) => {
        for (const watcher of signal.aborted ? [] : watchers) {
          watcher.failure = error;
          watcher.wake();
        }
      });
      if (signal.aborted) return;
      const all = [...watchers];
      const isOverdue = all.some((watcher) => dueInMs(watcher) <= 0);
      if (isOverdue) access.preferNextNode();
      const mustRetry = isOverdue || all.some(({ failure }) => failure !== null);
      await (mustRetry
        ? withTimeout(woken.promise, retryMs, () => undefined)
        : untilDue(watchers, woken.promise));
    }
  };
  void run();
  return {
    wake: () => woken.resolve(),
    stop: () => {
      stopping.abort();
      listening?.abort();
      woken.resolve();
    },
  };
}

function staleError({ failure }: Watcher, { reason, limitMs }: BlockAge): TableError {
  const message =
    failure instanceof Error
      ? `no node has proved an answer within ${spanText(limitMs)}: ${failure.message}`
      : `the node ${reason}`;
  return new TableError('TABLE_READ_STALE', message, {}, { cause: failure ?? undefined });
}

function answerOf({ last }: Watcher, staleCause: TableError | null): LiveAnswer<unknown> {
  const mark = staleCause === null ? { isStale: false } : { isStale: true, staleCause };
  if (last === null)
    return { value: undefined, error: staleCause!, version: 0, timeMs: 0, ...mark };
  return { ...last.outcome, version: last.version, timeMs: last.timeMs, ...mark };
}

/** Looks at the watcher only when the consumer asks, so a slow consumer skips answers. */
async function* answersOf(
  watcher: Watcher,
  signal: AbortSignal,
): AsyncGenerator<LiveAnswer<unknown>, void> {
  let shown = { text: '', staleCode: null as string | null };
  while (!signal.aborted) {
    const { last, failure } = watcher;
    if (isMistake(failure)) throw failure;
    const age = ageOf(watcher);
    const code = failure instanceof ProtocolError ? failure.code : '';
    // No node can help a computer that cannot run the query, as under a content security policy.
    const cannotRun = last === null && code === 'TABLE_NOT_RUN';
    const staleCode = age.leftMs <= 0 || cannotRun ? `${code} ${age.isByClock}` : null;
    const text = last?.text ?? '';
    const isNew = text !== shown.text || staleCode !== shown.staleCode;
    if (isNew && (last !== null || staleCode !== null)) {
      shown = { text, staleCode };
      const cause = cannotRun ? (failure as TableError) : staleError(watcher, age);
      yield answerOf(watcher, staleCode === null ? null : cause);
      continue;
    }
    const woken = wakeUp();
    watcher.wake = woken.resolve;
    const pauseMs = age.leftMs > 0 ? Math.min(age.leftMs, clockCheckMs) : clockCheckMs;
    await withTimeout(woken.promise, pauseMs, () => undefined);
  }
}

/** @param closed - Ends all watchers. */
export function liveReads(access: TableAccess, closed: AbortSignal): WatchRead {
  const watchers = new Set<Watcher>();
  let loop: RoundLoop | null = null;
  const start = (terms: Pick<Watcher, 'read' | 'seesTime' | 'maxAgeMs'>, own?: AbortSignal) => {
    const returned = new AbortController();
    const signal = AbortSignal.any([closed, returned.signal, ...(own ? [own] : [])]);
    const startedMs = Date.now();
    const watcher: Watcher = { ...terms, startedMs, last: null, failure: null, wake: () => {} };
    signal.addEventListener('abort', () => {
      watchers.delete(watcher);
      watcher.wake();
      if (watchers.size > 0) return;
      loop?.stop();
      loop = null;
    });
    if (!signal.aborted) {
      watchers.add(watcher);
      loop?.wake();
      loop ??= startRounds(access, watchers);
    }
    const answers = answersOf(watcher, signal);
    // A generator's own `return` would wait for the next answer.
    const end = () => {
      returned.abort();
      return answers.return();
    };
    const next = () => answers.next().catch((error) => end().then(() => Promise.reject(error)));
    return { next, return: end };
  };
  return (read, options = {}, { seesTime } = { seesTime: false }) => {
    checkFields('a watcher', options, ['maxAgeMs', 'signal']);
    const { maxAgeMs, signal }: LiveOptions = options;
    const { min, max } = ageLimitsMs;
    const isAge = typeof maxAgeMs === 'number' && maxAgeMs >= min && maxAgeMs <= max;
    demand(
      isAge || maxAgeMs === undefined,
      `the maxAgeMs of a watcher must be a number from ${min} to ${max}`,
    );
    return { [Symbol.asyncIterator]: () => start({ read, seesTime, maxAgeMs }, signal) };
  };
}
