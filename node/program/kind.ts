/** Distinguishes job, machine and table programs, so that a program is not run as the wrong kind. */
import { readModule } from '../../protocol/wasm/sections.ts';
import { exportsTransact } from '../sandbox/executor/exports.ts';
import { definitionSection, isDefinitionProgram } from './definition-mark.ts';
import { ClientError } from './error.ts';
import { sectionText, withSection } from './output.ts';
import type { Program } from './program.ts';

const kindSection = 'anwansi.kind';

export function packTableMark(program: Uint8Array): Uint8Array {
  return withSection(program, kindSection, 'table');
}

/** Whether the program has transactions, or its project marked it as a table's. The ledger does not check this. */
export function isTableProgram(program: Uint8Array): boolean {
  return sectionText(program, kindSection) === 'table' || exportsTransact(program);
}

/** Tells clients which built-in messages and cursors a definition has. Those of release 0.7 lack it, and count as 2. */
const runtimeSection = 'anwansi.runtime';
export const currentDefinitionRuntime = 3;

export function packDefinitionMark(program: Uint8Array): Uint8Array {
  const marked = withSection(program, definitionSection, '1');
  return withSection(marked, runtimeSection, `${currentDefinitionRuntime}`);
}

export function definitionRuntime(program: Uint8Array): number {
  return Number(sectionText(program, runtimeSection) ?? 2);
}

export { isDefinitionProgram };

/** The custom section with the sources of a Python program. */
export const pythonSection = 'anwansi.python-sources';

export function isPythonProgram({ bytes }: Pick<Program, 'bytes'>): boolean {
  return readModule(bytes).customs.some(({ name }) => name === pythonSection);
}

/** The ledger limits the programs of tables and machines to a size that CPython exceeds. */
export function pythonUnsupported(program: string): ClientError {
  const reason =
    'is written in Python, which only jobs can use: CPython is too large for a table or a machine, so use TypeScript';
  return new ClientError({ code: 'PROGRAM_KIND', program, reason });
}

/** @throws ClientError PROGRAM_KIND */
export function refuseTableProgram({ name, bytes }: Program, wanted: 'a job' | 'a machine'): void {
  if (!isTableProgram(bytes)) return;
  const reason = `is the program of a table, not of ${wanted}: use anwansi table create, or program test and program check`;
  throw new ClientError({ code: 'PROGRAM_KIND', program: name, reason });
}

/**
 * Returns the bytes of a program for use in a table. A program built by another toolchain has no
 * marker, and is accepted if it can be called at all.
 * @throws ClientError PROGRAM_KIND, PROGRAM_REJECTED
 */
export function tableProgram({ name, bytes, bundled, exports, firstRefusal }: Program): Uint8Array {
  if (isPythonProgram({ bytes })) throw pythonUnsupported(name);
  if (firstRefusal !== undefined)
    throw firstRefusal('such a program can run as a job, but not in a table');
  if (isTableProgram(bytes)) return bytes;
  const script = sectionText(bytes, 'anwansi.source');
  if (script === null && !bundled && exports.render) return bytes;
  const reason = script?.includes('this is a machine')
    ? 'is the program of a machine, not of a table; if its step is meant for rows, put "table": true into its program.json and build it again'
    : 'is the program of a job, not of a table: anwansi program new NAME --template table makes one';
  throw new ClientError({ code: 'PROGRAM_KIND', program: name, reason });
}
