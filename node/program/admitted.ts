/** Admits a program on the submitter's side, and determines which rewriter its job must name. */

import { largeRewriterVersion, paidJobVersion } from '../../protocol/params.ts';
import type { ProgramErrorDetail } from '../../protocol/wasm/error.ts';
import { judgeForAny } from '../sandbox/executor/program.ts';
import { rejected } from './error.ts';
import { isPythonProgram, pythonUnsupported, refuseTableProgram } from './kind.ts';
import type { Program } from './program.ts';

/** @throws the error that `refuse` creates, if no rewriter admits the program */
export function admittedParts(
  bytes: Uint8Array,
  refuse: (detail: ProgramErrorDetail) => Error,
): Omit<Program, 'name' | 'bundled'> {
  const judgement = judgeForAny(bytes);
  if (judgement.kind === 'rejected') throw refuse(judgement);
  const { exports, manifest, firstRefusal: first } = judgement;
  if (first === undefined) return { bytes, exports, manifest };
  // Every table can have such a program, and `refuseTableProgram` keeps it from jobs and machines.
  if (exports.transact) return { bytes, exports, manifest };
  const why = first.code === 'PROGRAM_UNKNOWN_EXPORT' ? 'it encodes its items' : first.reason;
  const firstRefusal = (advice: string) => refuse({ ...first, reason: `${why}; ${advice}` });
  return { bytes, exports, manifest, firstRefusal };
}

/** The job fields that select rewriter 2. Empty for a program that does not need that rewriter. */
export function rewriterFields({ bytes, firstRefusal }: Program) {
  if (firstRefusal === undefined) return {};
  return { version: paidJobVersion, rewriter: largeRewriterVersion, programBytes: bytes.length };
}

/** @throws if the program needs rewriter 2, or is a table program */
export function machineProgram(program: Program): Uint8Array {
  const { bytes, firstRefusal } = program;
  refuseTableProgram(program, 'a machine');
  if (isPythonProgram(program)) throw pythonUnsupported(program.name);
  if (firstRefusal !== undefined)
    throw firstRefusal('such a program can run as a job, but not as a machine');
  return bytes;
}

/** Admits a program that is given as bytes. @throws ClientError PROGRAM_REJECTED */
export function admittedProgram(bytes: Uint8Array): Program {
  const parts = admittedParts(bytes, (detail) => rejected('the program', detail));
  return { name: parts.manifest.name || 'the program', bundled: false, ...parts };
}
