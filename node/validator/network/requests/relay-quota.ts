/**
 * Limits the requests that a relay forwards at the same time, and the bytes of their answers.
 *
 * Peer ids cost nothing, so all peers without a seat share one small quota. Each seat has its own
 * quota, however many peer ids it uses.
 * @see spec/protocol/network.md W71
 */
import { blobBlockBytes } from '../../../../protocol/params.ts';
import type { StreamProtocol } from '../../../base/interfaces.ts';
import { isJournalRequest } from '../../tables/journal/requests.ts';
import { askedPageCountMax, requestedPageCount } from '../../tables/page-store/requests.ts';
import { isWitnessRequest } from '../../tables/trie/requests.ts';
import { NetworkError } from '../error.ts';
import { isBatchRequest } from '../fetch/blob-batch.ts';
import { answerCountMax, answerCountPerPeerMax } from '../limits.ts';

const mebibyte = 1024 * 1024;

/** Forwarded requests of one peer. Silent targets must leave room for its other requests. */
export const forwardCountPerPeerMax = answerCountPerPeerMax - 2;

type ForwardLimit = { readonly count: number; readonly bytes: number };

/** A seat can have four full requests for pages in progress, and all strangers together two. */
const seatQuota: ForwardLimit = { count: forwardCountPerPeerMax, bytes: 25 * mebibyte };
const strangerQuota: ForwardLimit = { count: 12, bytes: 13 * mebibyte };
const totalQuota: ForwardLimit = { count: answerCountMax / 2, bytes: 64 * mebibyte };

/** Bytes of an answer in addition to its blocks. */
const headerBytesMax = 1_024;
/** Nodes cut off a batch answer, a witness or a piece of a journal shortly after its first MiB. */
const batchAnswerBytesMax = 2 * mebibyte;

/** The maximum size of the answer to a forwarded request. */
export function answerBytesMax(protocol: StreamProtocol, request: Uint8Array): number {
  if (
    protocol === 'blob' &&
    (isBatchRequest(request) || isWitnessRequest(request) || isJournalRequest(request))
  )
    return batchAnswerBytesMax;
  const blocks = protocol === 'blob' ? Math.floor(requestedPageCount(request)) : 1;
  return headerBytesMax + blobBlockBytes * Math.max(1, Math.min(blocks, askedPageCountMax.pages));
}

type Forward = {
  readonly peer: string;
  /** The key of the peer's seat, or null if it has not proved that it has one. */
  readonly seat: string | null;
  readonly bytes: number;
};

/** Reserves room for a request, and returns the function that frees it. @throws `NETWORK_BUSY` */
export type RelayQuota = (forward: Forward) => () => void;

export function relayQuota(): RelayQuota {
  const running = new Set<Forward>();
  return (forward) => {
    const all = [...running, forward];
    const ofPeer = all.filter(({ peer }) => peer === forward.peer);
    const ofSeat = all.filter(({ seat }) => seat === forward.seat);
    const hasRoom =
      ofPeer.length <= forwardCountPerPeerMax &&
      fits(ofSeat, forward.seat === null ? strangerQuota : seatQuota) &&
      fits(all, totalQuota);
    if (!hasRoom)
      throw new NetworkError({
        code: 'NETWORK_BUSY',
        peer: forward.peer,
        waitingMax: running.size,
      });
    running.add(forward);
    return () => void running.delete(forward);
  };
}

function fits(forwards: readonly Forward[], quota: ForwardLimit): boolean {
  const bytes = forwards.reduce((sum, one) => sum + one.bytes, 0);
  return forwards.length <= quota.count && bytes <= quota.bytes;
}
