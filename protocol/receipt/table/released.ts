/** Gives users the results of table audits as all releases have: without the tags of decoded values. */
import type { EndedOrder } from '../../ledger/tables/order-store.ts';
import type { TableHead } from '../../ledger/tables/store.ts';
import type { InFormat } from '../../table/encoding/rounds.ts';
import type { StateAuditOptions } from '../state/audit.ts';
import type { Trust } from '../trust/trust.ts';
import type { ProvedAbout, TableAuditOf } from './audit.ts';
import * as tables from './audit.ts';
import type { RowsAuditOf, RowsOfVersion } from './rows-proof.ts';
import * as rows from './rows-proof.ts';

/** Only a table of format 2 has the optional fields. `createdMs` is the time of its creation or conversion. */
type ProvedHead = Omit<InFormat<TableHead, 1>, 'format'> & {
  readonly separator?: string | null;
  readonly patch?: Uint8Array | null;
  readonly createdMs?: number;
};

/** An order's place in its group, the group's log, and what the order cost. */
export type ProvedOrder = Omit<EndedOrder, 'kind' | 'record' | 'size' | 'entry'> & {
  /** Only for a large order. */
  readonly fuelMax?: bigint;
  /** Only for an order of transactions: the root of its outcomes, or null if it has failed. */
  readonly outcomes?: Uint8Array | null;
};

/** What a file proves about a table. It says nothing about later blocks. */
export type ProvedOfTable = ProvedAbout<ProvedHead, ProvedOrder>;
/** What a proof of rows shows. A value is JSON, or null if the version has no such row. */
export type ProvedRows = RowsOfVersion<ProvedHead>;
/** The result of {@link auditTableProof}. */
export type TableAudit = TableAuditOf<ProvedOfTable>;
/** The result of {@link auditRowsProof}. */
export type RowsAudit = RowsAuditOf<ProvedRows>;

function releasedHead({ format: _, control, ...head }: TableHead): ProvedHead {
  return { ...head, ...(control && { control }) };
}

export function releasedProof(proved: tables.TaggedProof): ProvedOfTable {
  if ('head' in proved) return { ...proved, head: releasedHead(proved.head) };
  if (proved.order === undefined) return proved;
  const { size: _, entry: __, ...order } = proved.order;
  return { ...proved, order };
}

export function releasedRows(proved: rows.TaggedRows): ProvedRows {
  const { entry } = proved;
  return 'outcome' in entry ? proved : { ...proved, entry: releasedHead(entry) };
}

/**
 * Audits the bytes of a table proof.
 * Returns an audit for any input, even a malformed one. @see spec/protocol/table.md Z50 to Z53
 */
export function auditTableProof(
  bytes: Uint8Array,
  trust: Trust | null,
  options: StateAuditOptions = {},
): TableAudit {
  const audit = tables.auditTableProof(bytes, trust, options);
  return { ...audit, proved: audit.proved && releasedProof(audit.proved) };
}

/** Audits a proof of rows offline. Returns an audit for any input. @see spec/protocol/table.md Z90 to Z92 */
export function auditRowsProof(
  bytes: Uint8Array,
  trust: Trust | null,
  options: StateAuditOptions = {},
): RowsAudit {
  const audit = rows.auditRowsProof(bytes, trust, options);
  return { ...audit, proved: audit.proved && releasedRows(audit.proved) };
}
