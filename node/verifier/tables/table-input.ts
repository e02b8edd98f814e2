/** Reads the side file RECEIPT.table, which proves the versions of the tables that a job read. */

import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import {
  auditTableProof,
  entryOf,
  headOfEntry,
  type TableAuditOf,
  type TaggedProof,
  tableTerms,
} from '../../../protocol/receipt/table/audit.ts';
import { isTableProof } from '../../../protocol/receipt/table/proof.ts';
import { type CheckOutcome, cannotTell, fails, holds } from '../../../protocol/receipt/verdict.ts';
import { oneLine } from '../../base/text.ts';
import { tablesLike } from '../../engines/sql/match-files.ts';
import type { InputFile } from '../../program/input.ts';
import {
  type ErrorBound,
  type ReportFinding,
  reportFinding,
  type SignedPiece,
} from '../evidence.ts';
import type { VerifyRequest } from '../request.ts';
import { stateParts } from '../state.ts';
import { TableError } from './error.ts';
import {
  type InputVersion,
  linesOfRows,
  readSavedVersions,
  type SavedVersion,
  savedLayout,
  versionOfLines,
  versionText,
} from './input.ts';
import { exportedRows } from './json-file.ts';
import type { RebuiltVersion } from './pages.ts';
import { idText } from './table-facts.ts';

/** The check of the side file and of the exports. */
export const sideFileCheck = 'table-input';

/** A proved version of a table. Its pages are read when they are needed. */
export type NetworkTable = SavedVersion &
  InputVersion & {
    readonly label: string;
    /** The reader's file with its rows. */
    readonly exported?: InputFile | undefined;
  };

export type SideFileEvidence = {
  readonly findings: readonly ReportFinding[];
  /** Empty unless every version is proved. The parts and bounds are in the same order. */
  readonly tables: readonly NetworkTable[];
  readonly parts: readonly SignedPiece[];
  readonly bounds: readonly ErrorBound[];
  readonly cautions: readonly string[];
};

export const noSideFile: SideFileEvidence = {
  findings: [],
  tables: [],
  parts: [],
  bounds: [],
  cautions: [],
};

function refused(outcome: CheckOutcome<unknown>): SideFileEvidence {
  return { ...noSideFile, findings: [reportFinding(sideFileCheck, outcome)] };
}

/** @throws TableError TABLE_INPUT_FOREIGN, or TABLE_BATCH for an export that cannot be read */
export async function sideFileEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<SideFileEvidence> {
  const saved = readSavedVersions(bytes);
  if (saved === null)
    return refused(fails('TABLE_PROOF_MALFORMED', 'the .table file is truncated or damaged'));
  const versions: SavedVersion[] = [];
  const owners: string[] = [];
  const parts: SignedPiece[] = [];
  const bounds: ErrorBound[] = [];
  for (const { proof, list } of saved) {
    const { proved, code, findings, state } = auditVersion(proof, request);
    if (proved === null) {
      const { status, because } = findings.find((finding) => finding.code === code)!;
      return refused({
        status,
        code,
        because: `the version of the table is not proved: ${because}`,
        value: null,
      });
    }
    const { name, owner, version, root } = entryOf(proved);
    const layout = savedLayout(root, list);
    if (layout === null)
      return refused(
        fails('TABLE_PROOF_MALFORMED', "the list of pages does not match the table's root hash"),
      );
    versions.push({ table: proved.table, name, version, root, ...layout });
    owners.push(hex(owner));
    const table = `the table ${oneLine(JSON.stringify(name))}`;
    // A query names its tables without their owners, and ignores case.
    parts.push({
      ...stateParts(state)[0]!,
      name: `${table} in the .table file`,
      id: `table ${name.toLowerCase()}`,
    });
    const terms = tableTerms(proved, state!.proof!.final.version!, table);
    bounds.push({ kind: 'state', terms });
  }
  const cautions: string[] = [];
  const exported = await readExports(versions, request, (text) => cautions.push(text));
  if (exported.value === null) return refused(exported);
  const tables = versions.map((version, at) => ({
    ...version,
    label: `${versionText(version)} (${hex(version.table)}, owner ${owners[at]}, root ${idText(version.root)})`,
    exported: exported.value!.get(version)?.file,
    page: exported.value!.get(version)?.page ?? fetchedPages(version, request),
  }));
  for (const version of versions.filter((one) => !exported.value!.get(one)?.isConfirmed))
    cautions.push(
      `The submitter chose ${versionText(version)}, and no export of that name confirms it. Check its owner and version.`,
    );
  return { findings: [], tables, parts, bounds, cautions };
}

/** Audits a table proof, or a bare state proof of a head. The latter proves no row. */
function auditVersion(
  proof: Uint8Array,
  { trust, host }: VerifyRequest,
): Pick<TableAuditOf<TaggedProof>, 'proved' | 'code' | 'findings' | 'state'> {
  if (isTableProof(proof)) return auditTableProof(proof, trust, host);
  const state = auditStateProof(proof, trust, host);
  if (state.proved === null) return { ...state, proved: null, state };
  const found = headOfEntry(state.proved);
  if (found !== null && !found.head.isDeleted)
    return { ...state, proved: { kind: 'row', ...found, key: '', value: null }, state };
  const { value: _, ...finding } = fails('AUDIT_TABLE', 'the state proof is not for a table');
  return { proved: null, code: finding.code, findings: [{ check: 'table', ...finding }], state };
}

/** `isConfirmed`: the reader's file has the name of the table, or there is no other table. */
type MatchedExport = Pick<InputVersion, 'page'> & {
  readonly file: InputFile;
  readonly isConfirmed: boolean;
};

async function readExports(
  versions: readonly SavedVersion[],
  { copies, host }: VerifyRequest,
  warn: (text: string) => void,
): Promise<CheckOutcome<ReadonlyMap<SavedVersion, MatchedExport>>> {
  const pages = new Map<SavedVersion, MatchedExport>();
  for (const file of copies.rows ?? []) {
    const rows = exportedRows(file, { note: () => {}, signal: host.signal }, (text) =>
      warn(oneLine(`Parts of ${file.path} are not verified: ${text}.`)),
    );
    const lines = await linesOfRows(rows).catch((error: unknown) => {
      if (!(error instanceof TableError)) throw error;
      if (error.code === 'TABLE_KEY_TWICE') return error.message;
      if (error.code !== 'TABLE_FILE') throw error;
      throw new TableError('TABLE_BATCH', `these are not exported rows: ${error.message}`);
    });
    if (typeof lines === 'string') return cannotTell('AUDIT_OTHER_INPUT', `${file.path}: ${lines}`);
    const made = await matchingVersions(versions, lines);
    const same = [...made.keys()];
    const wanted = versions.map(versionText).join(' or ');
    if (same.length === 0)
      return cannotTell('AUDIT_OTHER_INPUT', `${file.path} does not have the rows of ${wanted}`);
    const alike = tablesLike(file.path, versions);
    if (alike.length > 0 && !alike.some((one) => same.includes(one)))
      return cannotTell(
        'AUDIT_OTHER_TABLE',
        `${file.path} has the rows of ${versionText(same[0]!)}, not of ${versionText(alike[0]!)}`,
      );
    for (const version of same.filter((one) => !pages.get(one)?.isConfirmed)) {
      const isConfirmed = versions.length === 1 || (alike.length === 1 && alike[0] === version);
      pages.set(version, { page: made.get(version)!.page, file, isConfirmed });
    }
  }
  return holds('each export has the rows of a proved version', pages);
}

/** The versions that have exactly these lines. The pages are rebuilt once for each format and separator. */
async function matchingVersions(
  versions: readonly SavedVersion[],
  lines: readonly string[],
): Promise<ReadonlyMap<SavedVersion, RebuiltVersion>> {
  const rebuilt = new Map<string, RebuiltVersion>();
  const matching = new Map<SavedVersion, RebuiltVersion>();
  for (const version of versions) {
    const { layout, root } = version;
    const name = JSON.stringify([layout.format, layout.separator]);
    const made = rebuilt.get(name) ?? (await versionOfLines(lines, layout));
    rebuilt.set(name, made);
    if (sameBytes(root, made.root)) matching.set(version, made);
  }
  return matching;
}

function fetchedPages(version: SavedVersion, { host }: VerifyRequest): InputVersion['page'] {
  const needed = `the rows of ${versionText(version)} are needed`;
  return async (index) => {
    if (version.pages[index]!.rows === 0) return new Uint8Array();
    if (host.fetchPage === undefined) throw new TableError('TABLE_ROWS_NEEDED', needed);
    return host.fetchPage(version, index).catch((cause: Error) => {
      host.signal.throwIfAborted();
      throw new TableError('TABLE_ROWS_NEEDED', `${needed}, and ${cause.message}`, {}, { cause });
    });
  };
}
