/** Attributes changes to the calls that made them, by running their versions again. */
import type { TextChange } from '../../../node/client/feed/format-replica.ts';
import { recordDetails, type VersionDetails } from '../../../node/client/feed/one-version.ts';
import { programLoader } from '../../../node/client/feed/replay.ts';
import { type FeedSource, isUnavailable } from '../../../node/client/feed/source.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { callsOf, provedTransition, type TableCall } from './calls.ts';
import type { PastChange, RowHistory } from './row-history.ts';

/** One step of a history ends once it has rerun this many messages, which bounds its time and its length. */
const rerunMessageCountMax = 2_048;

/** `line` is 0 in the net change of an order of steps, a batch or an edit. `operation` is the key of the line. */
export type CallRowChange = TextChange & {
  readonly line: number;
  readonly operation: string | null;
};

export type VersionByCall = Omit<VersionDetails, 'changes'> & {
  readonly changes: readonly CallRowChange[];
};

/** Replaces the net changes of each order of transactions with those of its calls, in the order in which they ran. */
export function byCall(details: VersionDetails): VersionByCall {
  const ofCalls = details.messages.flatMap(({ order: place, line, key: operation, changes = [] }) =>
    changes.map(({ key, before, after }) => ({ key, before, after, place, line, operation })),
  );
  const places = new Set<number | null>(ofCalls.map(({ place }) => place));
  const others = details.changes
    .filter(({ place }) => !places.has(place))
    .map((change) => ({ ...change, line: 0, operation: null }));
  const changes = [...others, ...ofCalls].sort((a, b) => (a.place ?? 0) - (b.place ?? 0));
  return { ...details, changes };
}

/** `call` is null in the net change of a group that could not be run again. */
export type HistoryEntry = PastChange & { readonly call: TableCall | null };
export type CallHistory = Omit<RowHistory, 'changes'> & {
  readonly changes: readonly HistoryEntry[];
};

type RowName = { readonly table: Uint8Array; readonly key: string };

/** The latest first. Null if the version cannot be run again. */
async function entriesOf(
  session: TableSession,
  deps: Parameters<typeof recordDetails>[0],
  key: string,
  net: PastChange,
): Promise<readonly HistoryEntry[] | null> {
  const { transition } = net;
  const { record, read } = await provedTransition(session, deps.table, transition.number);
  const calls = callsOf(read);
  if (!transition.group) return [{ ...net, call: calls[0]! }];
  const source = { ...deps.source, input: async () => read.input };
  const details = await recordDetails({ ...deps, source }, record);
  if (details.omitted !== null) return null;
  const callAt = new Map(calls.map((call) => [`${call.order}.${call.line}`, call]));
  return byCall(details)
    .changes.filter((change) => change.key === key)
    .map(({ before, after, place, line }) => ({
      transition,
      before,
      after,
      call: callAt.get(`${place}.${line}`)!,
    }))
    .reverse();
}

/** Ends a history with the version at which its groups reach this many messages. The reader can continue it. */
export function shortened(history: RowHistory, messageCountMax = rerunMessageCountMax): RowHistory {
  let messageCount = 0;
  for (const [at, { transition, before: value }] of history.changes.slice(0, -1).entries()) {
    if (transition.group) messageCount += transition.messages;
    if (messageCount < messageCountMax) continue;
    const oldest = { version: transition.before.version, next: transition.number, value };
    return { ...history, changes: history.changes.slice(0, at + 1), oldest, end: 'limit' };
  }
  return history;
}

/**
 * Lists each call that changed the row in the versions of a history.
 * @throws TableError AUDIT_REEXECUTION, TABLE_ANSWER_WRONG
 */
export async function callHistory(
  session: TableSession,
  source: FeedSource,
  { table, key }: RowName,
  history: RowHistory,
): Promise<CallHistory> {
  const { sandboxFor, close } = programLoader(session, source);
  let changes: readonly HistoryEntry[] = [];
  try {
    for (const net of history.changes) {
      const entries = await entriesOf(session, { table, source, sandboxFor }, key, net).catch(
        (error: unknown) => (isUnavailable(error) ? null : Promise.reject(error)),
      );
      changes = changes.concat(entries ?? { ...net, call: null });
    }
    return { ...history, changes };
  } finally {
    await close();
  }
}
