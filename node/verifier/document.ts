/** The JSON form of a report, which `--json` prints. Its fields are public, so they are only ever added. */

import { unreachable } from '../../protocol/assert.ts';
import { byteText, hex } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { parseJson } from '../../protocol/json.ts';
import { formatStateKey } from '../../protocol/ledger/state-entry.ts';
import { isGroup } from '../../protocol/ledger/tables/order-store.ts';
import { assuranceSentence } from '../../protocol/receipt/job/assurance.ts';
import type { Question } from '../../protocol/receipt/job/question.ts';
import type { Signers } from '../../protocol/receipt/signers.ts';
import type { ProvedEntry } from '../../protocol/receipt/state/audit.ts';
import { isConversion } from '../../protocol/table/encoding/change.ts';
import type { SqlQuestion } from '../engines/sql/question.ts';
import { commandDocument } from '../engines/wasi/rows.ts';
import type { ProvedAnswer } from './answer.ts';
import { explanationDocument } from './explain/explain.ts';
import type { JobReport } from './jobs/chain.ts';
import { entryDocument } from './state-entry.ts';
import { type CallWords, callWords } from './tables/call-words.ts';
import { statementDocument } from './tables/row-statement.ts';
import { scheduleOrigin } from './tables/schedule-origin.ts';
import type { TableFields } from './tables/table.ts';
import { idText } from './tables/table-facts.ts';
import { tableRowsDocument } from './tables/table-rows.ts';
import type { VerifyReport } from './verify.ts';

type JsonFields = Readonly<Record<string, unknown>>;

/** @param out - The file to which the result was written; in a chain, the result of the first job. */
export function reportDocument(report: VerifyReport, out: string | null = null): JsonFields {
  const { kind, verdict, code, findings, dependencies, signers, validators } = report;
  return {
    kind,
    verdict,
    code,
    findings,
    dependencies,
    certainty: [...report.assumptions, ...report.warnings],
    signers: signers && signersDocument(signers),
    submitters: report.submitters,
    ...(validators && { validators }),
    ...(report.statement && { statement: report.statement }),
    ...kindDocument(report, out),
    ...(report.explanation && { explanation: explanationDocument(report.explanation) }),
  };
}

function kindDocument(report: VerifyReport, out: string | null): JsonFields {
  switch (report.kind) {
    case 'receipt':
    case 'bundle':
    case 'staged':
      return jobDocument(report, out);
    case 'chain':
      return {
        bound: report.proved?.bound ?? null,
        steps: report.steps.map((step, at) => reportDocument(step, at === 0 ? out : null)),
      };
    case 'state-proof':
      return { key: report.key, proved: report.proved && stateDocument(report.proved) };
    case 'table-proof':
      return {
        about: report.proved?.kind ?? null,
        proved: report.proved && tableDocument(report.proved),
      };
    case 'table-rows':
      return { proved: report.proved && tableRowsDocument(report.proved) };
    case 'statement':
      return { proved: report.proved && statementDocument(report.proved) };
    case 'table-history':
      return { proved: report.proved, faults: report.faults };
    case 'answer-proof':
      return report.proved === null ? { because: report.reason } : answerDocument(report.proved);
    case 'unknown':
      return {};
    default:
      return unreachable(report);
  }
}

function signersDocument({ takeover, ...signers }: Signers): JsonFields {
  return { ...signers, takeover: takeover && { ...takeover, tokens: `${takeover.tokens}` } };
}

function jobDocument(report: JobReport, out: string | null): JsonFields {
  const { audit, result, proved, sql, staged, python, outputs } = report;
  const question = report.verdict === 'refuted' ? null : audit.question;
  const command = question && commandDocument(audit.receipt!.program, question.parameters);
  const tables = proved?.tables ?? [];
  return {
    // In JSON, bundles and staged receipts are called receipts too.
    kind: 'receipt',
    job: audit.jobId && hex(audit.jobId),
    findings: report.findings.map((finding) => ({ ...finding, lane: finding.lane ?? null })),
    failure: proved?.failure ?? null,
    assurance: audit.assurance && assuranceSentence(audit.assurance),
    result: result && provedResult(result, out),
    question: question && questionDocument(question),
    ...(question && sql && { sql: { ...sqlDocument(sql), ...(staged && stagedDocument(staged)) } }),
    ...(command && { command }),
    ...(question && python && { python }),
    ...(tables.length > 0 && { tables }),
    outputs: outputs.map((one) => ({ ...one, proved: one.proved.length })),
  };
}

function questionDocument({ parameters, timeMs, ...rest }: Question): JsonFields {
  return {
    ...rest,
    parameters: new TextDecoder().decode(parameters),
    time: new Date(timeMs).toJSON(),
  };
}

function sqlDocument({ linked, ...rest }: SqlQuestion): JsonFields {
  return {
    ...rest,
    linked: linked.map(({ rows, ...table }) => ({ ...table, bytes: rows.length })),
  };
}

function stagedDocument({
  tables,
  scans,
  stages,
  rowOrder,
  linked,
}: NonNullable<JobReport['staged']>): JsonFields {
  return {
    tables: tables.map((table) => ({
      ...table,
      scans: (scans.get(table.name) ?? []).map(({ items, root }) => ({ items, root: hex(root) })),
    })),
    stages: stages.map(({ label, jobs }) => ({
      label,
      jobs: jobs.map(({ jobId }) => hex(jobId!)),
    })),
    rowOrder,
    linked,
  };
}

export function stateDocument({
  network,
  key,
  value,
  height,
  hash,
  timeMs,
}: ProvedEntry): JsonFields {
  return {
    network: hex(network),
    key: formatStateKey(key),
    value: value && hex(value),
    entry: entryDocument(key, value, height),
    height,
    hash: hex(hash),
    time: new Date(timeMs).toISOString(),
  };
}

/** Bytes are in hexadecimal, and content ids in their text form. */
function tableDocument(proved: NonNullable<TableFields['proved']>): JsonFields {
  const plain = (_: string, value: unknown): unknown =>
    value instanceof Uint8Array ? idText(value) : typeof value === 'bigint' ? `${value}` : value;
  const { kind: _, ...fields } = JSON.parse(JSON.stringify(proved, plain));
  if ('record' in proved && isGroup(proved.record)) fields.record.writer = null;
  if (proved.kind === 'transition')
    return isConversion(proved.record)
      ? { ...fields, record: { ...fields.record, isEdit: false, isConversion: true } }
      : fields;
  if (proved.kind === 'range') {
    const rows = proved.rows.map(({ key, value }) => ({ key, value: parseJson(value) }));
    return { ...fields, rows };
  }
  if (proved.kind === 'outcome') {
    const reply = parseJson(proved.reply ?? 'null');
    const origin = scheduleOrigin(hex(proved.record.writer), proved.message);
    const words = callWords(proved, origin);
    return {
      ...fields,
      message: parseJson(proved.message),
      reply,
      call: words && callDocument(words),
      ...(origin && { schedule: origin }),
    };
  }
  return { ...fields, value: proved.value === null ? null : parseJson(proved.value) };
}

function callDocument(words: CallWords): JsonFields {
  return {
    ...words,
    input: parseJson(words.input ?? 'null'),
    signed: parseJson(words.signed ?? 'null'),
    result: parseJson(words.result ?? 'null'),
  };
}

function answerDocument({ message, program, ...answer }: ProvedAnswer): JsonFields {
  const { to, method, value, reply } = message;
  return {
    ...answer,
    programIdentity: program,
    machine: hex(to.to),
    asker: hex(reply!.to),
    context: to.context,
    method,
    text: value.text,
    capabilities: value.capabilities.map((one) => ({ to: hex(one.to), context: one.context })),
  };
}

/** A result with its SHA-256. */
export function provedResult(result: Uint8Array, file: string | null) {
  return { sha256: hex(sha256(result)), ...resultDocument(result, file) };
}

/** Maximum length of a result that is included in a JSON document. */
const inlineBytesMax = 64 * 1024;

/** A result in a JSON document: its file, or the bytes themselves if they are few. */
export function resultDocument(result: Uint8Array, file: string | null) {
  return { bytes: result.length, file, ...(file === null ? inline(result) : {}) };
}

function inline(result: Uint8Array): { readonly text?: string; readonly base64?: string } {
  if (result.length > inlineBytesMax) return {};
  try {
    return { text: new TextDecoder('utf-8', { fatal: true }).decode(result) };
  } catch {
    return { base64: btoa(byteText(result)) };
  }
}
