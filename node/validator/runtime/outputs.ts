/** Serves and fetches the job outputs that seats keep. */

import { mark } from '../../../protocol/assert.ts';
import { sameBytes, unhex } from '../../../protocol/bytes.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import { recordCodec } from '../../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { recent } from '../../../protocol/lru.ts';
import {
  type Cid,
  cidCodec,
  cidDigest,
  isCid,
  listCodec,
  rawCid,
  rawCodec,
} from '../../../protocol/merkle/cid.ts';
import { digestBytes, valueBytesMax } from '../../../protocol/params.ts';
import { awakeTimeout } from '../../base/awake.ts';
import { nativeSha256 } from '../../base/crypto.ts';
import type { Network, Store } from '../../base/interfaces.ts';
import { blobRequestCodec, decodeBlobAnswer } from '../network/fetch/blob-codec.ts';
import { fetchBlob } from '../network/fetch/blob-fetch.ts';
import { isRoute, relayOf } from '../network/requests/route.ts';
import { shortAnswer, transfer } from '../network/requests/silence.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import { type KeptOutputs, outputKey, outputTag } from '../storage/blobs/kept-outputs.ts';
import { readEnded } from '../storage/chain/jobs.ts';

type OutputDeps = {
  readonly outputs: KeptOutputs;
  readonly blobs: Blobs;
  readonly store: Store;
  readonly stored: { readonly chain: ChainState } | null;
  readonly network: Network;
};

/** The blob of a value, but only once its job is settled. Before that, another seat could copy it. */
async function settledBlob(deps: OutputDeps, key: Uint8Array): Promise<Uint8Array | null> {
  const found = deps.outputs.find(key);
  if (found === null) return null;
  const [job, { stored }] = [unhex(found.job)!, deps];
  const end = await readEnded(deps.store, job);
  const record =
    end === null
      ? stored && new StateCursor(stored.chain.map).job(job)
      : recordCodec.decode(end.record);
  return record?.state === 'settled' && (await deps.blobs.has(found.cid)) ? found.cid : null;
}

/** A node of release 0.8 asks its peers for this key, and refuses large outputs if they lack it. */
const probeKey = outputKey(new Uint8Array(digestBytes), new Uint8Array(digestBytes));

/**
 * The blob store as served to peers. A raw content id has no manifest, so a manifest request for one is
 * reused to look up the blob of a value.
 * @see spec/protocol/outputs.md O6, O7
 */
export function servedBlobs(deps: OutputDeps): Blobs {
  const manifest: Blobs['manifest'] = async (cid) => {
    if (!isCid(cid) || cidCodec(cid) !== rawCodec) return deps.blobs.manifest(cid);
    const isProbe = sameBytes(cidDigest(cid), probeKey);
    mark(isProbe ? 'O7' : 'O6');
    return isProbe ? cid : settledBlob(deps, cidDigest(cid));
  };
  return { ...deps.blobs, manifest };
}

/** Milliseconds for which a peer may be silent when it is asked whether it has a value. */
const silenceMs = 5_000;
/** A peer's turn to send a value, in milliseconds. If it made progress, it continues after the others. */
const turnMs = 45_000;
/** Milliseconds that a new peer may take to prove that it is a seat. */
const introductionMs = 1_000;
/** Maximum number of peers whose failures are remembered. */
const failedCountMax = 256;
/** All peers are asked at once, and an answer is only a content id. */
const claimBytesMax = 1_024;

export type NodeOutputs = {
  /** The value of a subtask of a settled job, from any node that has it; null if none provides it. */
  readonly value: (
    job: Uint8Array,
    valueHash: Uint8Array,
    signal: AbortSignal,
  ) => Promise<Uint8Array | null>;
  /** Like `value`, but only from this node's own store, and without hashing it again. */
  readonly stored: (job: Uint8Array, valueHash: Uint8Array) => Promise<Uint8Array | null>;
};

type OutputClaim = {
  readonly peer: string;
  /** Who is blamed if the value does not arrive. A seat with many peer ids counts as one party. */
  readonly party: string;
  readonly cid: Cid;
};

/** @param seatsOfPeers - The key of each peer that has proved to be a seat. */
export function nodeOutputs(
  deps: OutputDeps,
  seatsOfPeers: (waitMs: number) => Promise<ReadonlyMap<string, string>>,
): NodeOutputs {
  const { network, blobs } = deps;
  const failed = recent<boolean>(failedCountMax);
  const ask = (peer: string, key: Uint8Array, signal: AbortSignal) => {
    const body = blobRequestCodec.encode({ kind: 'manifest', cid: rawCid(key) });
    const limits = { ...shortAnswer(silenceMs, signal), bytesMax: claimBytesMax };
    return transfer(network, peer, 'blob', body, limits).then(decodeBlobAnswer, () => null);
  };
  /**
   * The peers that claim to have a blob for this key, in the order in which to try them.
   * @see spec/protocol/outputs.md O6
   */
  async function* holders(key: Uint8Array, signal: AbortSignal): AsyncGenerator<OutputClaim> {
    const named = async (peer: string) => ({ peer, answer: await ask(peer, key, signal) });
    const answers = new Map(network.peers().map((peer) => [peer, named(peer)]));
    const seats = await seatsOfPeers(introductionMs);
    // A relay can slow down the answers of an honest seat.
    const rank = (peer: string): number => (!seats.has(peer) ? 2 : isRoute(peer) ? 1 : 0);
    for (const turn of [0, 1, 2]) {
      const asked = new Map([...answers].filter(([peer]) => rank(peer) === turn));
      const doubted: OutputClaim[] = [];
      while (asked.size > 0) {
        const { peer, answer } = await Promise.race(asked.values());
        asked.delete(peer);
        const cid = answer?.kind === 'piece' ? answer.bytes : null;
        if (cid === null || !isCid(cid) || cidCodec(cid) === listCodec) continue;
        const party = isRoute(peer) ? relayOf(peer) : (seats.get(peer) ?? peer);
        if (failed.get(party) === true) doubted.push({ peer, party, cid });
        else yield { peer, party, cid };
      }
      yield* doubted;
    }
  }
  const stored: NodeOutputs['stored'] = async (job, valueHash) => {
    const cid = await settledBlob(deps, outputKey(job, valueHash));
    const blob = cid && (await blobs.read(cid).catch(() => null));
    return blob?.subarray(outputTag.length) ?? null;
  };
  const value: NodeOutputs['value'] = async (job, valueHash, signal) => {
    const key = outputKey(job, valueHash);
    const checked = (blob: Uint8Array | null): Uint8Array | null => {
      const bytes = blob?.subarray(outputTag.length);
      return bytes !== undefined && sameBytes(nativeSha256(bytes), valueHash) ? bytes : null;
    };
    const here = await stored(job, valueHash);
    if (here !== null && sameBytes(nativeSha256(here), valueHash)) return here;
    const download = blobDownload(network, signal);
    const unfinished: OutputClaim[] = [];
    for (const claims of [holders(key, signal), unfinished])
      for await (const claim of claims) {
        const blob = await download(claim);
        if (blob === 'unfinished') unfinished.push(claim);
        const bytes = blob === 'unfinished' ? null : checked(blob);
        if (bytes === null && signal.aborted) return null;
        failed.set(claim.party, bytes === null);
        if (bytes !== null) return bytes;
      }
    return null;
  };
  return { value, stored };
}

/** Fetches from one peer for one turn, without storing the blob. Later turns reuse the verified blocks. */
function blobDownload(
  network: Network,
  signal: AbortSignal,
): (claim: OutputClaim) => Promise<Uint8Array | 'unfinished' | null> {
  let outcome: Uint8Array | 'unfinished' | null = null;
  const putAs: Blobs['putAs'] = async (_, bytes) => {
    outcome = bytes;
  };
  const store = { has: async () => false, putAs };
  return async ({ peer, cid }) => {
    outcome = null;
    const lied = new AbortController();
    const turn = awakeTimeout(turnMs);
    await fetchBlob({
      network,
      cid,
      store,
      peers: () => [peer],
      bytesMax: outputTag.length + valueBytesMax,
      absentMsMax: 0,
      progress: () => {
        outcome = 'unfinished';
      },
      blame: () => lied.abort(),
      signal: AbortSignal.any([signal, lied.signal, turn]),
    }).catch(() => {
      if (!turn.aborted) outcome = null;
    });
    return outcome;
  };
}
