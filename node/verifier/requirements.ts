/** Checks what a reader requires of a file that is otherwise verified. */

import { unreachable } from '../../protocol/assert.ts';
import { isGroup } from '../../protocol/ledger/tables/order-store.ts';
import { type CheckOutcome, cannotTell, holds } from '../../protocol/receipt/verdict.ts';
import { bareDigits } from '../base/saved-text.ts';
import { oneLine, spanText } from '../base/text.ts';
import { plannerFeatures } from '../engines/sql/features.ts';
import type { VerifyReport } from './any-report.ts';
import { VerifyError } from './error.ts';
import { type Dependency, type ReportFinding, reportFinding } from './evidence.ts';
import type { JobReport } from './jobs/chain.ts';
import { remainingWarnings } from './report.ts';
import type { Requirements, VerifyCondition, VerifyRequest } from './request.ts';
import { mayHaveTransactions, receiptLimitText, refusalObjection } from './tables/refusals.ts';
import { checkRowKey, checkTableName } from './tables/table-requirements.ts';
import { dateText } from './text.ts';

const conditions: Readonly<
  Record<VerifyCondition, (report: VerifyReport, request: VerifyRequest) => CheckOutcome<true>>
> = {
  success: checkSuccess,
  'no-refusals': checkRefusals,
  inputs: checkInputs,
  'no-warnings': checkWarnings,
};

/** An empty variable in a script must not switch a requirement off. @throws VerifyError */
export function validateRequirements(given: Requirements): void {
  const { maxAgeMs, require = [] } = given;
  for (const name of ['query', 'submitter', 'tableName'] as const)
    if (given[name] !== undefined && (typeof given[name] !== 'string' || given[name].trim() === ''))
      throw new VerifyError(null, `the required ${name} is empty, or not a string`);
  // A key can consist of spaces.
  if (given.rowKey !== undefined && (typeof given.rowKey !== 'string' || given.rowKey === ''))
    throw new VerifyError(null, 'the required rowKey is empty, or not a string');
  if (
    given.query === undefined &&
    (given.dialect !== undefined || Object.keys(given.params ?? {}).length > 0)
  )
    throw new VerifyError(
      null,
      'a dialect or a parameter can be required only together with a query',
    );
  if (maxAgeMs !== undefined && !(Number.isFinite(maxAgeMs) && maxAgeMs > 0))
    throw new VerifyError(null, 'the option maxAgeMs takes a positive number');
  if (!Array.isArray(require) || !require.every((name) => Object.hasOwn(conditions, name)))
    throw new VerifyError(
      null,
      `the option require takes a list of ${Object.keys(conditions).join(', ')}`,
    );
}

/** One finding for each requirement. The report must be verified. */
export function requirementFindings(
  report: VerifyReport,
  request: VerifyRequest,
): readonly ReportFinding[] {
  const {
    query,
    submitter,
    tableName,
    rowKey,
    maxAgeMs,
    require = [],
  } = request.requirements ?? {};
  const outcomes: CheckOutcome<true>[] = [];
  if (query !== undefined) outcomes.push(checkQuery(report, query, request.requirements!));
  if (submitter !== undefined) outcomes.push(checkSubmitter(report, submitter));
  if (tableName !== undefined) outcomes.push(checkTableName(report, tableName));
  if (rowKey !== undefined) outcomes.push(checkRowKey(report, rowKey));
  if (maxAgeMs !== undefined) outcomes.push(checkAge(timeOf(report), request.host.nowMs, maxAgeMs));
  for (const name of new Set(require)) outcomes.push(conditions[name](report, request));
  return outcomes.map((outcome) => reportFinding('requirement', outcome));
}

function firstJob(report: VerifyReport): JobReport | undefined {
  return report.kind === 'chain' ? report.steps[0] : 'outputs' in report ? report : undefined;
}

/** Other white space is left alone, because it can be part of a name or a string. */
function trimmedQuery(text: string): string {
  return text.replace(/^[ \t\r\n]+|(?<![ \t\r\n;])[ \t\r\n;]+$/g, '');
}

function settingsText({ dialect = 'sqlite', params = {} }: Requirements): string {
  const values = Object.keys(params)
    .sort()
    .map((name) => `, $${name} = ${JSON.stringify(params[name])}`);
  return `the dialect ${dialect}${values.join('')}`;
}

function checkQuery(
  report: VerifyReport,
  wanted: string,
  settings: Requirements,
): CheckOutcome<true> {
  const ran = firstJob(report)?.sql?.query;
  if (typeof ran !== 'string')
    return cannotTell('AUDIT_OTHER_QUERY', 'the file does not prove that a query ran');
  // The earlier versions ignore these options, so a receipt could claim any.
  const sql = firstJob(report)!.sql!;
  const used = settingsText(plannerFeatures(sql).settings ? Object(sql.options) : {});
  if (used !== settingsText(settings))
    return cannotTell(
      'AUDIT_OTHER_QUERY',
      oneLine(`the query ran with ${used}, and you require ${settingsText(settings)}`),
    );
  const asSubmitted = wanted.replace(/^\ufeff/, '').replaceAll('\r\n', '\n');
  return [wanted, asSubmitted].map(trimmedQuery).includes(trimmedQuery(ran))
    ? holds('the query is the same as yours', true)
    : cannotTell('AUDIT_OTHER_QUERY', 'the text of the query differs from yours');
}

/** The owner counts only where nobody submitted anything, as in the proof of a row. */
function checkSubmitter(report: VerifyReport, wanted: string): CheckOutcome<true> {
  const proved = report.kind === 'table-proof' ? report.proved! : null;
  if (proved !== null && 'record' in proved && isGroup(proved.record))
    return cannotTell('AUDIT_OTHER_SUBMITTER', 'the receipt of a group does not show its writers');
  const senders = report.submitters.filter(({ role }) => role === 'submitter');
  const submitters = senders.length > 0 ? senders : report.submitters;
  if (submitters.length === 0)
    return cannotTell('AUDIT_OTHER_SUBMITTER', 'this file has no submitter or owner');
  // A validator chooses its name, so a name must not pass for a key.
  const digits = bareDigits(wanted);
  const isKey = /^[\da-f]{64}$/.test(digits);
  const other = submitters.find(({ key, name }) => (isKey ? key !== digits : name !== wanted));
  if (other === undefined) return holds(`the ${submitters[0]!.role} is ${oneLine(wanted)}`, true);
  const who = `${other.key} (${other.name ?? 'without a name in your trust file'})`;
  return cannotTell('AUDIT_OTHER_SUBMITTER', oneLine(`the ${other.role} is ${who}, not ${wanted}`));
}

/** When the proved event happened. A receipt can be issued again later, so its block does not count. */
function timeOf(report: VerifyReport): number {
  switch (report.kind) {
    case 'receipt':
    case 'bundle':
    case 'staged':
      return report.audit.question!.timeMs;
    case 'chain':
      return Math.min(...report.steps.map(timeOf));
    case 'table-proof':
      return ('record' in report.proved! ? report.proved.record : report.history!.final).timeMs;
    case 'table-rows':
    case 'statement':
      return report.proved!.untilMs ?? report.proved!.fromMs!;
    case 'state-proof':
    case 'table-history':
    case 'answer-proof':
      return report.proved!.timeMs;
    case 'unknown':
      return 0;
    default:
      return unreachable(report);
  }
}

function checkAge(timeMs: number, nowMs: number, maxAgeMs: number): CheckOutcome<true> {
  const date = dateText(timeMs);
  const limit = spanText(maxAgeMs);
  return nowMs - timeMs <= maxAgeMs
    ? holds(`it is from ${date}, at most ${limit} ago`, true)
    : cannotTell('AUDIT_TOO_OLD', `it is from ${date}, more than ${limit} ago`);
}

function checkSuccess(report: VerifyReport): CheckOutcome<true> {
  if (report.hasFailed)
    return cannotTell('AUDIT_NO_SUCCESS', `the file proves that ${report.failureText}`);
  const proved = report.kind === 'table-proof' ? report.proved! : null;
  if (proved?.kind === 'transition' && mayHaveTransactions(proved))
    return holds(`it succeeded, but ${receiptLimitText}`, true);
  const isTransition = proved !== null && 'record' in proved;
  return report.result !== null || isTransition
    ? holds('it succeeded', true)
    : cannotTell('AUDIT_NO_SUCCESS', 'the file has no result of a job or transition');
}

function checkRefusals(report: VerifyReport): CheckOutcome<true> {
  if (report.kind !== 'table-proof' || report.proved === null || 'head' in report.proved)
    return cannotTell('AUDIT_REFUSAL', 'the file is not about messages to a table');
  const objection = report.hasFailed
    ? `the file proves that ${report.failureText}`
    : refusalObjection(report.proved, report.signedRequests);
  return objection === null
    ? holds('no message was refused', true)
    : cannotTell('AUDIT_REFUSAL', objection);
}

/** Every other role counts as input, so that a new one is not overlooked. */
const codeRoles: readonly Dependency['role'][] = ['program', 'engine', 'writer'];

function checkInputs(report: VerifyReport, { copies }: VerifyRequest): CheckOutcome<true> {
  const open = report.dependencies
    .filter(({ role, status }) => status !== 'same' && !codeRoles.includes(role))
    .map(({ role, description }) => `${role} ${description}`.trim());
  // The sender's side file and a node's rows are not copies of the reader.
  if ((firstJob(report)?.proved?.tables.length ?? 0) > (copies.rows?.length ?? 0))
    open.push('a table of the network, which needs your export');
  return open.length === 0
    ? holds('all inputs were compared', true)
    : cannotTell('AUDIT_NOT_COMPARED', `not compared with a copy of yours: ${open.join('; ')}`);
}

function checkWarnings(report: VerifyReport, { trust }: VerifyRequest): CheckOutcome<true> {
  // A reader who accepts any development network knows that its keys are public.
  const warnings = trust?.kind === 'dev' ? remainingWarnings(report) : report.display.warnings;
  return warnings.length === 0
    ? holds('there is no warning', true)
    : cannotTell('AUDIT_WARNING', `the report has a warning: ${warnings.join(' ')}`);
}
