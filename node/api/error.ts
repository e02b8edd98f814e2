/** The errors of the API: refused requests, and an API that cannot start. */
import { ProtocolError, type Verdict } from '../../protocol/errors.ts';
import { codeEntry } from '../codes.ts';

export type ApiServerErrorDetail = Readonly<
  | { code: 'API_HOST_REFUSED'; host: string }
  | { code: 'API_ORIGIN_REFUSED'; origin: string }
  | { code: 'API_PROXY_REFUSED' }
  | { code: 'API_UNAUTHORIZED' }
  | { code: 'API_MALFORMED'; at: string; expected: string }
  | { code: 'API_NOT_FOUND' }
  | { code: 'API_METHOD_REFUSED'; allowed: readonly string[] }
  | { code: 'API_BODY_TYPE'; expected: readonly string[] }
  | { code: 'API_BODY_TOO_LARGE'; bytesMax: number }
  | { code: 'API_BODY_TOO_SLOW'; bytes: number }
  | { code: 'API_BODY_CUT'; bytes: number }
  | { code: 'API_BUSY'; what: string; retrySeconds: number }
  | { code: 'API_OVERLOADED'; retrySeconds: number }
  | { code: 'API_TOO_SLOW'; what: string }
  | { code: 'API_KEY_REUSED' }
  | { code: 'API_JOB_UNKNOWN'; job: string }
  | { code: 'API_JOB_NOT_ENDED'; state: string; awaits: string | null }
  | { code: 'API_JOB_ORDERED'; job: string }
  | { code: 'API_TRANSACTION_UNKNOWN'; transaction: string }
  | { code: 'API_MACHINE_UNKNOWN'; address: string }
  | { code: 'API_TABLE_UNKNOWN'; what: string }
  | { code: 'API_TABLE_UNAVAILABLE'; cid: string }
  | { code: 'API_BLOB_UNKNOWN'; cid: string }
  | { code: 'API_BLOCK_UNKNOWN'; block: string }
  | { code: 'API_OUTPUT_UNKNOWN'; hash: string }
  | { code: 'API_RANGE'; bytes: number }
  | { code: 'API_PAGE_MISSING' }
  | { code: 'API_REMOTE_REFUSED'; host: string }
  | { code: 'API_REMOTE_OPEN'; host: string }
  | { code: 'API_TOKEN_FILE'; path: string; reason: string }
  | { code: 'API_LISTEN'; host: string; port: number; reason: string }
>;

/** A refused request, or a listener that cannot be opened. */
export class ApiServerError extends ProtocolError<ApiServerErrorDetail> {
  constructor(detail: ApiServerErrorDetail, options?: ErrorOptions) {
    super(detail, describe(detail), options);
  }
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
  API_MALFORMED: 400,
  API_NOT_FOUND: 404,
  API_METHOD_REFUSED: 405,
  API_BODY_TYPE: 415,
  API_BODY_TOO_LARGE: 413,
  API_BODY_TOO_SLOW: 408,
  API_BODY_CUT: 400,
  API_BUSY: 429,
  API_OVERLOADED: 503,
  API_TOO_SLOW: 504,
  API_KEY_REUSED: 409,
  API_JOB_UNKNOWN: 404,
  API_JOB_NOT_ENDED: 409,
  API_JOB_ORDERED: 409,
  API_TRANSACTION_UNKNOWN: 404,
  API_MACHINE_UNKNOWN: 404,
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

function describe(detail: ApiServerErrorDetail): string {
  switch (detail.code) {
    case 'API_HOST_REFUSED':
      return `this node does not answer under the name "${shown(detail.host)}"`;
    case 'API_ORIGIN_REFUSED':
      return `a page of "${shown(detail.origin)}" may not ask this node`;
    case 'API_PROXY_REFUSED':
      return 'this node has no token, and so answers no request that a proxy forwards';
    case 'API_UNAUTHORIZED':
      return 'the request carries no token, or another one: "Authorization: Bearer TOKEN"';
    case 'API_MALFORMED':
      return `${detail.at}: expected ${detail.expected}`;
    case 'API_NOT_FOUND':
      return 'there is nothing at this path: /openapi.json lists what there is';
    case 'API_METHOD_REFUSED':
      return `this path answers ${detail.allowed.join(', ')} alone`;
    case 'API_BODY_TYPE':
      return `expected a body of type ${detail.expected.join(' or ')}, not encoded further`;
    case 'API_BODY_TOO_LARGE':
      return `the body is longer than ${detail.bytesMax} bytes`;
    case 'API_BODY_TOO_SLOW':
      return `the body stopped coming after ${detail.bytes} bytes, or came too slowly`;
    case 'API_BODY_CUT':
      return `the body broke off after ${detail.bytes} bytes`;
    case 'API_BUSY':
      return `${detail.what} at once is all that this node does`;
    case 'API_OVERLOADED':
      return 'more work waits than the network does in a few seconds';
    case 'API_TOO_SLOW':
      return `${detail.what} took longer than a request may`;
    case 'API_KEY_REUSED':
      return 'this Idempotency-Key came with another body before';
    case 'API_JOB_UNKNOWN':
      return `this node never heard of a job ${detail.job}`;
    case 'API_JOB_NOT_ENDED':
      return `the job is ${detail.state}${detail.awaits === null ? '' : `: ${detail.awaits}`}`;
    case 'API_JOB_ORDERED':
      return `the job ${detail.job} is in a final block and takes its course`;
    case 'API_TRANSACTION_UNKNOWN':
      return `this node has not heard of a transaction ${detail.transaction} since it started`;
    case 'API_MACHINE_UNKNOWN':
      return `there is no machine at ${detail.address}`;
    case 'API_TABLE_UNKNOWN':
      return `there is ${detail.what}`;
    case 'API_TABLE_UNAVAILABLE':
      return `neither this node nor a holder gives ${detail.cid}`;
    case 'API_BLOB_UNKNOWN':
      return `this node does not have the blob ${detail.cid}`;
    case 'API_OUTPUT_UNKNOWN':
      return `neither this node nor a peer gives the value ${detail.hash} of this job`;
    case 'API_BLOCK_UNKNOWN':
      return `this node has no final block "${shown(detail.block)}"`;
    case 'API_RANGE':
      return `the range lies outside of the ${detail.bytes} bytes that there are`;
    case 'API_PAGE_MISSING':
      return 'the audit page could not be built; run "npm ci" in the clone, then ask again';
    case 'API_REMOTE_REFUSED':
      return `${detail.host} is not a loopback address`;
    case 'API_REMOTE_OPEN':
      return `without a token everybody who reaches ${detail.host} could use this node`;
    case 'API_TOKEN_FILE':
      return `the token file ${detail.path}: ${detail.reason}`;
    case 'API_LISTEN':
      return `cannot listen on ${detail.host} port ${detail.port}: ${detail.reason}`;
  }
}
