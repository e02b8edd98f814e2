/** Requests blocks and certificates from one peer after another, until one answers. */

import { mark, unreachable } from '../../protocol/assert.ts';
import type { Certificate } from '../../protocol/consensus/message.ts';
import { ProtocolError } from '../../protocol/errors.ts';
import { blockBytesMax } from '../../protocol/params.ts';
import type { Effect } from '../../protocol/replica/effect.ts';
import type { ReplicaState } from '../../protocol/replica/state.ts';
import { serveFromMemory } from '../../protocol/replica/sync.ts';
import {
  type SealedBlock,
  type SyncResponse,
  sealedBlockCodec,
  syncRequestCodec,
  syncResponseCodec,
} from '../../protocol/replica/wire.ts';
import type { Network, Store } from '../base/interfaces.ts';
import { shuffled } from '../network/relay.ts';
import { isRoute } from '../network/route.ts';
import { HistoryError, readHistoryStart } from '../storage/history-limit.ts';
import { readBlock, readCertificate, readHeight, readOverrun } from '../storage/records.ts';
import type { DriverInput } from './driver.ts';

/** Timeout for a peer in milliseconds, and maximum number of peers that are asked in turn. */
const answerMsMax = 2_000;
const askedPeerCountMax = 3;

/** A request of a replica. */
export type RequestEffect = Extract<Effect, { kind: 'request' }>;

/** The answer as an input of the replica; null if no peer had one. */
export async function askPeers(
  network: Network,
  { id, prefer, request }: RequestEffect,
): Promise<Extract<DriverInput, { kind: 'answered' }>> {
  const body = syncRequestCodec.encode(request);
  const others = shuffled(network.peers().filter((peer) => peer !== prefer && !isRoute(peer)));
  const peers = prefer === null || prefer === '' ? others : [prefer, ...others];
  for (const peer of peers.slice(0, askedPeerCountMax)) {
    try {
      const signal = AbortSignal.timeout(answerMsMax);
      const response = syncResponseCodec.decode(await network.request(peer, 'sync', body, signal));
      if (response.kind === request.kind && !isEmpty(response))
        return { kind: 'answered', id, response };
    } catch (error) {
      // If a peer is gone, slow or invalid, the next one is asked.
      if (!(error instanceof ProtocolError)) throw error;
    }
  }
  return { kind: 'answered', id, response: null };
}

/** If a peer has nothing, the next one is asked. */
function isEmpty(response: SyncResponse): boolean {
  switch (response.kind) {
    case 'block':
      return response.block === null;
    case 'certificates':
      return response.certificates.length === 0;
    case 'final':
      return response.blocks.length === 0;
    default:
      return unreachable(response);
  }
}

// Answers requests for blocks and certificates, from memory or disk.

/** Maximum number of blocks in an answer. */
const stretchBlockCountMax = 256;

/**
 * The encoded answer to an encoded request. The state must be on disk (`whenWritten`), so that an
 * answer never contains anything that a crash could undo.
 * @throws CodecError for an invalid request; HistoryError for blocks that this node does not keep.
 */
export async function answerSync(
  state: ReplicaState,
  store: Store,
  body: Uint8Array,
): Promise<Uint8Array> {
  mark('Y1');
  const request = syncRequestCodec.decode(body);
  const held = serveFromMemory(state, request);
  if (held !== null) {
    mark('Y2');
    return syncResponseCodec.encode(held);
  }
  const response: SyncResponse =
    request.kind === 'final'
      ? { kind: 'final', ...(await stretch(store, request.from)) }
      : { kind: 'block', block: request.kind === 'block' ? await find(store, request.hash) : null };
  return syncResponseCodec.encode(response);
}

async function find(store: Store, hash: Uint8Array): Promise<SealedBlock | null> {
  const height = await readHeight(store, hash);
  mark('Y3');
  return height === null ? null : readBlock(store, height);
}

/** Final blocks from a height on, as many as fit, up to one that is directly final. */
async function stretch(
  store: Store,
  from: number,
): Promise<{ blocks: readonly SealedBlock[]; certificate: Certificate | null }> {
  const blocks: SealedBlock[] = [];
  let best: { count: number; certificate: Certificate } | null = null;
  let bytes = 0;
  for (let height = from; height < from + stretchBlockCountMax; height++) {
    const block = await readBlock(store, height);
    // A node in an earlier epoch cannot verify blocks of a later one, so stop at the epoch boundary.
    if (block === null || block.header.epoch !== (blocks[0] ?? block).header.epoch) break;
    bytes += sealedBlockCodec.encode(block).length;
    if (bytes > blockBytesMax && blocks.length > 0) break;
    blocks.push(block);
    const certificate = await readCertificate(store, height);
    if (certificate !== null) best = { count: blocks.length, certificate };
    const overrun = await readOverrun(store, height);
    if (overrun !== null) {
      mark('Y6');
      return { blocks: [...blocks, ...overrun.blocks], certificate: overrun.certificate };
    }
  }
  if (best === null) {
    const historyStart = await readHistoryStart(store);
    if (from < historyStart) {
      mark('Y18');
      throw new HistoryError(`block ${from}`, historyStart);
    }
    mark('Y5');
    return { blocks: [], certificate: null };
  }
  mark('Y4');
  return { blocks: blocks.slice(0, best.count), certificate: best.certificate };
}
