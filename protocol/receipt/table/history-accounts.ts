/**
 * Checks the parts of a history that name accounts: the writers of groups, and the owners who approved programs.
 * No claim depends on them, so a file may leave them out. What it has must be genuine.
 */
import { mark } from '../../assert.ts';
import { hex, sameBytes } from '../../bytes.ts';
import { isGroup } from '../../ledger/tables/order-store.ts';
import { controlOf } from '../../ledger/tables/owners.ts';
import type { TableHead, TransitionRecord } from '../../ledger/tables/store.ts';
import type { ProvedEntry } from '../state/audit.ts';
import { checkOrder } from './audit.ts';
import type { SignedDecision } from './signed-decision.ts';

/** By the number of a group's record: the writers of its successful orders. */
export type GroupWriters = ReadonlyMap<number, readonly Uint8Array[]>;

/** `version` is the first that the program made after the change, or the next one if it has made none. */
export type ProgramChange = {
  readonly program: Uint8Array;
  readonly version: number;
  /** The history shows no earlier program, so the table may have been created with this one. */
  readonly isFirst: boolean;
};

/** Null unless the entries are all orders of some of these records, in order. @see spec/protocol/table.md Z178 */
export function writersOfGroups(
  entries: readonly ProvedEntry[],
  table: Uint8Array,
  audited: readonly TransitionRecord[],
): GroupWriters | null {
  mark('Z178');
  const logs = new Map(audited.filter(isGroup).map(({ number, batch }) => [number, batch]));
  const writers = new Map<number, Uint8Array[]>();
  let number = -1;
  let place = 0;
  for (const entry of entries) {
    const proved = checkOrder(entry).value;
    if (proved?.kind !== 'transition' || !sameBytes(proved.table, table)) return null;
    const { record, order } = proved;
    const log = logs.get(record.number);
    const isNext = place === 0 ? record.number > number : record.number === number;
    if (!isNext || order?.place !== place) return null;
    if (!log || order.log === null || !sameBytes(log.cid, order.log.cid)) return null;
    if (place === 0) writers.set(record.number, []);
    if (record.outcome.kind === 'done') writers.get(record.number)!.push(record.writer);
    number = record.number;
    place = (place + 1) % order.count;
  }
  return place === 0 ? writers : null;
}

/**
 * Returns a test: whether a decision names the program of a change, and its signer was an owner at the version
 * before that change. Anybody can sign a `configure`.
 * @see spec/protocol/table.md Z179
 */
export function approvalTest(
  { head, records }: { readonly head: TableHead; readonly records: readonly TransitionRecord[] },
  changes: readonly ProgramChange[],
): (decision: SignedDecision) => boolean {
  mark('Z179');
  // Each account with the ranges of versions at which it is known to have been an owner, by their start.
  const tenures = new Map([[hex(head.owner), new Map([[0, 0]])]]);
  for (const entry of [...records, head]) {
    const last = entry.version + Number('outcome' in entry && entry.outcome.kind === 'done');
    for (const key of controlOf(entry).owners.map(hex))
      tenures.set(key, (tenures.get(key) ?? new Map()).set(entry.control?.since ?? 0, last));
  }
  return ({ signer, change }) => {
    const ranges = [...(tenures.get(hex(signer)) ?? [])];
    return changes.some(
      ({ program, version }) =>
        change.program !== null &&
        sameBytes(program, change.program) &&
        ranges.some(([first, last]) => first < version && version - 1 <= last),
    );
  };
}
