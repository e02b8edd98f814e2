/**
 * The proof of several rows of any version of a table, and of the time in which that version was current.
 *
 * It is version 3 of the table proof, or 5 for table format 2. A head proves only the latest version, but a transition's record
 * proves the versions before and after it for as long as somebody keeps its receipt.
 */

import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { type Codec, codec, tryDecode } from '../../codec/codec.ts';
import { sizedText } from '../../codec/common.ts';
import { bytesUpTo, list, nullable, type ShapeOf, struct, text, uint } from '../../codec/schema.ts';
import type { TableHead, TransitionRecord } from '../../ledger/tables/store.ts';
import { pageLimits } from '../../table/encoding/page.ts';
import { countShape, pageCountMax } from '../../table/encoding/rounds.ts';
import { rowKeyBytesMax } from '../../table/row.ts';
import { frontVersion } from '../magic.ts';
import {
  auditStateProof,
  type ProvedEntry,
  type StateAudit,
  type StateAuditOptions,
} from '../state/audit.ts';
import { stateProofBytesMax } from '../state/proof.ts';
import { checkTerms, type StateTerms } from '../state/terms.ts';
import type { Trust } from '../trust/trust.ts';
import { type CheckOutcome, fails, holds, reporter, verdictOf } from '../verdict.ts';
import { headOfEntry, recordOfEntry, type TableAuditOf, type TableFinding } from './audit.ts';
import { checkPagedRows, pageProofShape } from './legacy/pages.ts';
import { tableProofCodec, tableProofMagic } from './proof.ts';
import { checkTrieRows, rowWitnessBytesMax } from './trie-rows.ts';

export const rowsProofVersion = 3;
const trieRowsVersion = 5;
export const provedKeyCountMax = 64;

const versionFields = {
  /** A state proof of a head or a record that names the root of `tableVersion`. */
  state: bytesUpTo(stateProofBytesMax),
  /** Another one, which shows that the table was still at that version. */
  later: nullable(bytesUpTo(stateProofBytesMax)),
  tableVersion: countShape,
};
const keysShape = list(sizedText(rowKeyBytesMax, 1), provedKeyCountMax, 1);

const rowsProofShape = struct({
  magic: text(tableProofMagic.length),
  version: uint(rowsProofVersion, rowsProofVersion),
  ...versionFields,
  pageCount: uint(pageCountMax, 1),
  keys: keysShape,
  pages: list(pageProofShape, provedKeyCountMax, 1),
});
export type RowsProof = ShapeOf<typeof rowsProofShape>;
export const rowsProofCodec: Codec<RowsProof> = /* @__PURE__ */ codec(
  'rows proof',
  2 * stateProofBytesMax + 2 * provedKeyCountMax * pageLimits.bytes,
  rowsProofShape,
);

const rowsWitnessBytesMax = 32 * rowWitnessBytesMax;
const trieRowsShape = struct({
  magic: text(tableProofMagic.length),
  version: uint(trieRowsVersion, trieRowsVersion),
  ...versionFields,
  keys: keysShape,
  witness: bytesUpTo(rowsWitnessBytesMax),
});
export type TrieRowsProof = ShapeOf<typeof trieRowsShape>;
const trieRowsCodec: Codec<TrieRowsProof> = /* @__PURE__ */ codec(
  'rows proof',
  2 * stateProofBytesMax + rowsWitnessBytesMax + 65_536,
  trieRowsShape,
);

export function issueTrieRowsProof(fields: Omit<TrieRowsProof, 'magic' | 'version'>): Uint8Array {
  return trieRowsCodec.encode({ ...fields, magic: tableProofMagic, version: trieRowsVersion });
}

type DecodedRowsProof =
  | (RowsProof & { readonly format: 1 })
  | (TrieRowsProof & { readonly format: 2 });

/** A proof of rows in either table format; null if it is damaged. */
export function decodeRowsProof(bytes: Uint8Array): DecodedRowsProof | null {
  if (frontVersion(bytes, tableProofMagic) === trieRowsVersion) {
    const file = tryDecode(trieRowsCodec, bytes);
    return file && { ...file, format: 2 };
  }
  const file = tryDecode(rowsProofCodec, bytes);
  return file && { ...file, format: 1 };
}

/** Whether a file starts like a proof of rows. */
export function isRowsProof(bytes: Uint8Array): boolean {
  const version = frontVersion(bytes, tableProofMagic);
  return version === rowsProofVersion || version === trieRowsVersion;
}

/** How many rows a verified proof of either format contains besides those that it proves. */
export function otherRowCount(proof: Uint8Array, provedCount: number): number {
  if (isRowsProof(proof)) {
    const file = decodeRowsProof(proof)!;
    if (file.format === 2) return 0;
    return file.pages.reduce((sum, { page }) => sum + page.rows, -provedCount);
  }
  const { about } = tableProofCodec.decode(proof);
  return about.kind === 'row' ? about.page.rows - provedCount : 0;
}

/** What a head or a record shows about one version. A time is null if it does not show it. */
type ShownVersion<Head> = {
  readonly table: Uint8Array;
  /** The head or the record, for the table's name, owners and error bound. */
  readonly entry: Head | TransitionRecord;
  readonly version: number;
  readonly root: Uint8Array;
  /** The version contains no transition that began after this chain time. */
  readonly fromMs: number | null;
  /** It contains every transition that had ended before this one. */
  readonly untilMs: number | null;
};

/** What a proof of rows shows. A value is JSON, or null if the version has no such row. */
export type RowsOfVersion<Head> = ShownVersion<Head> & {
  readonly rows: readonly { readonly key: string; readonly value: string | null }[];
};
export type TaggedRows = RowsOfVersion<TableHead>;

export type RowsAuditOf<Proved> = Omit<TableAuditOf<Proved>, 'state'> & {
  /** The audits of the one or two state proofs in the file. */
  readonly states: readonly StateAudit[];
};

/** Audits a proof of rows offline. Returns an audit for any input. @see spec/protocol/table.md Z90 to Z92 */
export function auditRowsProof(
  bytes: Uint8Array,
  trust: Trust | null,
  options: StateAuditOptions = {},
): RowsAuditOf<TaggedRows> {
  mark('Z90');
  const findings: TableFinding[] = [];
  const report = reporter(findings);
  const decoded = decodeRowsProof(bytes);
  const file = report(
    'file',
    decoded
      ? holds(`the file is a well-formed proof of rows (${bytes.length} bytes)`, decoded)
      : fails('TABLE_PROOF_MALFORMED', 'the file is truncated or damaged'),
  );
  // The later proof only dates the version, so it is not a link between the rows and a signature.
  const { trace, ...untraced } = options;
  const states = [file?.state, file?.later].flatMap((state, at) =>
    state ? auditStateProof(state, trust, at === 0 ? options : untraced) : [],
  );
  findings.push(...((states.find(({ proved }) => proved === null) ?? states[0])?.findings ?? []));
  const entries = states.flatMap(({ proved }) => proved ?? []);
  const isSigned = file !== null && entries.length === states.length;
  const shown = isSigned ? report('table', checkVersion(file.tableVersion, entries)) : null;
  const checkRows = (proof: DecodedRowsProof, root: Uint8Array) =>
    proof.format === 2
      ? checkTrieRows(root, proof.witness, proof.keys, trace)
      : checkPagedRows(root, proof, trace);
  const rows = shown && report('row', checkRows(file!, shown.root));
  if (rows) report('policy', checkTerms(rowsTerms(shown, states[0]!), trust!.policy));
  const { verdict, code } = verdictOf(findings);
  return {
    findings,
    verdict,
    code,
    states,
    proved: verdict === 'verified' ? { ...shown!, rows: rows! } : null,
  };
}

export function rowsTerms({ entry }: Pick<TaggedRows, 'entry'>, { proof }: StateAudit): StateTerms {
  const { lossExponent, adversary } = entry;
  const subject = 'any version since the table was last created';
  return { lossExponent, adversary, rules: proof!.final.version!, subject };
}

/** An entry of the state, with the time of its block. */
export type DatedEntry = Pick<ProvedEntry, 'key' | 'value' | 'timeMs'> & {
  readonly network: Uint8Array;
};

function shownVersion(proved: DatedEntry, version: number): ShownVersion<TableHead> | null {
  const { timeMs } = proved;
  const { table, head } = headOfEntry(proved) ?? {};
  if (table && head?.version === version && !head.isDeleted)
    return { table, entry: head, version, root: head.root, fromMs: timeMs, untilMs: timeMs };
  const found = recordOfEntry(proved);
  if (found === null) return null;
  const { record } = found;
  const common = { table: found.table, entry: record, version };
  // Such a record has the version after the deletion, but a time before it.
  if (record.outcome.kind === 'failed' && record.outcome.failure.code === 'TABLE_DELETED')
    return null;
  if (record.version === version)
    return { ...common, root: record.root, fromMs: null, untilMs: record.timeMs };
  if (record.version + 1 !== version || record.outcome.kind !== 'done') return null;
  return { ...common, root: record.outcome.root, fromMs: record.timeMs, untilMs: null };
}

export function checkVersion(
  version: number,
  entries: readonly DatedEntry[],
): CheckOutcome<ShownVersion<TableHead>> {
  mark('Z91');
  const [first, later = first] = entries.map((entry) => shownVersion(entry, version));
  if (!first || !later || !sameBytes(first.table, later.table))
    return fails(
      'AUDIT_TABLE',
      `a state proof in the file is not for version ${version} of the table`,
    );
  return holds(`the root of version ${version} is proved`, { ...first, untilMs: later.untilMs });
}
