/** Fetches blobs from several peers at once, verifying every block as it arrives. */
import { assert, mark } from '../../../../protocol/assert.ts';
import {
  type BlobManifest,
  type Cid,
  cidCodec,
  formatCid,
  isCid,
  manifestBlockBytes,
  manifestCodec,
  readListStretches,
  readManifest,
  verifyBlock,
} from '../../../../protocol/merkle/blob.ts';
import { listCodec, manifestBlockCodec } from '../../../../protocol/merkle/cid.ts';
import { blobBlockBytes } from '../../../../protocol/params.ts';
import { abortable, runInSlices } from '../../../base/async.ts';
import { awakeDeadline } from '../../../base/awake.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';
import { StorageError } from '../../storage/error.ts';
import { NetworkError } from '../error.ts';
import { type Requests, receivedFrom, transfer } from '../requests/silence.ts';
import { answerBatch, isBatchRequest } from './blob-batch.ts';
import {
  type BlobAnswer,
  type BlobRequest,
  blobAnswerBytesMax,
  blobRequestCodec,
  decodeBlobAnswer,
  encodeBlobAnswer,
} from './blob-codec.ts';
import {
  type Attempt,
  type AttemptContext,
  type BlobPeers,
  type CrowdOptions,
  defaultHedgeMs,
  peerSelector,
} from './peer-choice.ts';
import { type PeerStatistics, standing } from './peer-statistics.ts';
import { type RequestWindow, requestWindow } from './request-window.ts';

/** Blocks that are requested at the same time. */
const windowBlockCount = 8;
/** Milliseconds of silence that end a request: in the first round, and its maximum in later ones. */
const silenceMsMin = 2_500;
const silenceMsMax = 30_000;

type FetchStore = Pick<Blobs, 'has' | 'putAs'>;

export type BlobFetch = {
  readonly network: Requests;
  readonly store: FetchStore;
  readonly cid: Uint8Array;
  /** Maximum size of the blob. */
  readonly bytesMax: number;
  /** Peers that may have it, best first. Called again for every choice. */
  readonly peers: () => readonly string[];
  readonly signal: AbortSignal;
  /**
   * The fetch gives up once no responding peer has had the blob for this many milliseconds. By default,
   * only the signal ends the fetch.
   */
  readonly absentMsMax?: number;
  /** The fetch gives up once no piece of the blob has arrived for this many milliseconds. */
  readonly stalledMsMax?: number | undefined;
  /** Called for each piece that arrives. */
  readonly progress?: () => void;
  readonly awaited?: CrowdOptions['awaited'];
  /** Called once for each peer that sent data which does not match the content id. */
  readonly blame?: (peer: string) => void;
};

/** A fetch that several callers may wait for. */
type SharedFetch = {
  bytesMax: number;
  waiting: number;
  isJoined: boolean;
  /** The most pieces of a list that one peer has sent. */
  listPieces: number;
  readonly stop: AbortController;
  readonly crowd: BlobPeers;
  /** Callbacks that receive how long no responding peer has had a block, in milliseconds. */
  readonly absent: Set<(ms: number) => void>;
  readonly progress: Set<() => void>;
  /** Resolves to the size in bytes once the blob is in the store. */
  done: Promise<number>;
};

/** The running fetches of one store, and unfinished blobs. */
type Arrivals = {
  readonly shared: Map<string, SharedFetch>;
  readonly partials: Partials;
  readonly standing: PeerStatistics;
  readonly window: RequestWindow;
};

const arrivalsOf = new WeakMap<FetchStore, Arrivals>();

/**
 * Fetches a blob or a list into the store; returns at once if it is there.
 *
 * It continues, in rounds, until all blocks have arrived, the signal is aborted, or no peer has had
 * the blob for `absentMsMax`. Calls for the same content id and store share one fetch, which is
 * only aborted when nobody waits for it. Even then, verified blocks are kept for a while and not
 * requested again.
 *
 * @throws {@link NetworkError} `NETWORK_BLOB_UNAVAILABLE` when it ends without the blob,
 * `NETWORK_BLOB_TOO_LONG`, `NETWORK_BLOB_MALFORMED`; errors of the store.
 * @see spec/protocol/network.md W30 to W34, W46, W47
 */
export async function fetchBlob(fetch: BlobFetch): Promise<void> {
  const { store, cid, bytesMax, signal, stalledMsMax, absentMsMax = Infinity } = fetch;
  assert(isCid(cid), 'what is fetched has a content id');
  if (await store.has(cid)) return;
  const name = formatCid(cid);
  const arrivals: Arrivals = arrivalsOf.get(store) ?? {
    shared: new Map(),
    partials: partials(),
    standing: standing(),
    window: requestWindow(),
  };
  arrivalsOf.set(store, arrivals);
  let known = arrivals.shared.get(name);
  // Waits for a fetch that is being aborted, and then continues with the blocks that it leaves.
  while (known?.stop.signal.aborted) {
    await known.done.catch(() => undefined);
    known = arrivals.shared.get(name);
  }
  if (known !== undefined) mark('W34');
  const shared = known ?? share(fetch, cid, arrivals);
  shared.waiting += 1;
  shared.isJoined = known !== undefined;
  shared.bytesMax = Math.max(shared.bytesMax, bytesMax);
  const absent = new AbortController();
  const look = (ms: number): void => {
    if (ms < absentMsMax) return;
    mark('W46');
    absent.abort();
  };
  shared.absent.add(look);
  const stall = awakeDeadline();
  const postpone = (): void => (stalledMsMax === undefined ? undefined : stall.set(stalledMsMax));
  const progress = (): void => {
    postpone();
    fetch.progress?.();
  };
  postpone();
  shared.progress.add(progress);
  try {
    const either = AbortSignal.any([signal, absent.signal, stall.signal]);
    const size = await abortable(shared.done, either, () => unavailable(name, shared.crowd));
    if (size > bytesMax) throw tooLong(name, size, bytesMax);
  } finally {
    stall.clear();
    shared.progress.delete(progress);
    shared.absent.delete(look);
    shared.waiting -= 1;
    if (shared.waiting === 0) shared.stop.abort();
  }
}

function share(fetch: BlobFetch, cid: Cid, arrivals: Arrivals): SharedFetch {
  const name = formatCid(cid);
  const absent: SharedFetch['absent'] = new Set();
  const shared: SharedFetch = {
    bytesMax: fetch.bytesMax,
    waiting: 0,
    isJoined: false,
    listPieces: 0,
    stop: new AbortController(),
    crowd: peerSelector(fetch.peers, {
      blob: name,
      blame: fetch.blame ?? (() => undefined),
      standing: arrivals.standing,
      hedgeMs: defaultHedgeMs,
      // Other callers must not wait for the first one's peer.
      awaited: () => (shared.isJoined ? null : (fetch.awaited?.() ?? null)),
      received: (peer) => receivedFrom(fetch.network, peer),
      absent: (ms) => {
        for (const listener of absent) listener(ms);
      },
    }),
    absent,
    progress: new Set(),
    done: Promise.resolve(0),
  };
  arrivals.shared.set(name, shared);
  const work = async (): Promise<number> => {
    const ask = asker(fetch.network, arrivals.window);
    const { bytes, manifest } = await gather(ask, cid, shared, arrivals.partials);
    if (bytes.length > shared.bytesMax) throw tooLong(name, bytes.length, shared.bytesMax);
    await fetch.store.putAs(cid, bytes, { manifest });
    return bytes.length;
  };
  shared.done = work().finally(() => {
    arrivals.shared.delete(name);
  });
  // Without callers, nobody handles the rejection.
  shared.done.catch(() => undefined);
  return shared;
}

/** All bytes of the blob, each verified, and its manifest if it has one. */
async function gather(
  ask: AskBlob,
  cid: Cid,
  shared: SharedFetch,
  kept: Partials,
): Promise<{ readonly bytes: Uint8Array; readonly manifest: Uint8Array | null }> {
  const { crowd, stop } = shared;
  const codec = cidCodec(cid);
  if (codec === listCodec) {
    const bytes = await crowd.seek((...one) => wholeList(ask, one, cid, shared), stop.signal);
    return { bytes, manifest: null };
  }
  if (codec !== manifestBlockCodec) {
    const request: BlobRequest = { kind: 'block', cid, index: 0 };
    const bytes = await crowd.seek((...one) => piece(ask, one, request, cid), stop.signal);
    return { bytes, manifest: null };
  }
  const name = formatCid(cid);
  let partial = kept.take(name);
  if (partial === null) {
    const manifest = await crowd.seek((...one) => manifestFrom(ask, one, cid), stop.signal);
    if (manifest.size > shared.bytesMax) throw tooLong(name, manifest.size, shared.bytesMax);
    partial = emptyPartial(manifest);
  } else mark('W33');
  try {
    const bytes = await gatherBlocks(ask, cid, partial, shared);
    return { bytes, manifest: manifestCodec.encode(partial.manifest) };
  } catch (error) {
    kept.keep(name, partial);
    throw error;
  }
}

/** Fetches the missing blocks, several at a time, from different peers. */
async function gatherBlocks(
  ask: AskBlob,
  cid: Cid,
  partial: Partial,
  { crowd, stop, progress }: SharedFetch,
): Promise<Uint8Array> {
  const missing = [...partial.have.keys()].filter((index) => !partial.have[index]).reverse();
  const fetchSome = async (): Promise<void> => {
    for (let index = missing.pop(); index !== undefined; index = missing.pop()) {
      const request: BlobRequest = { kind: 'block', cid, index };
      const expected = partial.manifest.blocks[index]!;
      const block = await crowd.seek((...one) => piece(ask, one, request, expected), stop.signal);
      for (const listener of progress) listener();
      if (putBlock(partial, index, block)) continue;
      // The block matches the manifest, so the author of the manifest is at fault, not the peer.
      missing.length = 0;
      throw new NetworkError({ code: 'NETWORK_BLOB_MALFORMED', cid: formatCid(cid) });
    }
  };
  await Promise.all(Array.from({ length: windowBlockCount }, fetchSome));
  return partial.bytes;
}

/** The peer to ask, and the context of the request. */
type One = readonly [peer: string, asking: AttemptContext];

type AskBlob = (one: One, request: BlobRequest) => Promise<BlobAnswer | null>;

/** Sends a request to one peer; null if the response cannot be decoded. */
function asker(network: Requests, window: RequestWindow): AskBlob {
  return async ([peer, { signal, alive, round }], request) => {
    const body = blobRequestCodec.encode(request);
    // Later rounds allow more time, because the peer may be busy.
    const silenceMs = Math.min(silenceMsMax, silenceMsMin * 2 ** round);
    const send = (): Promise<Uint8Array> =>
      transfer(network, peer, 'blob', body, { silenceMs, signal, bytesMax: blobAnswerBytesMax });
    const answer = await (request.kind === 'manifest' ? send() : window(peer, signal, send));
    alive();
    return decodeBlobAnswer(answer);
  };
}

async function piece(
  ask: AskBlob,
  one: One,
  request: BlobRequest,
  expected: Uint8Array,
): Promise<Attempt<Uint8Array>> {
  const answer = await ask(one, request);
  if (answer?.kind === 'absent') return 'absent';
  if (answer?.kind !== 'piece' || !verifyBlock(expected, answer.bytes)) return 'lie';
  mark('W30');
  return { got: answer.bytes };
}

async function manifestFrom(ask: AskBlob, one: One, cid: Cid): Promise<Attempt<BlobManifest>> {
  const answer = await ask(one, { kind: 'manifest', cid });
  if (answer?.kind === 'absent') return 'absent';
  const manifest = answer?.kind === 'piece' ? readManifest(cid, answer.bytes) : null;
  return manifest === null ? 'lie' : { got: manifest };
}

/** A list has no manifest: one peer must send all of it before it can be verified. */
async function wholeList(
  ask: AskBlob,
  one: One,
  cid: Cid,
  shared: SharedFetch,
): Promise<Attempt<Uint8Array>> {
  let bytes: Uint8Array | null = null;
  for (let index = 0; bytes === null || index * blobBlockBytes < bytes.length; index++) {
    const answer = await ask(one, { kind: 'list', cid, index });
    if (answer?.kind === 'absent') return 'absent';
    if (answer?.kind !== 'listPiece') return 'lie';
    // Not verified yet: if this peer lies, another one may have a shorter list.
    if (answer.size > shared.bytesMax) throw tooLong(formatCid(cid), answer.size, shared.bytesMax);
    bytes ??= new Uint8Array(answer.size);
    const due = Math.min(blobBlockBytes, bytes.length - index * blobBlockBytes);
    if (answer.size !== bytes.length || answer.bytes.length !== due) return 'lie';
    bytes.set(answer.bytes, index * blobBlockBytes);
    // A peer that starts again and again must not keep the fetch alive.
    if (index < shared.listPieces) continue;
    shared.listPieces = index + 1;
    for (const listener of shared.progress) listener();
  }
  const read = await runInSlices(readListStretches(cid, bytes), one[1].signal);
  return read === null ? 'lie' : { got: bytes };
}

function unavailable(cid: string, crowd: BlobPeers): NetworkError {
  return new NetworkError({ code: 'NETWORK_BLOB_UNAVAILABLE', cid, reasons: crowd.reasons() });
}

function tooLong(cid: string, bytes: number, bytesMax: number): NetworkError {
  return new NetworkError({ code: 'NETWORK_BLOB_TOO_LONG', cid, bytes, bytesMax });
}

// Blocks of unfinished fetches, kept up to a limit.

/** Bytes of unfinished blobs that are kept per store; the oldest are removed first. */
const partialBytesMax = 64 * 1024 * 1024;

/** A blob that is being fetched. It only has verified blocks. */
export type Partial = {
  readonly manifest: BlobManifest;
  readonly bytes: Uint8Array;
  /** Whether a block has arrived, by its index. */
  readonly have: boolean[];
};

export function emptyPartial(manifest: BlobManifest): Partial {
  const have = manifest.blocks.map(() => false);
  return { manifest, bytes: new Uint8Array(manifest.size), have };
}

/** Stores a block; false if it does not have the expected length. */
export function putBlock(partial: Partial, index: number, block: Uint8Array): boolean {
  if (block.length !== manifestBlockBytes(partial.manifest, index)) return false;
  partial.bytes.set(block, index * blobBlockBytes);
  partial.have[index] = true;
  return true;
}

/** Unfinished blobs of one store, by content id. */
export type Partials = {
  readonly take: (name: string) => Partial | null;
  readonly keep: (name: string, partial: Partial) => void;
};

export function partials(): Partials {
  const kept = new Map<string, Partial>();
  let bytes = 0;
  const take = (name: string): Partial | null => {
    const partial = kept.get(name) ?? null;
    if (partial !== null) {
      kept.delete(name);
      bytes -= partial.bytes.length;
    }
    return partial;
  };
  const keep = (name: string, partial: Partial): void => {
    take(name);
    if (partial.bytes.length > partialBytesMax || !partial.have.includes(true)) return;
    kept.set(name, partial);
    bytes += partial.bytes.length;
    for (const oldest of kept.keys()) {
      if (bytes <= partialBytesMax) break;
      take(oldest);
    }
  };
  return { take, keep };
}

// Answers blob requests from peers.

type AnswerStore = Pick<Blobs, 'manifest' | 'readBlock' | 'size' | 'readAll'>;

/**
 * Answers one request of the `blob` protocol from a store.
 *
 * @param body - The encoded request; a {@link CodecError} if it is malformed.
 * @returns The encoded answer; "absent" for a blob that is missing or damaged.
 */
export async function answerBlob(store: AnswerStore, body: Uint8Array): Promise<Uint8Array> {
  if (isBatchRequest(body)) return answerBatch(store, body);
  const request = blobRequestCodec.decode(body);
  try {
    return encodeBlobAnswer(await pieceOf(store, request));
  } catch (error) {
    // The store has removed and reported the damaged blob; for a peer it is absent.
    if (error instanceof StorageError) return encodeBlobAnswer({ kind: 'absent' });
    throw error;
  }
}

async function pieceOf(store: AnswerStore, request: BlobRequest): Promise<BlobAnswer> {
  const { kind, cid } = request;
  if (kind === 'manifest') return asPiece(await store.manifest(cid));
  if (kind === 'block') return asPiece(await store.readBlock(cid, request.index));
  // Only lists are served as lists; other blobs are served by block.
  const size = cidCodec(cid) === listCodec ? await store.size(cid) : null;
  const bytes = size === null ? null : await store.readBlock(cid, request.index);
  if (size === null || bytes === null) return asPiece(null);
  mark('W29');
  return { kind: 'listPiece', size, bytes };
}

function asPiece(bytes: Uint8Array | null): BlobAnswer {
  if (bytes === null) {
    mark('W27');
    return { kind: 'absent' };
  }
  mark('W28');
  return { kind: 'piece', bytes };
}
