/** The error for a rejected program, with the reason and the byte offset. */
import { ProtocolError } from '../errors.ts';

/** Why a program is not admitted. These codes are stable. */
export type ProgramRejectionCode =
  | 'PROGRAM_TOO_LARGE'
  | 'PROGRAM_NOT_WASM'
  | 'PROGRAM_MALFORMED'
  | 'PROGRAM_UNSUPPORTED'
  | 'PROGRAM_LIMIT'
  | 'PROGRAM_IMPORTS'
  | 'PROGRAM_MEMORY'
  | 'PROGRAM_ABI'
  | 'PROGRAM_MISSING_EXPORT'
  | 'PROGRAM_EXPORT_TYPE'
  | 'PROGRAM_UNKNOWN_EXPORT'
  | 'PROGRAM_MANIFEST';

export type ProgramErrorDetail = {
  readonly code: ProgramRejectionCode;
  /** Position in the program at which the problem was found. */
  readonly offset: number;
  readonly reason: string;
};

/** Bytes that are not a valid program of this ABI. */
export class ProgramError extends ProtocolError<ProgramErrorDetail> {
  constructor(code: ProgramRejectionCode, offset: number, reason: string) {
    super({ code, offset, reason }, `at byte ${offset}: ${reason}`);
  }
}
