/**
 * Keeps an `apply` or `order` out of the pool until this node has its batch and its program.
 *
 * All tables share 128 job slots, and a job whose input nobody has occupies its slot until its seats
 * give up. A leader that has the input can serve it to those seats. A node forwards such a transaction
 * only once it has the input, so the peer that sent it is the peer to ask and to rate-limit.
 * @see spec/protocol/storage.md B26
 */
import { type SignedTransaction, transactionHexId } from '../../../protocol/account/transaction.ts';
import { mark } from '../../../protocol/assert.ts';
import { isCid } from '../../../protocol/merkle/blob.ts';
import { jobLifeMsMax, programBytesMax } from '../../../protocol/params.ts';
import { type Semaphore, semaphore } from '../../base/async.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';

export const batchMissingCode = 'TABLE_BATCH_MISSING';

/** Per source: how many transactions may fetch their inputs concurrently, and how many may wait. */
const sourceFetchCountMax = 2;
const sourceWaitingCountMax = 64;
/** For all peers without a seat together, because their transactions wait even after they have left. */
const othersWaitingCountMax = 256;
/**
 * A fetch holds its blob in memory, so only a few fetches above this size run at once: this many for
 * seats and local clients, and as many for all other peers, whose identities are free.
 */
const smallBytesMax = 1024 * 1024;
const largeFetchCountMax = 3;

type NamedInput = { readonly cid: Uint8Array; readonly bytesMax: number };

export type BatchGateDeps = {
  readonly blobs: Pick<Blobs, 'storedBytes'>;
  /** Asks `first` before other peers. Rejects if no peer provides the blob. */
  readonly fetch: (input: NamedInput, first: string | null, signal: AbortSignal) => Promise<void>;
};

/** The peer that sent a transaction, and whether it has proved that it holds a seat. */
export type GossipSource = { readonly peer: string; readonly isSeat: boolean };

export type BatchGate = {
  /** Whether a transaction refers to a batch or program that is missing locally or is too large. */
  readonly lacks: (signed: SignedTransaction) => boolean;
  /**
   * Fetches the transaction's missing inputs. Returns false if the fetch fails, if the source has too
   * many transactions waiting, or if this one is already waiting.
   * @param source - Null for a client.
   */
  readonly bring: (signed: SignedTransaction, source: GossipSource | null) => Promise<boolean>;
  readonly stop: () => Promise<void>;
};

function inputsOf({ transaction }: SignedTransaction): readonly NamedInput[] {
  const inputs: NamedInput[] = [];
  for (const action of transaction.actions) {
    if (action.kind !== 'table' || !('expected' in action.change)) continue;
    const { program } = action.change;
    const batch = action.change.kind === 'apply' ? action.change.batch : null;
    if (batch !== null) inputs.push({ cid: batch.cid, bytesMax: batch.bytes });
    if (program !== null) inputs.push({ cid: program, bytesMax: programBytesMax });
  }
  return inputs;
}

export function createBatchGate({ blobs, fetch }: BatchGateDeps): BatchGate {
  const stopped = new AbortController();
  const largeOfSeats = semaphore(largeFetchCountMax);
  const largeOfOthers = semaphore(largeFetchCountMax);
  const sources = new Map<
    string | null,
    { places: Semaphore; waiting: Map<string, Promise<void>> }
  >();
  let othersWaiting = 0;
  const isMissing = ({ cid, bytesMax }: NamedInput): boolean =>
    (blobs.storedBytes(cid) ?? Number.POSITIVE_INFINITY) > bytesMax;
  const lacks: BatchGate['lacks'] = (signed) => inputsOf(signed).some(isMissing);

  const fetchAll = async (
    signed: SignedTransaction,
    source: GossipSource | null,
    places: Semaphore,
  ) => {
    const large = source?.isSeat === false ? largeOfOthers : largeOfSeats;
    const signal = AbortSignal.any([stopped.signal, AbortSignal.timeout(jobLifeMsMax)]);
    const release = await places.take(signal);
    try {
      for (const input of inputsOf(signed).filter(isMissing)) {
        if (!isCid(input.cid)) return;
        const releaseLarge = input.bytesMax > smallBytesMax ? await large.take(signal) : undefined;
        await fetch(input, source?.peer ?? null, signal).finally(releaseLarge);
      }
    } finally {
      release();
    }
  };
  return {
    lacks,
    bring: async (signed, source) => {
      mark('B26');
      const id = transactionHexId(signed.transaction);
      const peer = source?.peer ?? null;
      const own = sources.get(peer) ?? {
        places: semaphore(sourceFetchCountMax),
        waiting: new Map(),
      };
      if (own.waiting.has(id) || own.waiting.size >= sourceWaitingCountMax) return false;
      const isOther = source?.isSeat === false;
      if (isOther && othersWaiting >= othersWaitingCountMax) return false;
      if (isOther) othersWaiting += 1;
      // Fetch errors are ignored: all that matters is whether the inputs are available afterward.
      const work = fetchAll(signed, source, own.places).catch(() => undefined);
      sources.set(peer, own);
      own.waiting.set(id, work);
      await work;
      if (isOther) othersWaiting -= 1;
      own.waiting.delete(id);
      if (own.waiting.size === 0) sources.delete(peer);
      return !stopped.signal.aborted && !lacks(signed);
    },
    stop: async () => {
      stopped.abort();
      await Promise.all([...sources.values()].flatMap(({ waiting }) => [...waiting.values()]));
    },
  };
}
