/** Gathers the entry of one transition: its receipt, the proofs of its orders, its input, its program and its ids. */
import { sameBytes } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { isGroup, orderKeys, orderStore } from '../../../../protocol/ledger/tables/order-store.ts';
import {
  type TransitionRecord,
  tableKeys,
  tableStore,
  transitionCodec,
} from '../../../../protocol/ledger/tables/store.ts';
import { mapGet, type StateMap } from '../../../../protocol/merkle/map.ts';
import { proveKey } from '../../../../protocol/merkle/proof.ts';
import { programBytesMax } from '../../../../protocol/params.ts';
import { issueTableProof } from '../../../../protocol/receipt/table/proof.ts';
import { type GroupLog, groupLogCodec } from '../../../../protocol/table/encoding/orders.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import { isApplied } from '../../../../protocol/table/transact/outcomes.ts';
import {
  callIdLengthMax,
  hasOrderProofs,
  type OrderEntries,
  type OrderProofs,
  orderOfGroup,
} from '../../../api-schema/order-proofs.ts';
import { isSliceOver, nextSlice } from '../../../base/async.ts';
import type { FinalView } from '../keeping.ts';
import type { IndexedCall, JournalEntry, TableJournal } from './journal.ts';

export type EntryDeps = {
  readonly journal: TableJournal;
  readonly final: () => FinalView;
  /** A state proof, and the state that it is from. */
  readonly prove: (key: Uint8Array) => Promise<{ proof: Uint8Array; map: StateMap }>;
};

/** A proved record. `entries` is empty unless the proofs of its orders are known. */
export type Evidence = OrderProofs & {
  readonly record: TransitionRecord;
  /** The state of the receipt's block, if the receipt has just been issued. */
  readonly map?: StateMap;
};

export type WantedContent = {
  readonly kind: 'input' | 'program';
  readonly cid: Uint8Array;
  readonly bytesMax: number;
};
/** Resolves to bytes that match the content id, or to null. */
export type ContentReader = (wanted: WantedContent) => Promise<Uint8Array | null>;

export function lacksOrders({ record, entries }: Evidence): boolean {
  return entries.length === 0 && hasOrderProofs(record);
}

/** Null if the state on disk does not have the record yet, or no longer has it. */
export async function ownEvidence(
  { prove }: EntryDeps,
  table: Uint8Array,
  number: number,
): Promise<Evidence | null> {
  const key = tableKeys.transition(table, number);
  const { proof, map } = await prove(key);
  const value = mapGet(map, key);
  const record = value && transitionCodec.decode(value);
  if (record?.number !== number) return null;
  return { record, receipt: issueTableProof(proof, { kind: 'transition' }), entries: [], map };
}

/** Adds the proofs of a group's orders, if the node's own state still has all of them. */
export async function withOwnOrders(
  deps: EntryDeps,
  table: Uint8Array,
  known: Evidence,
  log: GroupLog,
): Promise<Evidence> {
  const own = known.map ? known : await ownEvidence(deps, table, known.record.number);
  if (!own?.map) return known;
  const entries: OrderEntries[number][] = [];
  // The log also lists the orders that were left waiting.
  for (const order of log.orders) {
    if (isSliceOver()) await nextSlice();
    const key = orderKeys.order(table, order);
    const value = mapGet(own.map, key);
    const entry = value && orderOfGroup(own.record, value);
    if (value === null || entry === null) break;
    entries.push({ value, mapProof: proveKey(own.map, key) });
    if (entries.length === entry.count) return { ...own, entries };
  }
  return known;
}

/** Every transaction whose message has an id, however its JSON is spelled. */
export async function callsOf({
  orders,
  outcomes = [],
}: GroupLog): Promise<readonly IndexedCall[]> {
  const calls: IndexedCall[] = [];
  for (const [place, bytes] of outcomes.entries()) {
    if (bytes.length === 0) continue;
    if (isSliceOver()) await nextSlice();
    const lines = linesOfBytes(orders[place]!.lines);
    for (const [at, outcome] of linesOfBytes(bytes).entries()) {
      const { id } = Object(JSON.parse(lines[at]!)[1]);
      if (typeof id !== 'string' || id.length > callIdLengthMax) continue;
      const isRepeat = outcome.startsWith('["done",{"repeated":true');
      calls.push({ id, end: isRepeat ? 'repeated' : isApplied(outcome) ? 'applied' : 'refused' });
    }
  }
  return calls;
}

/** Once the state has forgotten a lone small order, its lines count as an upload, which can be deleted. */
function inputTerms({ journal, final }: EntryDeps, table: Uint8Array, record: TransitionRecord) {
  const { batch, endedHeight } = record;
  const cursor = new StateCursor(final().chain.map);
  const order = isGroup(record) ? null : orderStore(cursor, table).order(record).get();
  const isOrder =
    order?.kind === 'ended' && batch !== null && sameBytes(order.record.batch!.cid, batch.cid);
  if (isGroup(record) || isOrder) return { isUpload: false, isKept: true };
  const { isDeleted, createdHeight } = tableStore(cursor).head(table).existing();
  const isKept = !isDeleted && endedHeight > createdHeight && journal.keepsBatch(table, record);
  return { isUpload: true, isKept };
}

export async function gatherEntry(
  deps: EntryDeps,
  table: Uint8Array,
  known: Evidence,
  read: ContentReader,
): Promise<JournalEntry> {
  const { journal } = deps;
  const { number, timeMs, batch, outcome } = known.record;
  const program = outcome.kind === 'done' ? known.record.program : null;
  const { isUpload, isKept } = inputTerms(deps, table, known.record);
  const content = async (wanted: WantedContent): Promise<Uint8Array | 'missing'> =>
    (await read(wanted)) ?? 'missing';
  const input: JournalEntry['input'] =
    outcome.kind === 'done' && batch !== null && isKept
      ? await content({ kind: 'input', cid: batch.cid, bytesMax: batch.bytes })
      : null;
  const hasLog = hasOrderProofs(known.record) && input !== null && input !== 'missing';
  const log = hasLog ? tryDecode(groupLogCodec, input) : null;
  const proved = log && lacksOrders(known) ? await withOwnOrders(deps, table, known, log) : known;
  const orders = lacksOrders(proved) ? 'missing' : proved.entries;
  const entry = { number, timeMs, receipt: proved.receipt, input, isUpload, program };
  if (!journal.isArchive) return { ...entry, orders };
  const programBytes =
    program === null || (await journal.hasProgram(program))
      ? null
      : await content({ kind: 'program', cid: program, bytesMax: programBytesMax });
  return { ...entry, orders, programBytes, calls: log ? await callsOf(log) : [] };
}
