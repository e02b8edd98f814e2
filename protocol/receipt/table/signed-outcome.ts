/**
 * Reads what became of a signed request. The request is used up even if its handler refuses or throws, so
 * the ledger counts its message as applied, and only the reply has the outcome.
 * @see spec/protocol/transactions.md Z145
 */

/** What the table's program has replied about a signed request. Only `done` means that it took effect. */
export type SignedOutcome = {
  readonly signer: string;
  /** Whether this is the outcome of an earlier message with the same request. A repeat changes nothing. */
  readonly repeated: boolean;
} & (
  | { readonly status: 'done'; readonly reason: null }
  | { readonly status: 'refused' | 'failed'; readonly reason: string }
);

/**
 * Looks at every depth, because a program can pass a part of its message to `runSigned`.
 * @param json - A message or the lines of a batch, in canonical form, where a name has only one spelling.
 */
export function hasSignedRequest(json: string): boolean {
  return /[{,]"signed":\{/.test(json);
}

/** Null unless the reply has exactly the form that `runSigned` gives it. */
export function readSignedReply(value: unknown): SignedOutcome | null {
  if (typeof value !== 'object' || value === null) return null;
  const { signer, repeated, hasBigints: _, ...rest } = value as Readonly<Record<string, unknown>>;
  if (typeof signer !== 'string' || !/^[\da-f]{64}$/.test(signer)) return null;
  const [only, other] = Object.entries(rest);
  if (only === undefined || other !== undefined) return null;
  const [status, reason] = only;
  const common = { signer, repeated: repeated === true };
  if (status === 'reply') return { status: 'done', reason: null, ...common };
  return (status === 'refused' || status === 'failed') && typeof reason === 'string'
    ? { status, reason, ...common }
    : null;
}

/**
 * The field `request` of a transaction's outcome. It is absent unless a signed request was used up.
 * @param message - The message or its line, in canonical form.
 */
export function requestField(
  message: string,
  reply: unknown,
): { readonly request?: SignedOutcome } {
  const request = hasSignedRequest(message) ? readSignedReply(reply) : null;
  return request === null ? {} : { request };
}

/** For example, "a signed request that was refused". */
export function signedOutcomeText({ status, repeated }: SignedOutcome): string {
  const end = { done: 'was applied', refused: 'was refused', failed: 'failed' }[status];
  return repeated
    ? `a repeat of a signed request that ${end} earlier`
    : `a signed request that ${end}`;
}
