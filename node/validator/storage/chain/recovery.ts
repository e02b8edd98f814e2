/** Reads what a node stored, so that it continues where it stopped. */

import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, hex, sameBytes } from '../../../../protocol/bytes.ts';
import { type Codec, tryDecode } from '../../../../protocol/codec/codec.ts';
import {
  type Certificate,
  certificateCodec,
  voteCodec,
  voteMessage,
} from '../../../../protocol/consensus/message.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { type SignedJob, signedJobCodec } from '../../../../protocol/job/job.ts';
import { type SignedStatement, signedStatementCodec } from '../../../../protocol/job/statement.ts';
import type { ChainState, LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { headerHash } from '../../../../protocol/ledger/header.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { frontierRoot } from '../../../../protocol/merkle/list.ts';
import { leavesOf, mapRoot, type StateMap } from '../../../../protocol/merkle/map.ts';
import { mapBuilder } from '../../../../protocol/merkle/map-builder.ts';
import { leafKey } from '../../../../protocol/merkle/map-node.ts';
import { type Kept, nothingKept } from '../../../../protocol/replica/boot.ts';
import { openDrawHeights } from '../../../../protocol/replica/duty.ts';
import { type SealedBlock, sealedBlockCodec } from '../../../../protocol/replica/wire.ts';
import type { Bucket, Store } from '../../../base/interfaces.ts';
import { StorageError } from '../error.ts';
import { readFence } from './fence.ts';
import { readFrontier } from './history.ts';
import {
  type EpochEndProof,
  keyAfterPrefix,
  pages,
  readBlock,
  readCertificate,
  readOverrun,
  readUint64,
} from './records.ts';

type KeyListener = (key: Uint8Array) => void;

/**
 * Reads everything that a replica needs to resume. If the stored state does not match the stored final
 * header, the store is damaged and must not be used.
 * @param seat - The seat that the stored votes must belong to; null for an observer, which has none.
 * @param noteKey - Called with each key of the state.
 * @param written - The state, if this process has just written all of it.
 * @throws StorageError STORE_CORRUPT, STORE_OTHER_SEAT
 */
export async function readKept(
  store: Store,
  directory: string,
  seat?: number | null,
  noteKey: KeyListener = () => undefined,
  written: StateMap | null = null,
): Promise<Kept> {
  try {
    if (seat !== undefined) await refuseOtherSeat(store, directory, seat);
    const top = await readFinal(store, noteKey, written);
    if (top === 'damaged') throw new StorageError({ code: 'STORE_CORRUPT', directory });
    const view = top === null ? 0 : top.final.header.view;
    // If this epoch has ended, the votes of the next epoch have higher views as well.
    const from = concatBytes(uint64(top === null ? 0 : top.final.header.epoch), uint64(view + 1));
    const votes = await readAll(store, 'vote', voteCodec, from);
    const certificates = await readAll(store, 'ballot', certificateCodec, uint64(view));
    const blocks = [
      ...(await readAll(store, 'proposal', sealedBlockCodec, uint64(view + 1))),
      ...(await readAll(store, 'tree', sealedBlockCodec, uint64(view + 1))),
    ];
    mark('B8');
    const fence = await readFence(store);
    const above = { votes, certificates, blocks: distinct(blocks), ...(fence && { fence }) };
    if (top === null) return { ...nothingKept, ...above };
    return { ...top, ...above, ...(await readOpenJobs(store, top.final)) };
  } catch (error) {
    if (error instanceof StorageError) throw error;
    throw new StorageError({ code: 'STORE_CORRUPT', directory }, { cause: error });
  }
}

/**
 * Refuses another seat's store: without its own votes, a seat could vote twice.
 * @throws STORE_OTHER_SEAT
 */
async function refuseOtherSeat(
  store: Store,
  directory: string,
  expected: number | null,
): Promise<void> {
  const [last] = await store.range('vote', { reverse: true, limit: 1 });
  const found = last === undefined ? expected : voteCodec.decode(last[1]).seat;
  if (found !== null && found !== expected)
    throw new StorageError({ code: 'STORE_OTHER_SEAT', directory, found, expected });
}

/**
 * The same check for networks where seat numbers change: the last vote must not be signed by another key
 * that is still in the state. A key that has left the state has nothing open anymore.
 * @param key - The key that the node is started with; null for an observer.
 * @throws StorageError STORE_OTHER_SEAT
 */
export async function refuseOtherKey(
  store: Store,
  directory: string,
  key: Uint8Array | null,
  { map }: ChainState,
  { network, suite }: LedgerRules,
): Promise<void> {
  const [last] = await store.range('vote', { reverse: true, limit: 1 });
  const vote = last === undefined ? null : tryDecode(voteCodec, last[1]);
  if (vote === null) return;
  const cursor = new StateCursor(map);
  const message = voteMessage(network, vote, vote.seat);
  const signer = cursor
    .sets()
    .flatMap(({ seats }) => cursor.seats(seats)![vote.seat] ?? [])
    .find(({ publicKey }) => suite.verify(publicKey, message, vote.signature));
  if (signer === undefined || (key !== null && sameBytes(key, signer.publicKey))) return;
  const keys = { found: hex(signer.publicKey), expected: key && hex(key) };
  throw new StorageError({
    code: 'STORE_OTHER_SEAT',
    directory,
    found: vote.seat,
    expected: null,
    keys,
  });
}

type Final = { readonly final: ChainState; readonly finalCertificate: Certificate };

/** The final chain; null if the store has none. */
async function readFinal(
  store: Store,
  noteKey: KeyListener,
  written: StateMap | null,
): Promise<Final | 'damaged' | null> {
  const height = await readFinalHeight(store);
  if (height === 0) return null;
  const overrun = await readOverrun(store, height);
  const finalCertificate = overrun?.certificate ?? (await readCertificate(store, height));
  if (finalCertificate === null) return 'damaged';
  const block = await readBlock(store, height);
  const history = await readFrontier(store, height);
  if (block === null || history === null) return 'damaged';
  const { header } = block;
  const hash = headerHash(header);
  const map = written ?? (await readMap(store, noteKey));
  for (const leaf of leavesOf(written?.top ?? null)) noteKey(leafKey(leaf));
  mark('B7');
  const fits =
    sameBytes(certifiedHash(hash, overrun), finalCertificate.block) &&
    sameBytes(frontierRoot(history), header.historyRoot) &&
    sameBytes(mapRoot(map), header.stateRoot);
  return fits ? { final: { header, hash, map, history }, finalCertificate } : 'damaged';
}

async function lastHeight(store: Store, bucket: Bucket): Promise<number> {
  const [last] = await store.range(bucket, { reverse: true, limit: 1 });
  return last === undefined ? 0 : readUint64(last[0]);
}

/** The height of the stored final block; 0 if there is none. */
export async function readFinalHeight(store: Store): Promise<number> {
  return Math.max(await lastHeight(store, 'certificate'), await lastHeight(store, 'overrun'));
}

/** The hash that a final block's certificate refers to: its own, or that of the last block above it. */
function certifiedHash(hash: Uint8Array, overrun: EpochEndProof | null): Uint8Array {
  let link = hash;
  for (const { header } of overrun?.blocks ?? [])
    link = sameBytes(header.parent, link) ? headerHash(header) : new Uint8Array(0);
  return link;
}

/** Reads the stored state without checking it. */
export async function readMap(
  store: Store,
  noteKey: KeyListener = () => undefined,
): Promise<StateMap> {
  const builder = mapBuilder();
  for await (const page of pages(store, 'state', new Uint8Array(0)))
    for (const [key, value] of page) {
      noteKey(key);
      builder.add(key, value);
    }
  return builder.finish();
}

/** The open jobs at the final block, our statements about them, and the beacons that drew them. */
async function readOpenJobs(
  store: Store,
  final: ChainState,
): Promise<Pick<Kept, 'jobs' | 'statements' | 'beacons'>> {
  const jobs: SignedJob[] = [];
  const statements: SignedStatement[] = [];
  for (const id of new StateCursor(final.map).open()) {
    mark('B9');
    const bytes = await store.get('job', id);
    if (bytes !== null) jobs.push(signedJobCodec.decode(bytes));
    statements.push(
      ...(await readAll(store, 'statement', signedStatementCodec, id, keyAfterPrefix(id))),
    );
  }
  const beacons = new Map<number, Uint8Array>();
  for (const height of openDrawHeights(final)) {
    const block = await readBlock(store, height);
    if (block !== null) beacons.set(height, block.header.beacon);
  }
  return { jobs, statements, beacons };
}

async function readAll<T>(
  store: Store,
  bucket: Bucket,
  { decode }: Codec<T>,
  from: Uint8Array,
  to?: Uint8Array,
): Promise<readonly T[]> {
  const found: T[] = [];
  for await (const page of pages(store, bucket, from, to))
    for (const [, value] of page) found.push(decode(value));
  return found;
}

function distinct(blocks: readonly SealedBlock[]): readonly SealedBlock[] {
  return [...new Map(blocks.map((block) => [hex(headerHash(block.header)), block])).values()];
}
