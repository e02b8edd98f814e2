/** The rows of a report that say what a job was asked, and what its result depends on. */
import { type Cid, formatCid } from '../../../protocol/merkle/cid.ts';
import type { Audit } from '../../../protocol/receipt/job/audit.ts';
import type { Question } from '../../../protocol/receipt/job/question.ts';
import { oneLine } from '../../base/text.ts';
import { commandRows } from '../../wasi/rows.ts';
import {
  columnsRow,
  copyToGive,
  linkedTableRows,
  queryRows,
  queryWarnings,
} from '../engines/sql/verify/query-facts.ts';
import type { CopyComparison, Dependency, Fact } from './evidence.ts';
import type { JobComparison } from './job-copies.ts';
import { compareProgramCopy, programDependency } from './program.ts';
import { dateText } from './text.ts';

export function questionRows(
  audit: Audit,
  compared: JobComparison,
): readonly (Fact | Dependency)[] {
  const { question } = audit;
  const { sql, python, tables, linkedFiles } = compared;
  // The rows of a confirmed recipe are not marked as claims, so they need a proved job.
  if (question === null && python !== null) return python.question === null ? python.rows : [];
  if (question === null) return missingProgramRows(audit);
  const { program } = audit.receipt!;
  const { copy, sendersCopy } = compared.program;
  const comparison = compareProgramCopy(program, sendersCopy === undefined ? copy : undefined);
  const own = programDependency(question.program, comparison);
  const sent = `${oneLine(sendersCopy ?? '')} came with the receipt, so it is not a copy of your own`;
  const programRow = sendersCopy === undefined ? own : { ...own, details: [sent, ...own.details!] };
  const input = inputRow(question, tables.input, sql === null ? [] : queryWarnings(sql));
  const date = { name: 'date', text: dateText(question.timeMs) };
  if (python !== null) return [...python.rows, input, date];
  if (sql !== null)
    return [
      ...(comparison.status === 'not-compared' ? [] : [programRow]),
      ...queryRows(sql),
      ...linkedTableRows(sql, tables.linked),
      ...linkedFiles,
      input,
      ...columnsRow(sql, tables.columns),
      date,
    ];
  const same = comparison.status === 'same' ? comparison.copy : null;
  const parameters = oneLine(new TextDecoder().decode(question.parameters)) || 'none';
  const call = commandRows(program, question.parameters, { program: same });
  return [
    programRow,
    ...(call ?? [{ name: 'parameters', text: parameters }]),
    ...linkedFiles,
    input,
    date,
  ];
}

function missingProgramRows({ findings, job }: Audit): readonly Dependency[] {
  const code = 'AUDIT_PROGRAM_NEEDED';
  if (!findings.some((finding) => finding.code === code)) return [];
  const reason = 'the file RECEIPT.wasm, which was saved beside the receipt, is still needed';
  const details = job === null ? [] : [`content id ${formatCid(job.program as Cid)}`];
  return [
    { role: 'program', description: '', details, give: 'program', status: 'needed', code, reason },
  ];
}

/** @param shown - Notes that have a row of their own. */
function inputRow(
  { input }: Question,
  comparison: CopyComparison,
  shown: readonly string[],
): Fact | Dependency {
  const { items, root, notes } = input;
  if (root === null && comparison.status === 'not-compared') return { name: 'input', text: 'none' };
  if (root === null) return { role: 'input', description: 'none', ...comparison };
  const list = `${items} ${items === 1 ? 'item' : 'items'} with the root ${root}`;
  const others = notes.map(oneLine).filter((note) => !shown.includes(note));
  const details = [list, ...(comparison.status === 'same' ? others : [])];
  return { role: 'input', description: '', details, give: copyToGive(comparison), ...comparison };
}
