/** Finds out what one version of a table did, for people to read. */
import { assert } from '../../../protocol/assert.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { isConversion } from '../../../protocol/table/encoding/change.ts';
import { type TransitionView, transitionView } from '../../api-schema/table-views.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { TableSession } from '../tables/session.ts';
import type { TextChange } from './format-replica.ts';
import {
  netChanges,
  programLoader,
  type ReplayDeps,
  type ReplayedVersion,
  replayRecord,
  type TextOrder,
} from './replay.ts';
import { Replica } from './replica.ts';
import { gapError, isGap, nodeSource } from './source.ts';
import { positionAt } from './start.ts';
import { messagesOf, type WatchedMessage } from './watch.ts';

/** A larger batch would read most pages of a large table. The rules already limit what a group reads. */
const messageCountMax = 8_192;

/** `message` and `reply` are JSON. `failure` is the code of an order that had no effect. */
export type SentMessage = WatchedMessage<string> & {
  readonly order: number;
  readonly writer: string;
  readonly entry: TextOrder['entry'];
  readonly failure: string | null;
};

/** Everything in it is verified, but a conversion and the totals of a scan only by its receipt. */
export type VersionDetails = {
  readonly version: number;
  /** The transition that made it; null for version 0, and for a deletion or a new creation. */
  readonly transition: TransitionView | null;
  readonly messages: readonly SentMessage[];
  readonly changes: readonly TextChange[];
  /** Why the messages and the changes are missing, if they are. */
  readonly omitted: string | null;
};

const noDetails = { transition: null, messages: [], changes: [], omitted: null };

/** @throws TableError TABLE_VERSION_UNKNOWN, or the code of a wrong response */
export async function versionDetails(
  session: TableSession,
  table: Uint8Array,
  version: number,
): Promise<VersionDetails> {
  const source = nodeSource(session, table);
  const { next, proof } = await positionAt(source, version).catch((error: unknown) => {
    if (!isGap(error)) throw error;
    throw new TableError('TABLE_VERSION_UNKNOWN', `the node no longer has version ${version}`);
  });
  const found = next > 0 && proof !== null ? await source.record(next - 1) : undefined;
  if (found === null)
    throw new TableError(
      'TABLE_VERSION_UNKNOWN',
      `the node no longer has the transition that made version ${version}`,
    );
  if (found?.record.version !== version - 1 || found.record.outcome.kind !== 'done')
    return { version, ...noDetails };
  const { sandboxFor, close } = programLoader(session, source);
  return recordDetails({ table, source, sandboxFor }, found.record).finally(close);
}

/** The same for the version that a completed transition has made. */
export async function recordDetails(
  deps: Omit<ReplayDeps, 'replica'>,
  record: TransitionRecord,
): Promise<VersionDetails> {
  const { outcome } = record;
  assert(outcome.kind === 'done', 'only a completed transition makes a version');
  const known = { version: record.version + 1, ...noDetails, transition: transitionView(record) };
  // The rules let it change no row, and repeating it would download the whole table.
  if (isConversion(record)) return known;
  if (record.messages > messageCountMax && !isGroup(record))
    return {
      ...known,
      omitted: `it has more than ${messageCountMax.toLocaleString('en')} messages`,
    };
  const replica = new Replica(deps.source);
  try {
    const made: ReplayedVersion | null =
      (await replayRecord({ ...deps, replica }, record, outcome.root)) ??
      (record.isEdit ? await netChanges(replica, record, outcome.root) : null);
    if (made === null) throw gapError('its messages');
    const messages = made.orders.flatMap((order) =>
      [...messagesOf(order)].map((one) => ({
        ...one,
        order: order.place,
        writer: order.writer,
        entry: order.entry,
        failure: order.failure,
      })),
    );
    return { ...known, messages, changes: [...made.changes] };
  } catch (error) {
    if (!isGap(error)) throw error;
    return { ...known, omitted: (error as Error).message };
  }
}
