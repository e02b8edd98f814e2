/** Saves a program next to a receipt that refers to it without including it. */
import type { ReceiptFiles } from '../../client/jobs/receipt-file.ts';
import { writeTarget } from '../frame/write-files.ts';
import { programBeside } from '../verify/read-proof.ts';

/** The program may have been linked for this job alone, in which case no other copy exists. */
export async function saveProgram(receiptFile: string, { supplied }: ReceiptFiles): Promise<void> {
  if (supplied !== undefined) await writeTarget(programBeside(receiptFile), supplied);
}

/** The command that verifies a saved receipt. */
export function verifyLine(receiptFile: string, trust: string, { supplied }: ReceiptFiles): string {
  const program = supplied === undefined ? '' : ` --program ${programBeside(receiptFile)}`;
  return `anwansi verify ${receiptFile} --trust ${trust}${program}`;
}
