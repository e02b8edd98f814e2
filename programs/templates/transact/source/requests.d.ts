/** Requests that end users sign, and that any writer submits. The table needs the separator `/`. */
declare module 'anwansi:requests' {
  /** A request whose signature and deadline have been checked. */
  export interface VerifiedRequest<Body = unknown> {
    /** What the user has signed. It can be any JSON, whatever its type says. */
    readonly body: Body;
    /** The user's id, as 64 hexadecimal digits. */
    readonly signer: string;
    readonly deadlineMs: number;
  }

  export interface RequestOptions {
    /** The site whose passkeys are accepted. Without it, passkeys are refused. */
    readonly passkeys?: { readonly relyingParty: string; readonly origins: readonly string[] } | null;
  }

  /** Whether a message claims to be a signed request. Only `runSigned` checks it. */
  export function isSigned(message: unknown): message is { readonly signed: unknown };

  /**
   * Checks a request, calls `handle` once for it, and ends the message, as `refuse` does. The request is
   * used up even if `handle` refuses or throws. What `handle` returns is the request's reply.
   */
  export function runSigned<Body = unknown>(
    message: unknown,
    db: Db,
    context: Transaction,
    handle: (request: VerifiedRequest<Body>) => unknown,
    options?: RequestOptions,
  ): never;
}
