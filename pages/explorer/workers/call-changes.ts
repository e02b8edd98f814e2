/** Attributes changes to the calls that made them, by running their versions again. */
import { transitionView } from '../../../node/api-schema/table-views.ts';
import type { TextChange } from '../../../node/client/feed/format-replica.ts';
import { recordDetails, type VersionDetails } from '../../../node/client/feed/one-version.ts';
import { programLoader } from '../../../node/client/feed/replay.ts';
import { type FeedSource, isUnavailable } from '../../../node/client/feed/source.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { callsOf, provedTransition, type TableCall } from './calls.ts';
import type { PastChange, RowHistory } from './row-history.ts';

/** One step of a history ends at any of these, which bounds its time and its length. */
const stepLimits = { transitions: 256, versions: 32, messages: 2_048 };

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

/** The latest first. Null if the version cannot be run again. */
async function entriesOf(
  session: TableSession,
  deps: Parameters<typeof recordDetails>[0],
  key: string,
  net: PastChange,
): Promise<readonly HistoryEntry[] | null> {
  const { record, read } = await provedTransition(session, deps.table, net.transition.number);
  const calls = callsOf(read);
  if (!net.transition.group) return [{ ...net, call: calls[0]! }];
  const source = { ...deps.source, input: async () => read.input };
  const details = await recordDetails({ ...deps, source }, record);
  if (details.omitted !== null) return null;
  const own = byCall(details).changes.filter((change) => change.key === key);
  return own.reverse().map(({ before, after, place, line }) => {
    const call = calls.find((one) => one.order === place && one.line === line)!;
    return { ...net, before, after, call };
  });
}

/**
 * The node names only versions with a net change. Unless `isQuick`, this adds every other group of several
 * messages, whose changes of the row may cancel out. It ends at a limit, where the reader can continue.
 */
export async function versionsToRerun(
  source: Pick<FeedSource, 'record'>,
  history: RowHistory,
  isQuick: boolean,
  limits = stepLimits,
): Promise<RowHistory> {
  const listed = new Map(history.changes.map((one) => [one.transition.number, one]));
  const changes: PastChange[] = [];
  let oldest = history.newest;
  let messageCount = 0;
  for (let next = oldest.next - 1; next >= history.oldest.next; next--) {
    const net = listed.get(next);
    if (isQuick && !net) continue;
    const isFar = !isQuick && history.newest.next - next > limits.transitions;
    if (isFar || changes.length === limits.versions || messageCount >= limits.messages)
      return { ...history, changes, oldest, end: 'limit' };
    const found = net ? null : await source.record(next);
    const transition = found ? transitionView(found.record) : net?.transition;
    if (!transition) return { ...history, changes, oldest, end: 'expiry' };
    const change = net ?? { transition, before: oldest.value, after: oldest.value };
    oldest = { version: transition.before.version, next, value: change.before };
    if (!net && !(transition.group && transition.after && transition.messages > 1)) continue;
    changes.push(change);
    if (transition.group) messageCount += transition.messages;
  }
  return { ...history, changes };
}

/**
 * Lists each call that changed the row in the versions of a history.
 * @throws TableError AUDIT_REEXECUTION, TABLE_ANSWER_WRONG
 */
export async function callHistory(
  session: TableSession,
  source: FeedSource,
  { table, key }: { readonly table: Uint8Array; readonly key: string },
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
