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

type ErrorClass<E extends Error> = abstract new (...args: never[]) => E;

/** Returns null if `work` throws an error of this class, and rethrows any other. */
export function unlessThrown<T>(kind: ErrorClass<Error>, work: () => T): T | null {
  try {
    return work();
  } catch (error) {
    if (error instanceof kind) return null;
    throw error;
  }
}

/** Returns null if `work` throws anything. */
export function tryOrNull<T>(work: () => T): T | null {
  try {
    return work();
  } catch {
    return null;
  }
}

/**
 * Returns a handler for `catch` that turns an error of this class into null, and rethrows any other. If
 * codes are given, the error must have one of them.
 */
export function nullIfError(
  kind: ErrorClass<ProtocolError>,
  ...codes: readonly string[]
): (error: unknown) => null {
  return (error) => {
    if (error instanceof kind && (codes.length === 0 || codes.includes(error.code))) return null;
    throw error;
  };
}

/** A table from each error code to a function that builds the message from the error's fields. */
export type MessageTable = Readonly<Record<string, (fields: never) => string>>;

/** The details that a {@link MessageTable} describes: each code with the fields of its function. */
export type DetailOf<T extends MessageTable> = {
  [C in keyof T]: Readonly<{ code: C } & (Parameters<T[C]> extends [infer F] ? F : unknown)>;
}[keyof T];

/** Builds the message of an error from its table. */
export function messageOf<T extends MessageTable>(
  table: T,
  detail: NoInfer<{ readonly code: keyof T }>,
): string {
  return table[detail.code]!(detail as never);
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
