/** The base class of all errors: a stable code, typed details, and a message. */
/** The detail of an error: a stable code and the related data. */
export type ErrorDetail = { readonly code: string };

/** Base class of all errors. `detail.code` is stable; the message may change. */
export abstract class ProtocolError<D extends ErrorDetail = ErrorDetail> extends Error {
  readonly detail: D;

  constructor(detail: D, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = new.target.name;
    this.detail = detail;
  }

  /** The stable code of this error. */
  get code(): string {
    return this.detail.code;
  }
}

/**
 * The verdict on a peer's message: relay it, ignore it, or reject it and penalize the sender.
 *
 * Only messages that are invalid in every state are rejected; those that may be early, late or already
 * known are ignored.
 */
export type Verdict =
  | { readonly verdict: 'accept' }
  | { readonly verdict: 'ignore'; readonly code: string }
  | { readonly verdict: 'reject'; readonly code: string };

export const accept: Verdict = { verdict: 'accept' };

export function ignore(code: string): Verdict {
  return { verdict: 'ignore', code };
}

export function reject(code: string): Verdict {
  return { verdict: 'reject', code };
}
