/** Reads the side file RECEIPT.table, which proves the versions of the tables that a job read. */

import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { assumedAdversary } from '../../../protocol/job/job.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { compare, ratio, zero } from '../../../protocol/ratio.ts';
import type { Assurance } from '../../../protocol/receipt/job/assurance.ts';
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
import { votesNeeded } from '../../../protocol/sampling/plan.ts';
import { oneLine } from '../../base/text.ts';
import { tablesLike } from '../../engines/sql/match-files.ts';
import { isSameTable } from '../../engines/sql/table.ts';
import type { InputFile } from '../../program/input.ts';
import { carriedOutline } from '../../program/outline-section.ts';
import {
  type ErrorBound,
  type ReportFinding,
  reportFinding,
  type SignedPiece,
} from '../evidence.ts';
import type { VerifyRequest } from '../request.ts';
import { stateParts } from '../state.ts';
import { collectionFile } from './collection-input.ts';
import { collectionsNamed, collectionsOf, type SqlCollection } from './collections.ts';
import { TableError } from './error.ts';
import {
  type InputVersion,
  linesOfRows,
  readSavedVersions,
  type SavedCollections,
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
    /** The collections that the query reads, by their names in the query. */
    readonly collections: ReadonlyMap<string, { readonly file: InputFile; readonly label: string }>;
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
  const described: { readonly label: string; readonly read: ReadCollections }[] = [];
  const parts: SignedPiece[] = [];
  const bounds: ErrorBound[] = [];
  const cautions: string[] = [];
  for (const { proof, list, ...rest } of saved) {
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
    const { name, owner, version, root, program } = entryOf(proved);
    const layout = savedLayout(root, list);
    if (layout === null)
      return refused(
        fails('TABLE_PROOF_MALFORMED', "the list of pages does not match the table's root hash"),
      );
    const read = rest.names
      ? readCollections(rest as SavedCollections, name, program, cautions)
      : [];
    if (read === null)
      return refused(
        fails('TABLE_PROOF_MALFORMED', "the collections are not those of the table's program"),
      );
    versions.push({ table: proved.table, name, version, root, ...layout });
    const label = `${versionText(versions.at(-1)!)} (${hex(proved.table)}, owner ${hex(owner)}, root ${idText(root)})`;
    described.push({ label, read });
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
  const exported = await readExports(versions, request, (text) => cautions.push(text));
  if (exported.value === null) return refused(exported);
  const tables = versions.map((version, at) => {
    const { file, page = fetchedPages(version, request) } = exported.value!.get(version) ?? {};
    const { label, read } = described[at]!;
    const table = { ...version, label, exported: file, page };
    const copies = read.map(({ name, collection, isProved }) => {
      const file = collectionFile(table, collection, isProved);
      return [name, { file, label: `the collection ${collection.name} in ${label}` }] as const;
    });
    return { ...table, collections: new Map(copies) };
  });
  for (const version of versions.filter((one) => !exported.value!.get(one)?.isConfirmed))
    cautions.push(
      `The submitter chose ${versionText(version)}, and no export of that name confirms it. Check its owner and version.`,
    );
  return { findings: [], tables, parts, bounds, cautions };
}

/** `name` is the one in the query. `isProved` says whether the program carries its outline. */
type ReadCollections = readonly { name: string; collection: SqlCollection; isProved: boolean }[];

/** Null unless the program is the installed one, and each name means one of its collections. */
function readCollections(
  { program, described, names }: SavedCollections,
  table: string,
  installed: Uint8Array | null,
  cautions: string[],
): ReadCollections | null {
  if (installed === null || !sameBytes(blobCid(program), installed)) return null;
  const carried = carriedOutline(program);
  const claimed = unlessThrown(SyntaxError, () => JSON.parse(new TextDecoder().decode(described)));
  // Claimed shapes could hide fields and invent defaults.
  const all = collectionsOf(carried ?? { ...claimed, shapes: undefined });
  const found = names.map((name) => collectionsNamed(name, table, all));
  if (found.some(({ length }) => length !== 1)) return null;
  if (carried === null) cautions.push(unprovedCaution(table, found.flat()));
  return names.map((name, at) => ({
    name,
    collection: found[at]![0]!,
    isProved: carried !== null,
  }));
}

/** The table whose collection a query reads under a name. A table of that name comes first. */
export function tableOfCollection(
  name: string,
  tables: readonly NetworkTable[],
): NetworkTable | undefined {
  if (tables.some((one) => isSameTable(one.name, name))) return undefined;
  return tables.find(({ collections }) => collections.has(name));
}

function unprovedCaution(table: string, read: readonly SqlCollection[]): string {
  const ids = read.map((one) => `${one.name} (${one.ids.map(({ type }) => type).join(', ')})`);
  return `The program of the table ${oneLine(JSON.stringify(table))} carries no outline, so the submitter stated its migrations and the types of these ids: ${ids.join(', ')}. Compare them with its definition.`;
}

/** The cautions about a side file. They include each table that is better protected than the job that read it. */
export function tableCautions(side: SideFileEvidence, job: Assurance | null): readonly string[] {
  const weaker = side.bounds.flatMap((bound, at) => {
    if (job === null || bound.kind !== 'state') return [];
    const { adversary, lossExponent } = bound.terms;
    const isAsStrong =
      job.tier !== 'none' &&
      job.adversarial + 1 >= votesNeeded(job.seats, assumedAdversary(adversary)) &&
      compare(job.bound ?? zero, ratio(1n, 10n ** BigInt(lossExponent))) <= 0;
    return isAsStrong
      ? []
      : `The job is less protected than ${versionText(side.tables[at]!)}, which has the adversary ${adversary} and the loss 1e-${lossExponent}. Ask the submitter to run it again with those options.`;
  });
  return [...side.cautions, ...weaker];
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
