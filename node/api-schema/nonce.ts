/** Draws the nonce of a job or transaction. */

export function freshNonce(): bigint {
  return crypto.getRandomValues(new BigUint64Array(1))[0]!;
}
