/** The errors of the network layer. */
import { type DetailOf, messageOf, ProtocolError } from '../../../protocol/errors.ts';

const messages = {
  NETWORK_STOPPED: () => 'the network is stopped: start it before asking a peer',
  NETWORK_LISTEN: (detail: { addresses: readonly string[]; reason: string }) =>
    `cannot listen on ${detail.addresses.join(', ')} (${detail.reason}): choose another ` +
    'address, or stop the process that is using it',
  NETWORK_LIBRARY_CHANGED: (detail: { members: readonly string[] }) =>
    `the installed libp2p lacks ${detail.members.join(', ') || 'a part that this release uses'}, ` +
    'so the node could not enforce its limits on peers: install Anwansi again, without ' +
    'overriding its dependencies',
  NETWORK_ADDRESS: (detail: { address: string; reason: string }) =>
    `${detail.address} is not a valid peer address (${detail.reason}): write it like ` +
    '/ip4/192.0.2.1/tcp/26900/p2p/12D3…',
  NETWORK_PEER_UNKNOWN: (detail: { peer: string }) =>
    `not connected to ${detail.peer}: ask a connected peer`,
  NETWORK_TIMEOUT: (detail: { peer: string; doing: string }) =>
    `${detail.peer} did not finish ${detail.doing} in time: ask another peer`,
  NETWORK_REFUSED: (detail: { peer: string; reason: string }) =>
    `${detail.peer} refused: ${detail.reason}`,
  NETWORK_CLOSED: (detail: { peer: string; reason: string }) =>
    `${detail.peer} closed the stream (${detail.reason}): try again, or ask another peer`,
  NETWORK_BUSY: (detail: { peer: string; waitingMax: number }) =>
    `${detail.waitingMax} requests are already queued for ${detail.peer}: ask another peer, ` +
    'or try again later',
  NETWORK_TOO_LARGE: (detail: { peer: string; what: 'request' | 'response'; bytesMax: number }) =>
    `the ${detail.what} would exceed the limit of ${detail.bytesMax} bytes: request less ` +
    'data at a time',
  NETWORK_MESSAGE_TOO_LARGE: (detail: { topic: string; bytes: number; bytesMax: number }) =>
    `a message of ${detail.bytes} bytes on ${detail.topic} was not sent: at most ` +
    `${detail.bytesMax} are allowed; use a stream for larger data`,
  NETWORK_JUDGE_FAILED: (detail: { topic: string }) =>
    `the validation handler for ${detail.topic} threw an exception, so the message was ` +
    'ignored; please report this bug',
  NETWORK_BLOB_TOO_LONG: (detail: { cid: string; bytes: number; bytesMax: number }) =>
    `${detail.cid} has ${detail.bytes} bytes, but the limit is ${detail.bytesMax}`,
  NETWORK_BLOB_MALFORMED: (detail: { cid: string }) =>
    `${detail.cid} has an invalid manifest: its blocks do not add up to its size`,
  NETWORK_BLOB_UNAVAILABLE: (detail: { cid: string; reasons: readonly string[] }) =>
    `no peer provided ${detail.cid}: ${detail.reasons.join('; ') || 'no peer to ask'}`,
};

export type NetworkErrorDetail = DetailOf<typeof messages>;

/** An error caused by a peer, a socket or an address, never by a bug of ours. */
export class NetworkError extends ProtocolError<NetworkErrorDetail> {
  constructor(detail: NetworkErrorDetail, cause?: unknown) {
    super(detail, messageOf(messages, detail), cause === undefined ? undefined : { cause });
  }
}
