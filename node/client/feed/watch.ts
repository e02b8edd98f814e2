/** The public form of a table's feed. */
import { parseJson, textEnd } from '../../../protocol/json.ts';
import {
  requestField,
  type SignedOutcome,
} from '../../../protocol/receipt/table/signed-outcome.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import type { FailureCause } from '../../../protocol/table/transact/message.ts';
import { parseOutcome } from '../../../protocol/table/transact/outcomes.ts';
import { cidView } from '../../api-schema/table-views.ts';
import {
  checkedKey,
  checkedLine,
  checkedValue,
  type Streamed,
  type TableRow,
} from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { VersionName } from '../tables/read/version.ts';
import type { TableSession } from '../tables/session.ts';
import { type FeedVersion, followFeed } from './feed.ts';
import type { TextChange } from './format-replica.ts';
import type { TextOrder } from './replay.ts';
import { type BuiltVersion, buildVersion } from './replica.ts';
import { type FeedSource, gapError, nodeSource } from './source.ts';
import { positionAt } from './start.ts';

/** The options for following a table. */
export type WatchOptions = {
  /** The last version that you have processed. Without it, the feed begins with a snapshot. */
  readonly since?: number | null | undefined;
  /** All rows of version `since`, so that the node need not have them any more. */
  readonly rows?: Streamed<TableRow> | undefined;
  /** Replaces the versions that the node no longer has with a snapshot, instead of failing. */
  readonly skipGaps?: boolean | undefined;
  /** Ends at the version that is the latest when the feed begins. */
  readonly once?: boolean | undefined;
  /** Called with the time of each proof of the latest version. If that stays old, the node is stalling. */
  readonly onHead?:
    | ((head: { readonly version: number; readonly timeMs: number }) => void)
    | undefined;
};

/** A change of one row. As in Debezium, `op` is create, update, delete, or read in a snapshot. */
export type RowChange = {
  readonly op: 'c' | 'u' | 'd' | 'r';
  readonly key: string;
  readonly before: unknown;
  readonly after: unknown;
  /** The place of the order that made it; null in a snapshot, and for the net changes of a bulk batch. */
  readonly order: number | null;
};

/** A change that one transaction made. The value of a row that does not exist is null. */
export type CallChange<Value = unknown> = {
  readonly op: 'c' | 'u' | 'd';
  readonly key: string;
  readonly before: Value | null;
  readonly after: Value | null;
};

/** A message of an order or a batch. A message for each row has the line 0, and a key only if it was refused. */
export type WatchedMessage<Message = unknown> = {
  readonly line: number;
  readonly key: string | null;
  readonly message: Message;
  /** Why the message had no effect, although its order succeeded. `cause` is then set too. */
  readonly refusal: string | null;
  readonly cause: FailureCause | null;
  /** What a transaction returned; null for any other message. */
  readonly reply: Message | null;
  /** Set for a signed request, which can be refused although `refusal` is null. */
  readonly request?: SignedOutcome;
  /** Set for a transaction whose order succeeded: the rows that it changed, as your own rerun found them. */
  readonly changes?: readonly CallChange<Message>[];
};

/** An order or a bulk batch. If it has a `failure` code, none of its messages had an effect. */
export type WatchedOrder = Pick<TextOrder, 'place' | 'writer' | 'tag' | 'entry' | 'failure'> & {
  readonly messages: Iterable<WatchedMessage>;
};

/** One version of a table. A `delete` removes all rows, and lists no changes. A `conversion` has none. */
export type WatchedVersion = Pick<FeedVersion, 'version' | 'kind' | 'timeMs' | 'uncheckedScan'> & {
  readonly root: string;
  readonly orders: readonly WatchedOrder[];
  readonly changes: Iterable<RowChange>;
};

type MessageEnd = Pick<WatchedMessage<string>, 'refusal' | 'cause' | 'reply' | 'request'>;

function endOfStep(refusal: string | null): MessageEnd {
  return { refusal, cause: refusal === null ? null : 'refused', reply: null };
}

function endOfTransaction(line: string, message: string): MessageEnd {
  const outcome = parseOutcome(line);
  // Parsing would reorder the fields whose names are numbers.
  return outcome.cause === null
    ? {
        refusal: null,
        cause: null,
        reply: line.slice(textEnd(line, 1) + 1, -1),
        ...requestField(message, outcome.reply),
      }
    : { refusal: outcome.reason, cause: outcome.cause, reply: null };
}

function callChangeOf({ key, before, after }: TextChange): CallChange<string> {
  return { op: after === null ? 'd' : before === null ? 'c' : 'u', key, before, after };
}

function parsedChange({ op, key, before, after }: CallChange<string>): CallChange {
  return { op, key, before: parseJson(before ?? 'null'), after: parseJson(after ?? 'null') };
}

/** An order that was not run again has no `callChanges`. */
type OrderText = Pick<TextOrder, 'lines' | 'each' | 'refusals' | 'outcomes'> & Partial<TextOrder>;

/** The messages of an order with their replies and changes, as canonical JSON. */
export function* messagesOf({
  lines,
  each,
  refusals,
  outcomes,
  callChanges,
}: OrderText): Generator<WatchedMessage<string>> {
  if (each !== null) {
    yield { line: 0, key: null, message: each, ...endOfStep(null) };
    for (const { key, line, reason } of refusals)
      if (line === null) yield { line: 0, key, message: each, ...endOfStep(reason) };
  }
  const reasons = new Map(refusals.map(({ line, reason }) => [line, reason]));
  const ends = outcomes === null ? [] : linesOfBytes(outcomes, outcomes.length);
  const texts =
    lines === null ? [] : new TextDecoder().decode(lines).replace(/\n$/, '').split('\n');
  for (const [at, text] of lines?.length ? texts.entries() : []) {
    const sent = keyAndMessage(text);
    const end =
      at < ends.length
        ? endOfTransaction(ends[at]!, sent.message)
        : endOfStep(reasons.get(at + 1) ?? null);
    const changes = callChanges?.[at]?.map(callChangeOf);
    yield { line: at + 1, ...sent, ...end, ...(changes && { changes }) };
  }
}

function parsedMessage(one: WatchedMessage<string>): WatchedMessage {
  return {
    ...one,
    message: parseJson(one.message),
    reply: parseJson(one.reply ?? 'null'),
    ...(one.changes && { changes: one.changes.map(parsedChange) }),
  };
}

/** A writer that does not use this library can send any bytes, in an order that then fails. */
function keyAndMessage(text: string): { readonly key: string | null; readonly message: string } {
  try {
    const [key, message] = parseJson(text) as readonly [string, unknown];
    checkedKey(key, null);
    return { key, message: checkedValue(message, null, null) };
  } catch {
    return { key: null, message: JSON.stringify(text) };
  }
}

function lazily<T, R>(all: () => Iterable<T>, convert: (one: T) => R): Iterable<R> {
  const items = {
    *[Symbol.iterator](): Generator<R> {
      for (const one of all()) yield convert(one);
    },
    // An event that is forwarded as JSON would otherwise lose its items silently.
    toJSON: (): R[] => [...items],
  };
  return items;
}

async function* linesOfRows(rows: Streamed<TableRow>): AsyncGenerator<readonly string[]> {
  for await (const { key, value, line = null } of rows) yield [checkedLine(key, value, line)];
}

async function builtFrom(
  source: FeedSource,
  { version, root }: VersionName,
  rows: Streamed<TableRow>,
): Promise<BuiltVersion> {
  const separator = formatOf({ root }) === 2 ? await separatorAt(source, { version, root }) : null;
  const built = await buildVersion(linesOfRows(rows), root, separator);
  if (built !== null) return built;
  throw new TableError('TABLE_MALFORMED', `the rows are not those of version ${version}`);
}

export async function* watchTable(
  session: TableSession,
  table: Uint8Array,
  options: WatchOptions,
): AsyncGenerator<WatchedVersion> {
  const { skipGaps, once, onHead } = options;
  const since = options.since ?? undefined;
  const rows = options.rows ?? undefined;
  if (rows !== undefined && since === undefined)
    throw new TableError('TABLE_MALFORMED', 'rows need their version in since');
  const source = nodeSource(session, table);
  const position = since === undefined ? undefined : await positionAt(source, since);
  const feed = followFeed(session, table, source, {
    after: position && { ...position, built: rows && (await builtFrom(source, position, rows)) },
    skipGaps,
    once,
    onHead: ({ head: { version }, timeMs }) => onHead?.({ version, timeMs }),
  });
  for await (const { version, kind, timeMs, root, orders, changes, uncheckedScan } of feed)
    yield {
      version,
      kind,
      timeMs,
      root: cidView(root),
      ...(uncheckedScan && { uncheckedScan }),
      orders: orders.map((order) => {
        const { place, writer, tag, entry, failure } = order;
        const messages = lazily(() => messagesOf(order), parsedMessage);
        return { place, writer, tag, entry, failure, messages };
      }),
      changes: lazily(
        () => changes,
        (one): RowChange => {
          const change = parsedChange(callChangeOf(one));
          const op = change.op === 'c' && kind === 'snapshot' ? 'r' : change.op;
          return { ...change, op, order: one.place };
        },
      ),
    };
}

/** The head has the right separator, unless the table has been deleted since. */
async function separatorAt(
  source: FeedSource,
  { version, root }: VersionName,
): Promise<string | null> {
  const view = await source.witness(version, root, []);
  if (view !== null) return view.separator;
  const { head } = await source.head();
  if (head.format === 1) throw gapError(`the separator of version ${version}`);
  return head.separator;
}
