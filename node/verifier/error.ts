/** The error for a request that cannot be verified as it was given. A bad file is a verdict instead. */
import { ProtocolError } from '../../protocol/errors.ts';
import type { CopyRole } from './kinds.ts';

export type VerifyErrorDetail = {
  readonly code: 'USAGE';
  /** The option that does not fit; null if it is the file itself or the trust. */
  readonly option: CopyRole | null;
};

/** The error for an option of `verify` that cannot be used with the file. */
export class VerifyError extends ProtocolError<VerifyErrorDetail> {
  constructor(option: CopyRole | null, message: string) {
    super({ code: 'USAGE', option }, message);
  }
}
