/** Saves a program next to a receipt that refers to it without including it. */
import type { Audit } from '../../../protocol/receipt/job/audit.ts';
import { omitsProgram } from '../../../protocol/receipt/job/named-program.ts';
import { writeTarget } from '../frame/write-files.ts';
import { programBeside } from '../verify/read-proof.ts';

type AuditedProgram = Pick<Audit, 'job' | 'question' | 'receipt'>;

const isApart = ({ job, question }: AuditedProgram): boolean =>
  question !== null && omitsProgram(job!);

/** The program may have been linked for this job alone, in which case no other copy exists. */
export async function saveProgram(receiptFile: string, audit: AuditedProgram): Promise<void> {
  if (isApart(audit)) await writeTarget(programBeside(receiptFile), audit.receipt!.program);
}

/** The command that verifies a saved receipt. */
export function verifyLine(receiptFile: string, trust: string, audit: AuditedProgram): string {
  const program = isApart(audit) ? ` --program ${programBeside(receiptFile)}` : '';
  return `anwansi verify ${receiptFile} --trust ${trust}${program}`;
}
