/** The ways in which a request to a node can fail without a refusal. `ClientError` carries them. */
import type { DetailOf } from '../../protocol/errors.ts';
import { protocolName } from '../../protocol/params.ts';

type UrlAndReason = { url: string; reason: string };

export const requestMessages = {
  CLIENT_URL: ({ url, reason }: UrlAndReason) => `${url} is not a valid node URL: ${reason}`,
  CLIENT_UNREACHABLE: ({ url, reason }: UrlAndReason) => `no node answers at ${url}: ${reason}`,
  CLIENT_TIMEOUT: ({ url, ms, what }: { url: string; ms: number; what: string }) =>
    `the node at ${url} took more than ${ms} ms: ${what}`,
  CLIENT_BROKEN_OFF: ({ url, reason }: UrlAndReason) =>
    `the connection to the node at ${url} was interrupted: ${reason}`,
  CLIENT_NOT_ANWANSI: ({ url, reason }: UrlAndReason) =>
    `${url} responds, but not as the API of a node: ${reason}`,
  CLIENT_OTHER_PROTOCOL: ({ url, protocol }: { url: string; protocol: string }) =>
    `the node at ${url} uses protocol ${protocol}, this client ${protocolName}`,
  CLIENT_OTHER_NETWORK: ({ said, found }: { said: string; found: string }) =>
    `the node reports network ${said}, but its genesis belongs to ${found}`,
  CLIENT_ANSWER_MALFORMED: ({ url, reason }: UrlAndReason) =>
    `the node at ${url} gave an invalid response: ${reason}`,
  CLIENT_ANSWER_TOO_LARGE: ({ url, bytesMax }: { url: string; bytesMax: number }) =>
    `the node at ${url} sent a response of more than ${bytesMax} bytes`,
  CLIENT_BLOB_MISMATCH: ({ cid, found }: { cid: string; found: string }) =>
    `the content of ${cid} has the content id ${found}`,
};

export type RequestErrorDetail = DetailOf<typeof requestMessages>;
