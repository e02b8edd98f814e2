/** The error for everything that keeps a result from being attested. */
import { ProtocolError } from '../errors.ts';

/** An attestation was refused or failed. Its code starts with `ATTEST_`, or is that of the verifier. */
export class AttestError extends ProtocolError {
  constructor(code: string, message: string) {
    super({ code }, message);
  }
}
