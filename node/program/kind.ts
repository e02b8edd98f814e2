/** Tells the programs of jobs, machines and tables apart, before one is run as another. */
import { sectionText, withSection } from './output.ts';

const kindSection = 'anwansi.kind';

export function packTableMark(program: Uint8Array): Uint8Array {
  return withSection(program, kindSection, 'table');
}

/** Whether its project says so. The ledger does not ask. */
export function isTableProgram(program: Uint8Array): boolean {
  return sectionText(program, kindSection) === 'table';
}
