/** Collects the data for a receipt: blocks from the store and results from peers. */

import { type LaneLeaf, laneLeafCodec } from '../../../protocol/algebra/result.ts';
import { assert } from '../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import type { Certificate } from '../../../protocol/consensus/message.ts';
import type { Digest } from '../../../protocol/crypto/hash.ts';
import type { SignedJob } from '../../../protocol/job/job.ts';
import { jobsIn, statementsIn } from '../../../protocol/ledger/block.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import type { Header } from '../../../protocol/ledger/header.ts';
import { type JobRecord, recordCodec } from '../../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { type Recent, recent } from '../../../protocol/lru.ts';
import { listBlobBytesMax, readListStretches } from '../../../protocol/merkle/blob.ts';
import { listCid } from '../../../protocol/merkle/cid.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { programBytesMax, valueBytesMax } from '../../../protocol/params.ts';
import { ReceiptError } from '../../../protocol/receipt/error.ts';
import type { Handover } from '../../../protocol/receipt/handover.ts';
import type { History } from '../../../protocol/receipt/inclusion.ts';
import { neededHeights } from '../../../protocol/receipt/job/heights.ts';
import {
  type ChainPieces,
  issueLaneProof,
  issueReceipt,
  type LanePiece,
} from '../../../protocol/receipt/job/issue.ts';
import { laneProofCodec } from '../../../protocol/receipt/job/lane-proof.ts';
import { omitsProgram } from '../../../protocol/receipt/job/named-program.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { issueStateProof, stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import type { SealedBlock } from '../../../protocol/replica/wire.ts';
import { runInSlices } from '../../base/async.ts';
import type { Store } from '../../base/interfaces.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import { readHandovers } from '../storage/chain/handovers.ts';
import { readHistory, rememberHistory } from '../storage/chain/history.ts';
import { HistoryError, readHistoryStart } from '../storage/chain/history-limit.ts';
import { readEnded, readJobLog, readSignedJob } from '../storage/chain/jobs.ts';
import { readBlock } from '../storage/chain/records.ts';
import { readTableJob } from '../storage/chain/table-jobs.ts';

/** What a node provides in order to issue a receipt. */
export type ReceiptDeps = {
  readonly genesis: Genesis;
  readonly store: Store;
  readonly blobs: Blobs;
  readonly chain: ChainState;
  readonly certificate: Certificate;
  readonly fetch: (cid: Uint8Array, bytesMax: number) => Promise<void>;
};

/** The bytes of a job's receipt. @throws ReceiptError, or a network's error for missing values. */
export async function makeReceipt(job: Uint8Array, deps: ReceiptDeps): Promise<Uint8Array> {
  const { record, pieces } = await readChainPieces(job, deps);
  const own = pieces.body(record.includedHeight);
  const signed = jobsIn(own ?? []).find(({ id }) => sameBytes(id, job))?.signed;
  if (own !== null && signed === undefined) {
    const indexed = await readTableJob(deps.store, job);
    throw new ReceiptError({
      code: 'RECEIPT_OF_MACHINE',
      ...(indexed && { table: hex(indexed.table) }),
    });
  }
  const lanes = await lanePieces(record, deps);
  const program = signed === undefined ? null : await programOf(signed, deps);
  return receiptCodec.encode(
    issueReceipt({ ...pieces, lanes, program: program ?? new Uint8Array(0) }),
  );
}

type ChainDeps = Omit<ReceiptDeps, 'blobs' | 'fetch'>;

/** The proof of who computed a job. It needs nothing from peers. @throws ReceiptError, HistoryError */
export async function makeLaneProof(job: Uint8Array, deps: ChainDeps): Promise<Uint8Array> {
  const { pieces, signed } = await readChainPieces(job, deps);
  if (signed === null) throw new ReceiptError({ code: 'RECEIPT_PIECE_MISSING', piece: 'the job' });
  const indexed = await readTableJob(deps.store, job);
  return laneProofCodec.encode(issueLaneProof(pieces, signed, indexed?.proved ?? null));
}

async function readChainPieces(
  job: Uint8Array,
  { chain, certificate, store, genesis }: ChainDeps,
): Promise<{ record: JobRecord; signed: SignedJob | null; pieces: ChainPieces }> {
  const end = await readEnded(store, job);
  const record =
    end === null ? new StateCursor(chain.map).job(job) : recordCodec.decode(end.record);
  const historyStart = await readHistoryStart(store);
  if ((record === null ? 1 : (record.ended ?? Infinity)) < historyStart)
    throw new HistoryError('the receipt of this job', historyStart);
  if (record === null) throw new ReceiptError({ code: 'RECEIPT_PIECE_MISSING', piece: 'the job' });
  const ended = record.ended ?? record.includedHeight;
  // On a slow disk, the batch with the job's end may land after `chain` was chosen.
  if (ended > chain.header.height)
    throw new ReceiptError({ code: 'RECEIPT_PIECE_MISSING', piece: 'the block that ends the job' });
  const own = await load(store, record.includedHeight);
  // The ledger's own jobs are in no block.
  const signed =
    jobsIn(own?.items ?? []).find(({ id }) => sameBytes(id, job))?.signed ??
    (await readSignedJob(store, job));
  const anchorHeight = signed?.job.anchorHeight ?? 0;
  const heights = neededHeights({ record, ended, anchorHeight });
  const headers = new Map<number, Header>();
  for (const height of heights) {
    const block = await load(store, height);
    if (block !== null) headers.set(height, block.header);
  }
  const statements = await statementsOf(job, record, ended, store);
  const below = heights.filter((height) => height < chain.header.height);
  const pieces: ChainPieces = {
    genesis,
    jobId: job,
    final: chain.header,
    certificate,
    map: chain.map,
    ...(end === null ? {} : { ended: end }),
    history: await readHistory(store, chain.header.height, [0, ...below]),
    handovers: await readHandovers(store, chain.header.epoch),
    header: (height) => headers.get(height) ?? null,
    statementHeights: [...statements.keys()],
    body: (height) =>
      height === record.includedHeight ? (own?.items ?? null) : (statements.get(height) ?? null),
  };
  return { record, signed, pieces };
}

/** Reads a final block, and cross-checks its root with a second implementation. */
async function load(store: Store, height: number): Promise<SealedBlock | null> {
  const block = await readBlock(store, height);
  assert(
    block === null ||
      block.items.length === 0 ||
      sameBytes(listRoot(block.items), block.header.itemsRoot),
    'a stored body has the root of its header',
  );
  return block;
}

/**
 * The block items that are statements about a job, by height. Blocks are loaded one at a time and only
 * these items are kept, because a job may span more blocks than fit in memory.
 */
async function statementsOf(
  job: Uint8Array,
  { includedHeight, lanes }: JobRecord,
  ended: number,
  store: Store,
): Promise<ReadonlyMap<number, readonly Uint8Array[]>> {
  const gather = async (
    heights: Iterable<number>,
  ): Promise<ReadonlyMap<number, readonly Uint8Array[]> | null> => {
    const kept = new Map<number, readonly Uint8Array[]>();
    const open = lanes.map(({ logSize }) => logSize);
    for (const height of heights) {
      const block = await load(store, height);
      if (block === null) return null;
      const about = statementsIn(block.items).filter(({ signed }) =>
        sameBytes(signed.statement.job, job),
      );
      for (const { signed } of about) {
        const { lane } = signed.statement;
        if (lane in open) open[lane]! -= 1;
      }
      const items = about.map(({ place }) => block.items[place]!);
      if (items.length > 0) kept.set(height, items);
    }
    return open.every((rest) => rest === 0) ? kept : null;
  };
  const first = includedHeight + 1;
  const known = await readJobLog(store, job, first, ended);
  // A store created before heights were indexed lacks some of them. The log sizes reveal that.
  return (await gather(known)) ?? (await gather(range(first, ended))) ?? new Map();
}

function* range(first: number, last: number): Generator<number> {
  for (let height = first; height <= last; height++) yield height;
}

async function programOf(
  signed: SignedJob,
  { blobs, fetch }: ReceiptDeps,
): Promise<Uint8Array | null> {
  if (omitsProgram(signed.job)) return null;
  await fetch(signed.job.program, programBytesMax);
  return blobs.read(signed.job.program);
}

/** The leaves and value of each accepted lane, fetched by content id from any node that has them. */
export async function lanePieces(
  record: JobRecord,
  { blobs, fetch }: Pick<ReceiptDeps, 'blobs' | 'fetch'>,
): Promise<readonly LanePiece[]> {
  const pieces: LanePiece[] = [];
  for (const { claim } of record.lanes) {
    if (claim === null) continue;
    const cid = listCid(claim.laneRoot);
    await fetch(cid, listBlobBytesMax);
    const bytes = await blobs.read(cid);
    const list = bytes === null ? null : await runInSlices(readListStretches(cid, bytes));
    const leaves: LaneLeaf[] = Array.from({ length: list?.count ?? 0 }, (_, at) =>
      laneLeafCodec.decode(list!.entry(at)),
    );
    if (claim.valueCid !== null) await fetch(claim.valueCid, valueBytesMax);
    const value = claim.valueCid === null ? null : await blobs.read(claim.valueCid);
    pieces.push({ leaves, value });
  }
  return pieces;
}

// Issues a proof of the value of a key in the node's last final state.

/** What a node provides in order to issue a state proof. */
export type StateProofDeps = {
  readonly genesis: Genesis;
  readonly store: Store;
  /** The last final chain, which must be completely stored. */
  readonly chain: ChainState;
  /** The Final votes for its header; null at height 0. */
  readonly certificate: Certificate | null;
};

/** The empty history before height 0. */
const noHistory: History = { hash: () => null, subtree: () => null };

type ProofAnchors = Pick<Parameters<typeof issueStateProof>[0], 'history' | 'handovers'>;
/** The reads in progress. All orders of a group ask for their receipts at the same moment. */
const anchorReads = new WeakMap<ChainState, Promise<ProofAnchors>>();

/** What earlier proofs have read from a store. With it, the next block's proofs normally read nothing. */
type KnownAnchors = {
  readonly hashes: Recent<Digest>;
  handovers: { readonly epoch: number; readonly list: readonly Handover[] } | null;
};
const knownAnchors = new WeakMap<Store, KnownAnchors>();
const anchorHashCountMax = 256;

function readAnchors(store: Store, chain: ChainState): Promise<ProofAnchors> {
  const { height, epoch } = chain.header;
  const known = knownAnchors.get(store) ?? { hashes: recent(anchorHashCountMax), handovers: null };
  knownAnchors.set(store, known);
  const read = async (): Promise<ProofAnchors> => {
    if (known.handovers?.epoch !== epoch)
      known.handovers = { epoch, list: await readHandovers(store, epoch) };
    const handovers = known.handovers.list;
    rememberHistory(known.hashes, chain);
    const history = height === 0 ? noHistory : await readHistory(store, height, [0], known.hashes);
    return { handovers, history };
  };
  if (!anchorReads.has(chain))
    anchorReads.set(
      chain,
      read().finally(() => anchorReads.delete(chain)),
    );
  return anchorReads.get(chain)!;
}

/**
 * The bytes of the proof, of presence or of absence, under the header of the final chain.
 * @throws StateProofError `STATE_PROOF_NOTHING_FINAL`, `STATE_PROOF_KEY_TOO_LONG`,
 *   `STATE_PROOF_PIECE_MISSING`; StorageError.
 */
export async function stateProofOf(
  key: Uint8Array,
  { genesis, store, chain, certificate }: StateProofDeps,
): Promise<Uint8Array> {
  const { header, map } = chain;
  const pieces = {
    genesis,
    key,
    final: header,
    certificate,
    map,
    ...(await readAnchors(store, chain)),
  };
  return stateProofCodec.encode(issueStateProof(pieces));
}
