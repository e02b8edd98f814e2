/** The errors of the HTTP client, and which of them are worth a retry. */
import { nullIfError, ProtocolError } from '../../../protocol/errors.ts';
import { ClientError } from '../../program/error.ts';

/** The `detail` field of an {@link ApiError}. */
export type ApiErrorDetail = {
  /** The server's stable error code. */
  readonly code: string;
  /** Status of the HTTP response. */
  readonly status: number;
  readonly title: string;
  readonly remedy: string;
  /** Whether the same request may succeed later. */
  readonly retryable: boolean;
  /** How many milliseconds the node asks the client to wait before retrying, if it says so. */
  readonly retryAfterMs?: number;
};

/** An error response from a node. Its strings come from the node, without control characters. */
export class ApiError extends ProtocolError<ApiErrorDetail> {
  constructor(detail: ApiErrorDetail, message: string) {
    super(detail, message);
  }
}

/** The error for a response that violates the API contract. */
export function malformed(url: string, reason: string): ClientError {
  return new ClientError({ code: 'CLIENT_ANSWER_MALFORMED', url, reason });
}

/** Reads the header Retry-After, which is a number of seconds or a date. */
export function retryAfterOf(header: string | null): { readonly retryAfterMs?: number } {
  const text = header ?? '';
  if (/^\d{1,9}$/.test(text)) return { retryAfterMs: 1_000 * Number(text) };
  const untilMs = text.endsWith(' GMT') ? Date.parse(text) : Number.NaN;
  return Number.isNaN(untilMs) ? {} : { retryAfterMs: Math.max(0, untilMs - Date.now()) };
}

/** A longer pause is cut to this, because a node is often back before the announced time. */
export const askedPauseMsMax = 30_000;

/** The pause that a proxy has asked for, or 0. A node's own busy answers end within moments. */
export function proxyPauseMs(error: unknown): number {
  if (!(error instanceof ClientError) || error.detail.code !== 'CLIENT_PROXY_BUSY') return 0;
  return Math.min(error.detail.retryAfterMs ?? 0, askedPauseMsMax);
}

export function isBehind(error: unknown): error is ClientError {
  return error instanceof ClientError && error.code === 'CLIENT_NODE_BEHIND';
}

/** Returns a handler that turns a failed request into null. It rethrows an abort and any other error. */
export function nullIfFailed(signal: AbortSignal | undefined): (error: unknown) => null {
  return (error) => {
    signal?.throwIfAborted();
    if (error instanceof ApiError || error instanceof ClientError) return null;
    throw error;
  };
}

/** Returns a handler that turns the node's error with this code into null, and rethrows any other. */
export function nullIfCode(code: string): (error: unknown) => null {
  return nullIfError(ApiError, code);
}

/** Whether the node responded with status 404: it does not know the resource. */
export function isNotFound(error: unknown): boolean {
  return error instanceof ApiError && error.detail.status === 404;
}

/** A handler for `catch` that turns status 404 into null, and rethrows any other error. */
export function nullIfNotFound(error: unknown): null {
  if (isNotFound(error)) return null;
  throw error;
}

/** Whether the node responded with status 422: it claims that a job or transaction is not valid. */
export function isRefusal(error: unknown): boolean {
  return error instanceof ApiError && error.detail.status === 422;
}

/** Whether the node refused a job or transaction because it currently has no room for it. */
export function isOverload(error: unknown): error is ApiError {
  return error instanceof ApiError && ['API_OVERLOADED', 'POOL_FULL'].includes(error.code);
}

/** Whether an error is transient, so a retry may succeed. Overload is handled in `overload.ts`. */
export function isTransient(error: unknown): boolean {
  if (isOverload(error)) return false;
  // 408 means that this process got no CPU time while it was sending a body.
  if (error instanceof ApiError)
    return error.detail.retryable && [408, 429, 502, 503, 504].includes(error.detail.status);
  const code = error instanceof ClientError ? error.code : null;
  return [
    'CLIENT_UNREACHABLE',
    'CLIENT_BROKEN_OFF',
    'CLIENT_PROXY_BUSY',
    'CLIENT_NODE_BEHIND',
  ].includes(code ?? '');
}
