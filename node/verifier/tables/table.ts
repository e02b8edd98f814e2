/** Reads the proof of a table's row, a range or an outcome, or the receipt of a transition or an order. */

import { sameBytes } from '../../../protocol/bytes.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import type { ProvedEntry } from '../../../protocol/receipt/state/audit.ts';
import {
  auditTableProof,
  entryOf,
  orderText,
  type TaggedProof,
  tableTerms,
} from '../../../protocol/receipt/table/audit.ts';
import { type ProvedOfTable, releasedProof } from '../../../protocol/receipt/table/released.ts';
import { hasSignedRequest } from '../../../protocol/receipt/table/signed-outcome.ts';
import { holds } from '../../../protocol/receipt/verdict.ts';
import { isConversion } from '../../../protocol/table/encoding/change.ts';
import { outcomesRootOf } from '../../../protocol/table/encoding/orders.ts';
import { textOfBytes } from '../../../protocol/table/row.ts';
import { counted } from '../../base/text.ts';
import { VerifyError } from '../error.ts';
import {
  type CopyComparison,
  type Dependency,
  type Fact,
  type FileEvidence,
  notCompared,
  type ProvedOutcome,
  type ReportFinding,
  reportFinding,
} from '../evidence.ts';
import { otherBuildAdvice } from '../other-build.ts';
import {
  auditSettings,
  type BuiltProgram,
  type FileContent,
  type InputSource,
  type VerifyRequest,
} from '../request.ts';
import { stateParts } from '../state.ts';
import { sentence } from '../text.ts';
import { oneBatch } from './batch.ts';
import { messagesIn } from './json-file.ts';
import { type BatchRequests, refusedText } from './refusals.ts';
import {
  controlFacts,
  idText,
  messageOutcome,
  outcomeFacts,
  rangeOutcome,
  tableAccounts,
  tableFacts,
} from './table-facts.ts';

export type TableFields = {
  readonly kind: 'table-proof';
  readonly proved: (ProvedOfTable & { readonly height: number }) | null;
  /** For transactions: whether your copy of the batch has signed requests. */
  readonly signedRequests?: BatchRequests;
};

export async function tableEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<TableFields>> {
  const { findings, proved, state } = auditTableProof(bytes, request.trust, auditSettings(request));
  const signed = { title: '', findings, parts: stateParts(state) };
  if (proved === null) {
    const fields = { kind: 'table-proof', proved } as const;
    return { ...signed, fields, bounds: [], question: [], outcome: null };
  }
  const compared = await compareCopies(proved, request);
  return {
    ...signed,
    parts: signed.parts.map((part) => ({ ...part, accounts: tableAccounts(proved) })),
    fields: {
      kind: 'table-proof',
      proved: { ...releasedProof(proved), height: state!.proved!.height },
      signedRequests: compared.signedRequests,
    },
    findings: [...findings, ...compared.findings],
    bounds: [{ kind: 'state', terms: tableTerms(proved, state!.proof!.final.version!) }],
    question: [
      ...tableFacts(proved),
      ...controlFacts(entryOf(proved), request.trust),
      ...compared.rows,
    ],
    outcome: tableOutcome(proved, state!.proved!, compared.findings),
    notes: compared.notes,
  };
}

type TableCopies = Pick<TableFields, 'signedRequests'> & {
  readonly rows: readonly (Fact | Dependency)[];
  readonly findings: readonly ReportFinding[];
  readonly notes: readonly string[];
};

type ProgramHolder = {
  readonly program: Uint8Array | null;
  readonly isEdit?: boolean;
  readonly isConversion?: boolean;
  readonly isUnknown?: boolean;
};

export function holderOf(record: TransitionRecord): ProgramHolder {
  return { ...record, isConversion: isConversion(record) };
}

const isSame = (row: Fact | Dependency): boolean => 'status' in row && row.status === 'same';

/** A proof of rows names the program of its time. Earlier ones, and the owner, have written rows too. */
export async function compareRowCopies(
  holder: ProgramHolder,
  { name, copies }: Pick<VerifyRequest, 'name' | 'copies'>,
): Promise<TableCopies> {
  const { input, reexecute } = copies;
  if ((input ?? reexecute) !== undefined)
    throw new VerifyError(
      input === undefined ? 'reexecute' : 'input',
      `${name} is a row proof, so it has no batch to compare or rerun`,
    );
  const copy = await copies.program?.build(new Uint8Array(), (module) => module);
  const history = 'the owner or an earlier program of the table may also have written rows';
  const program = programRow(holder, [history], copy);
  const same = holds("your program was the table's program at this height", true);
  return {
    rows: [program],
    findings: isSame(program) ? [reportFinding('same-program', same)] : [],
    notes: [],
  };
}

async function compareCopies(
  proved: TaggedProof,
  { name, copies, host, trust }: VerifyRequest,
): Promise<TableCopies> {
  if ('head' in proved) return compareRowCopies(proved.head, { name, copies });
  const { input, reexecute } = copies;
  const copy = await copies.program?.build(new Uint8Array(), (module) => module);
  const program = programRow(holderOf(proved.record), [], copy);
  const findings: ReportFinding[] = [];
  if (isSame(program))
    findings.push(reportFinding('same-program', holds('your program ran', true)));
  const notes: string[] = [];
  const batch = input && (await readBatch(input, proved.record, notes, host.signal));
  // The proof of an outcome has its own message, so it does not depend on the rest of the batch.
  const needsBatch = proved.kind === 'transition' || batch !== undefined;
  const rows = [program, ...(needsBatch ? batchRows(proved.record, batch) : [])];
  const isSameBatch = 'the batch contains the same messages as your file, in the same order';
  if (rows.slice(1).some(isSame))
    findings.push(reportFinding('same-input', holds(isSameBatch, true)));
  if (reexecute !== undefined && !rows.some((row) => 'code' in row)) {
    const own = [copy, batch].flatMap((one) => one?.bytes ?? []);
    const outcome = await reexecute.transition(
      proved.table,
      proved.record,
      own,
      proved.order,
      trust,
    );
    findings.push(reportFinding('reexecution', outcome));
  }
  if (batch === undefined || outcomesRootOf(proved.order) === null)
    return { rows, findings, notes };
  const signedRequests = hasSignedRequest(textOfBytes(batch.bytes)) ? 'some' : 'none';
  return { rows, findings, notes, signedRequests };
}

export function compareBlob(
  cid: Uint8Array | null,
  copy: BuiltProgram | undefined,
  objection: { readonly code: string; readonly reason: string },
): CopyComparison {
  if (copy === undefined) return notCompared;
  if (
    cid !== null &&
    (sameBytes(cid, blobCid(copy.bytes)) || copy.earlierIds?.includes(idText(cid)))
  )
    return { status: 'same', copy: copy.name };
  if (cid === null || copy.rebuilt === undefined)
    return { status: 'different', copy: copy.name, ...objection };
  const { kept } = copy.rebuilt;
  const where = otherBuildAdvice(copy.bytes, kept && sameBytes(blobCid(kept), cid) ? kept : null);
  const reason = `${objection.reason}; ${where}`;
  return { status: 'different', copy: copy.name, code: 'AUDIT_OTHER_BUILD', reason, where };
}

function programText({ program, isEdit, isConversion, isUnknown }: ProgramHolder): string {
  if (isConversion) return 'none: the table was converted to format 2, which changes no row';
  if (isEdit) return 'none: the owner edited the rows directly';
  if (program !== null) return idText(program);
  return isUnknown ? 'not shown by this proof' : 'none';
}

function programRow(
  holder: ProgramHolder,
  details: readonly string[],
  copy: BuiltProgram | undefined,
): Fact | Dependency {
  const { program, isEdit } = holder;
  const description = programText(holder);
  if (copy === undefined && (isEdit || program === null))
    return { name: 'program', text: description };
  const reason = 'your program differs from the one in the proof';
  return {
    role: 'program',
    description,
    details,
    give: 'program',
    ...compareBlob(program, copy, { code: 'AUDIT_OTHER_PROGRAM', reason }),
  };
}

function batchRows(
  { batch }: TransitionRecord,
  copy: FileContent | undefined,
): readonly Dependency[] {
  if (batch === null && copy === undefined) return [];
  const description =
    batch === null ? 'none' : `${idText(batch.cid)}, ${counted(batch.bytes, 'byte')}`;
  const reason = 'your file differs from the batch of this transition';
  const comparison = compareBlob(batch?.cid ?? null, copy, { code: 'AUDIT_OTHER_INPUT', reason });
  return [{ role: 'batch', description, give: 'input', ...comparison }];
}

/** The reader's file in the form of a batch. */
async function readBatch(
  input: InputSource,
  { isEdit }: TransitionRecord,
  notes: string[],
  signal: AbortSignal,
): Promise<FileContent> {
  const [file, other] = await input.files(false);
  if (file === undefined || other !== undefined)
    throw new VerifyError('input', 'a transition has one batch, so the input must be one file');
  const note = (text: string): void => void notes.push(text);
  const { batchIn } = await import('./rows-file.ts');
  // A stream can be read only once, which is enough for JSON alone.
  const read = file.bytes === null ? messagesIn : batchIn;
  const messages = await read(file, isEdit ? 'value' : 'message', { key: input.key, note, signal });
  const batch = await oneBatch(messages ?? []);
  return { name: input.name, bytes: batch?.bytes ?? new Uint8Array() };
}

function tableOutcome(
  proved: TaggedProof,
  entry: ProvedEntry,
  findings: readonly ReportFinding[],
): ProvedOutcome {
  if (proved.kind === 'range') return rangeOutcome(proved, entry);
  const rerun = findings
    .filter(({ check }) => check === 'reexecution')
    .map(({ because }) => ({ name: 'run again', text: sentence(because) }));
  if (proved.kind === 'outcome') {
    const outcome = messageOutcome(proved);
    return { ...outcome, facts: [...outcome.facts!, ...rerun] };
  }
  const facts = [...outcomeFacts(proved, entry), ...rerun];
  if (proved.kind === 'row') {
    const what = proved.value === null ? 'absence of a row' : 'row';
    const title = `${what} in version ${proved.head.version}`;
    return { title, summary: 'This is what the table contained for the key at that time.', facts };
  }
  const hasFailed = proved.record.outcome.kind === 'failed';
  const isTransacted = proved.order?.entry === 'transact';
  const { record, order } = proved;
  const isOrder = order !== undefined && (order.count > 1 || isTransacted);
  const title = isOrder ? orderText(record, order) : `transition ${record.number}`;
  if (!hasFailed && record.refused > 0) {
    const summary = `The network ran this batch in version ${record.version + 1}, but ${refusedText(proved)}.`;
    return { title, summary, failure: refusedText(proved), facts };
  }
  const failure = hasFailed ? `the ${isOrder ? 'order' : 'transition'} failed` : undefined;
  if (isOrder) {
    const done = isTransacted
      ? 'ran these transactions, each with its own outcome'
      : 'applied this batch to the table atomically';
    const summary = hasFailed
      ? 'The order failed, so it did not change the table.'
      : `The network ${done}, in version ${record.version + 1}.`;
    return { title, summary, failure, facts };
  }
  const bulk = isConversion(record)
    ? 'converted the table to format 2 with the same rows'
    : 'applied this batch to the table atomically';
  const applied = isGroup(record) ? 'ran this group of transactions' : bulk;
  const summary = hasFailed
    ? 'The transition failed, so the table did not change.'
    : `The network ${applied}, which created version ${record.version + 1}.`;
  return { title, summary, failure, facts };
}
