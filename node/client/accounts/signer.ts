/** The keys of an account, and the one place where the client asks them for a signature. */
import { hex } from '../../../protocol/bytes.ts';
import { seedOf, verifySignature } from '../../../protocol/crypto/signature.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { lifeMs } from '../../api-schema/bids.ts';
import { abortable, awakeTimer } from '../../base/async.ts';

/** The keys of an account. The secret key can be elsewhere, such as in a KMS or an HSM. */
export type AccountKeys = Partial<Omit<SeatKeys, 'sign'>> & {
  /** The 32 bytes of an Ed25519 public key. */
  readonly publicKey: Uint8Array;
  /** Returns the 64-byte Ed25519 signature of the message itself, not of its hash, within 30 seconds. */
  readonly sign: (message: Uint8Array) => Uint8Array | PromiseLike<Uint8Array>;
};

type SignerCode = 'ACCOUNT_SIGNER_FAILED' | 'ACCOUNT_SIGNATURE_WRONG';

/** An account's `sign` gave no valid signature. `cause` is what it threw, if anything. */
export class AccountSignerError extends ProtocolError<{ readonly code: SignerCode }> {
  constructor(code: SignerCode, message: string, options?: ErrorOptions) {
    super({ code }, message, options);
  }
}

/**
 * Returns the account's signature of a message, and verifies it unless the keys came from a seed.
 * @throws AccountSignerError; the signal's reason
 */
export async function signAs(
  keys: AccountKeys,
  message: Uint8Array,
  signal: AbortSignal = new AbortController().signal,
): Promise<Uint8Array> {
  if (seedOf(keys)) return keys.sign(message);
  signal.throwIfAborted();
  const signer = `the signer of account ${hex(keys.publicKey)}`;
  // A transaction has expired by then, so a later signature would be useless.
  const late = new AbortController();
  const timer = awakeTimer(lifeMs, () => late.abort(new Error(`no answer in ${lifeMs / 1_000} s`)));
  // The signer gets a copy, so it cannot change the bytes that are verified.
  const ask = async (): Promise<unknown> => keys.sign(Uint8Array.from(message));
  const answer = await abortable(abortable(ask(), late.signal), signal)
    .catch((cause: unknown) => {
      signal.throwIfAborted();
      const reason = cause instanceof Error ? cause.message : String(cause);
      throw new AccountSignerError('ACCOUNT_SIGNER_FAILED', `${signer} failed: ${reason}`, {
        cause,
      });
    })
    .finally(timer.clear);
  const signature = answer instanceof Uint8Array ? Uint8Array.from(answer) : null;
  if (signature !== null && verifySignature(keys.publicKey, message, signature)) return signature;
  const returned =
    signature === null ? 'no Uint8Array' : `${signature.length} bytes that are not its signature`;
  throw new AccountSignerError('ACCOUNT_SIGNATURE_WRONG', `${signer} returned ${returned}`);
}
