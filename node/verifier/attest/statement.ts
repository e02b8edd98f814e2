/**
 * Decides whether a verifier's report may be attested, and derives the statement that validators sign.
 *
 * The *subject* is a receipt or a row proof, with the ABI types that a contract wants. The client and
 * every validator run this code on the same subject, so they all arrive at the same *statement*.
 *
 * 1. `attestable.ts` refuses a file that is neither a query's receipt nor a row proof, before it runs.
 * 2. The verifier checks the file under `attestPolicy`.
 * 3. This file applies the further rules. `ids.ts` computes the ids that a contract pins.
 *
 * `file.ts` repeats these steps for a saved attestation.
 */
import { code, mark } from '../../../protocol/assert.ts';
import { type AbiValue, abiType, encodeAbiRow } from '../../../protocol/attest/abi.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import type { AttestSubject, ResultStatement } from '../../../protocol/attest/formats.ts';
import { paramsHash } from '../../../protocol/attest/messages.ts';
import { type RowTerms, spellingFields } from '../../../protocol/attest/row-terms.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { assumedAdversary, isAsStrong } from '../../../protocol/job/job.ts';
import { parseJson } from '../../../protocol/json.ts';
import { type Header, headerHash } from '../../../protocol/ledger/header.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import type { Audit } from '../../../protocol/receipt/job/audit.ts';
import { type Signers, signerWarnings } from '../../../protocol/receipt/signers.ts';
import type { Policy } from '../../../protocol/receipt/trust/trust.ts';
import { votesNeeded } from '../../../protocol/sampling/plan.ts';
import { oneLine } from '../../base/text.ts';
import { choiceCautions } from '../../engines/sql/choice-cautions.ts';
import { hasItems } from '../../engines/sql/stages/check.ts';
import type { VerifyReport } from '../any-report.ts';
import type { JobReport } from '../jobs/chain.ts';
import { isProved } from '../report.ts';
import {
  abiCell,
  abiValues,
  type CellTable,
  documentId,
  type PinnedIds,
  type PinnedQuery,
  queryIds,
  resultCells,
} from './ids.ts';

/** The policy under which a subject is verified. The rules in this file then require more. */
export const attestPolicy: Policy = { tiers: ['exact'], loss: '1', adversary: '1/20' };

const sharedIdsWarning =
  'Release 0.4 signed this row under ids that other spellings of its key share, so a contract can confuse it with another row.';

type ProvedCells = CellTable & {
  readonly ids: PinnedIds;
  readonly timeMs: number;
  readonly source: Uint8Array;
  /** The final headers that the file relies on. */
  readonly finals: readonly Header[];
  readonly row?: RowTerms | undefined;
  /** The question that release 0.4 signed, if that was another one. */
  readonly formerQuestion?: Uint8Array | undefined;
};

export type DerivedStatement<Tree> = Pick<ProvedCells, 'columns' | 'finals' | 'row'> & {
  readonly warnings: readonly string[];
  readonly statement: ResultStatement;
  readonly rows: readonly (readonly AbiValue[])[];
  readonly tree: Tree;
};

export function notAttestable(): AttestError {
  return new AttestError(
    code('O20', 'ATTEST_KIND'),
    'the file proves neither the result of one whole query nor an existing row of a table',
  );
}

/**
 * @param saved - The statement in an attestation file, which may have the ids of release 0.4.
 * @throws AttestError
 */
export function deriveStatement<Tree extends { readonly root: Uint8Array }>(
  report: VerifyReport,
  subject: AttestSubject,
  treeOf: (leaves: readonly Uint8Array[]) => Tree,
  saved?: ResultStatement,
): DerivedStatement<Tree> {
  if (!isProved(report)) throw new AttestError(report.code!, report.reason!);
  const proved =
    report.kind === 'receipt' || report.kind === 'staged'
      ? provedQuery(report, subject)
      : provedRow(report, subject);
  const { columns, timeMs, source, finals, row, formerQuestion } = proved;
  const isFormer = saved && formerQuestion && sameBytes(saved.question, formerQuestion);
  const ids = isFormer ? { ...proved.ids, question: formerQuestion } : proved.ids;
  const rows = abiValues(proved, subject.abi);
  const types = subject.abi.map(abiType);
  mark('O14');
  const tree = treeOf(rows.map((cells) => encodeAbiRow(types, cells)));
  const time = Math.floor(timeMs / 1_000);
  return {
    statement: { ...ids, rows: tree.root, count: rows.length, time, source },
    columns,
    rows,
    tree,
    finals,
    row,
    warnings: isFormer ? [sharedIdsWarning] : [],
  };
}

function provedQuery(report: JobReport, subject: AttestSubject): ProvedCells {
  const { sql, staged, audit, proved } = report;
  // A file is also verified if it proves a failure, one stage, or statements that are not its query.
  if (typeof sql?.query !== 'string' || !proved?.rows) throw notAttestable();
  if (subject.fields.length > 0)
    throw new AttestError('ATTEST_TERMS', 'fields apply to the row of a table, not to a query');
  const jobs = staged?.stages.flatMap((stage) => stage.jobs) ?? [audit];
  for (const job of jobs) checkAgreement(job, subject);
  checkCautions(
    report,
    jobs.map(({ signers }) => signers!),
    choiceCautions(sql),
  );
  return {
    ...resultCells(proved.rows),
    ids: queryIds(
      { ...sql, tables: provedTables(report, subject), order: staged?.rowOrder ?? 'job' },
      subject,
    ),
    timeMs: Math.min(...jobs.map(({ question }) => question!.timeMs)),
    source: audit.jobId!,
    finals: jobs.map(({ receipt }) => receipt!.final),
  };
}

function provedTables(
  { sql, staged, audit }: JobReport,
  { items }: AttestSubject,
): PinnedQuery['tables'] {
  if (staged === undefined) {
    const { input } = audit.job!;
    if (!('root' in input)) throw notAttestable();
    return [{ ...sql!.input, items: input.items, root: input.root }];
  }
  return staged.tables.map((table, at) => {
    const cids = items[at] ?? [];
    const scans = staged.scans.get(table.name);
    if (scans === undefined ? cids.length > 0 : !hasItems(scans, cids))
      throw new AttestError(
        code('O23', 'ATTEST_ITEMS'),
        oneLine(`the query read other items of ${table.name} than those listed`),
      );
    return { ...table, items: cids.length, root: listRoot(cids) };
  });
}

/** A submitter could repeat a sampled job until the draw suits it, so no probability is small enough. */
function checkAgreement({ assurance }: Audit, { adversary }: AttestSubject): void {
  const { seats, validators } = assurance!;
  const needed = votesNeeded(seats, assumedAdversary(adversary));
  const agreed = Math.min(...validators);
  if (agreed < needed)
    throw new AttestError(
      code('O21', 'ATTEST_SAMPLED'),
      `only ${agreed} of ${seats} validators agreed on a part of the query, and the adversary share ${adversary} needs ${needed}`,
    );
}

/**
 * Warnings about the signers do not count, because a validator looks for their blocks in its own chain.
 * @param recorded - The cautions about choices that the ids contain.
 */
function checkCautions(
  { warnings }: VerifyReport,
  signers: readonly Signers[],
  recorded: readonly string[],
): void {
  mark('O22');
  const allowed = [...signerWarnings(signers), ...recorded];
  const others = warnings.filter((warning) => !allowed.includes(warning));
  if (others.length > 0)
    throw new AttestError('ATTEST_CAUTION', `the file has a caution. ${others.join(' ')}`);
}

function provedRow(report: VerifyReport, { abi, fields, adversary }: AttestSubject): ProvedCells {
  if (
    report.kind !== 'table-proof' ||
    report.proved?.kind !== 'row' ||
    report.proved.value === null
  )
    throw notAttestable();
  const { table, head, key, value } = report.proved;
  if (!isAsStrong(head.adversary, adversary))
    throw new AttestError(
      code('O21', 'ATTEST_SAMPLED'),
      `the table tolerates the adversary share ${head.adversary}, not ${adversary}`,
    );
  checkCautions(report, [report.signers!], []);
  const parsed = parseJson(value);
  const named = new Map(typeof parsed === 'object' ? Object.entries(parsed ?? {}) : []);
  if (named.size > 0 && (fields.length === 0 || fields.some((field) => !named.has(field))))
    throw new AttestError(
      code('O16', 'ATTEST_TERMS'),
      oneLine(`name the fields to attest; the row has ${[...named.keys()].join(', ')}`),
    );
  const values = fields.length === 0 ? [parsed] : fields.map((field) => named.get(field));
  const document = {
    schema: 'anwansi/row/1',
    program: head.program && hex(head.program),
    // A table that is deleted and created again has the same address.
    created: head.createdHeight,
    lossExponent: head.lossExponent,
    fields,
    abi,
    adversary,
  };
  const spelling = spellingFields(key, abi[0]!);
  const question = documentId({ ...document, ...spelling });
  const { final } = report.history!;
  return {
    columns: ['key', ...(fields.length === 0 ? ['value'] : fields)],
    rows: [[key, ...values.map((one) => abiCell(one))]],
    ids: { question, params: paramsHash({}), data: table },
    timeMs: final.timeMs,
    source: headerHash(final),
    finals: [final],
    row: { table, control: head.control },
    formerQuestion: Object.keys(spelling).length > 0 ? documentId(document) : undefined,
  };
}
