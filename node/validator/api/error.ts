/** The errors of the API: refused requests, and an API that cannot start. */
import { type DetailOf, messageOf, ProtocolError, type Verdict } from '../../../protocol/errors.ts';
import { codeEntry } from '../../base/codes.ts';

const messages = {
  API_HOST_REFUSED: (detail: { host: string }) =>
    `this node does not accept the host name "${shown(detail.host)}"`,
  API_ORIGIN_REFUSED: (detail: { origin: string }) =>
    `requests from the origin "${shown(detail.origin)}" are not allowed; see the setting api.origins`,
  API_PROXY_REFUSED: () =>
    'this node has no API token, so it rejects requests forwarded by a proxy',
  API_UNAUTHORIZED: () =>
    'the API token is missing or wrong; expected "Authorization: Bearer TOKEN"',
  API_SCOPE_REFUSED: () => 'this request needs a token with the scope submit',
  API_MALFORMED: (detail: { at: string; expected: string }) =>
    `${detail.at}: expected ${detail.expected}`,
  API_CLIENT_OUTDATED: (detail: { rules: number }) =>
    `the network has rules ${detail.rules}, which this client does not support; upgrade the package anwansi`,
  API_NOT_FOUND: () => 'no such route; /openapi.json lists all routes',
  API_METHOD_REFUSED: (detail: { allowed: readonly string[] }) =>
    `this path accepts only ${detail.allowed.join(', ')}`,
  API_BODY_TYPE: (detail: { expected: readonly string[] }) =>
    `expected a body of type ${detail.expected.join(' or ')}, without a content encoding`,
  API_BODY_TOO_LARGE: (detail: { bytesMax: number }) =>
    `the body is longer than ${detail.bytesMax} bytes`,
  API_BODY_TOO_SLOW: (detail: { bytes: number }) =>
    `the request body timed out after ${detail.bytes} bytes`,
  API_BODY_CUT: (detail: { bytes: number }) => `the body was cut off after ${detail.bytes} bytes`,
  API_BUSY: (detail: { what: string; retrySeconds: number }) =>
    `this node is at its limit of ${detail.what} at a time`,
  API_WATCH_LIMIT: (detail: { what: string; retrySeconds: number }) =>
    `this node is at its limit of ${detail.what}`,
  API_OVERLOADED: (_detail: { retrySeconds: number }) =>
    'the network is overloaded: more than a few seconds of work is queued',
  API_TOO_SLOW: (detail: { what: string }) => `${detail.what} timed out`,
  API_KEY_REUSED: () => 'this Idempotency-Key was already used with a different body',
  API_JOB_UNKNOWN: (detail: { job: string }) => `this node does not know the job ${detail.job}`,
  API_JOB_NOT_ENDED: (detail: { state: string; awaits: string | null }) =>
    `the job is ${detail.state}${detail.awaits === null ? '' : `: ${detail.awaits}`}`,
  API_JOB_ORDERED: (detail: { job: string }) =>
    `the job ${detail.job} is already in a final block and cannot be withdrawn`,
  API_TRANSACTION_UNKNOWN: (detail: { transaction: string }) =>
    `this node has not seen the transaction ${detail.transaction} since it started`,
  API_EXPIRY_NOT_REACHED: () => 'the final blocks of this node have not passed that deadline yet',
  API_EXPIRY_NOT_KEPT: () => 'this node does not have the state at that deadline',
  API_MACHINE_UNKNOWN: (detail: { address: string }) => `there is no machine at ${detail.address}`,
  API_TABLE_FORMAT: (detail: { format: number }) =>
    `this version has table format ${detail.format}, for which this route does not exist`,
  API_NOT_ARCHIVE: () =>
    'this node is not an archive, so it cannot find a call by its id; ask an archive, or use a mirror',
  API_TABLE_UNKNOWN: (detail: { what: string }) => `there is ${detail.what}`,
  API_TABLE_UNAVAILABLE: (detail: { cid: string; note?: string }) =>
    `neither this node nor a holder can provide ${detail.cid}${detail.note ? `; ${detail.note}` : ''}`,
  API_BLOB_UNKNOWN: (detail: { cid: string }) => `this node does not have the blob ${detail.cid}`,
  API_BLOCK_UNKNOWN: (detail: { block: string }) =>
    `this node has no final block "${shown(detail.block)}"`,
  API_OUTPUT_UNKNOWN: (detail: { hash: string }) =>
    `neither this node nor a peer can provide the value ${detail.hash} of this job`,
  API_RANGE: (detail: { bytes: number }) =>
    `the range is outside the content, which has ${detail.bytes} bytes`,
  API_PAGE_MISSING: () =>
    'the audit page could not be built; run "npm ci" in the clone, then ask again',
  API_REMOTE_REFUSED: (detail: { host: string }) => `${detail.host} is not a loopback address`,
  API_REMOTE_OPEN: (detail: { host: string }) =>
    `without a token anyone who can reach ${detail.host} could use this node`,
  API_TOKEN_FILE: (detail: { path: string; reason: string }) =>
    `the token file ${detail.path}: ${detail.reason}`,
  API_LISTEN: (detail: { host: string; port: number; reason: string }) =>
    `cannot listen on ${detail.host} port ${detail.port}: ${detail.reason}`,
};

export type ApiServerErrorDetail = DetailOf<typeof messages>;

/** A refused request, or a listener that cannot be opened. */
export class ApiServerError extends ProtocolError<ApiServerErrorDetail> {
  constructor(detail: ApiServerErrorDetail, options?: ErrorOptions) {
    super(detail, messageOf(messages, detail), options);
  }
}

/** The error for a part of a request that does not have the expected form. */
export function malformed(at: string, expected: string, options?: ErrorOptions): ApiServerError {
  return new ApiServerError({ code: 'API_MALFORMED', at, expected }, options);
}

/** A refusal by the protocol, with the protocol's error code. */
export class RulingError extends ProtocolError<{
  readonly code: string;
  readonly status: number;
}> {}

/**
 * Converts a verdict to an error. A rejected job or transaction must be changed by its submitter; an
 * ignored one may succeed later.
 */
export function refused({ verdict, code }: Exclude<Verdict, { verdict: 'accept' }>): RulingError {
  const status = verdict === 'reject' ? 422 : 503;
  return new RulingError({ code, status }, codeEntry(code)?.meaning ?? code);
}

/** The HTTP status of each code. The last four never reach a client. */
export const apiStatuses: Readonly<Record<ApiServerErrorDetail['code'], number>> = {
  API_HOST_REFUSED: 403,
  API_ORIGIN_REFUSED: 403,
  API_PROXY_REFUSED: 403,
  API_UNAUTHORIZED: 401,
  API_SCOPE_REFUSED: 403,
  API_MALFORMED: 400,
  API_CLIENT_OUTDATED: 400,
  API_NOT_FOUND: 404,
  API_METHOD_REFUSED: 405,
  API_BODY_TYPE: 415,
  API_BODY_TOO_LARGE: 413,
  API_BODY_TOO_SLOW: 408,
  API_BODY_CUT: 400,
  API_BUSY: 429,
  API_WATCH_LIMIT: 429,
  API_OVERLOADED: 503,
  API_TOO_SLOW: 504,
  API_KEY_REUSED: 409,
  API_JOB_UNKNOWN: 404,
  API_JOB_NOT_ENDED: 409,
  API_JOB_ORDERED: 409,
  API_TRANSACTION_UNKNOWN: 404,
  API_EXPIRY_NOT_REACHED: 409,
  API_EXPIRY_NOT_KEPT: 404,
  API_MACHINE_UNKNOWN: 404,
  API_TABLE_FORMAT: 409,
  API_NOT_ARCHIVE: 409,
  API_TABLE_UNKNOWN: 404,
  API_TABLE_UNAVAILABLE: 503,
  API_BLOB_UNKNOWN: 404,
  API_BLOCK_UNKNOWN: 404,
  API_OUTPUT_UNKNOWN: 404,
  API_RANGE: 416,
  API_PAGE_MISSING: 503,
  API_REMOTE_REFUSED: 500,
  API_REMOTE_OPEN: 500,
  API_TOKEN_FILE: 500,
  API_LISTEN: 500,
};

/** Text from the request is truncated, so that a long request does not cause a long response. */
function shown(text: string): string {
  return text.length > 80 ? `${text.slice(0, 80)}…` : text;
}
