/** Converts a replica's storage effects into database changes, and reads the records back. */
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes } from '../../../../protocol/bytes.ts';
import {
  type Certificate,
  certificateCodec,
  type Vote,
  voteCodec,
} from '../../../../protocol/consensus/message.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { jobId, signedJobCodec } from '../../../../protocol/job/job.ts';
import { signedStatementCodec, statementKinds } from '../../../../protocol/job/statement.ts';
import { headerHash } from '../../../../protocol/ledger/header.ts';
import type { Effect } from '../../../../protocol/replica/effect.ts';
import {
  type SealedBlock,
  sealedBlockCodec,
  syncResponseCodec,
} from '../../../../protocol/replica/wire.ts';
import type { Bucket, Store, StoreChange } from '../../../base/interfaces.ts';

const voteKinds = ['notar', 'skip', 'final'] as const;

/** Conflicting votes have different keys, so the log keeps both as evidence. */
function voteKey({ epoch, view, kind, block }: Vote): Uint8Array {
  const place = concatBytes(uint64(epoch), uint64(view), Uint8Array.of(voteKinds.indexOf(kind)));
  mark('B2');
  return concatBytes(place, block);
}

/** Whether a vote is in our log. Every vote of our own is stored there before it is sent (B1). */
export async function hasVote(store: Store, vote: Vote): Promise<boolean> {
  return (await store.get('vote', voteKey(vote))) !== null;
}

/** The database changes for an effect; none if it stores nothing. */
export function storeChanges(effect: Effect): readonly StoreChange[] {
  switch (effect.kind) {
    case 'log-vote':
      return [{ bucket: 'vote', key: voteKey(effect.vote), value: voteCodec.encode(effect.vote) }];
    case 'log-certificate': {
      const { view, kind } = effect.certificate;
      const key = concatBytes(uint64(view), Uint8Array.of(voteKinds.indexOf(kind)));
      return [{ bucket: 'ballot', key, value: certificateCodec.encode(effect.certificate) }];
    }
    case 'log-statement': {
      const { kind, drawId, job, lane } = effect.signed.statement;
      const place = Uint8Array.of(statementKinds.indexOf(kind));
      const key = concatBytes(job, drawId, uint64(lane), place);
      return [{ bucket: 'statement', key, value: signedStatementCodec.encode(effect.signed) }];
    }
    case 'log-proposal': {
      const key = uint64(effect.block.header.view);
      return [{ bucket: 'proposal', key, value: sealedBlockCodec.encode(effect.block) }];
    }
    case 'store-block': {
      const { header } = effect.block;
      const key = concatBytes(uint64(header.view), headerHash(header));
      return [{ bucket: 'tree', key, value: sealedBlockCodec.encode(effect.block) }];
    }
    case 'store-job': {
      const key = jobId(effect.signed.job);
      return [{ bucket: 'job', key, value: signedJobCodec.encode(effect.signed) }];
    }
    case 'finalize':
      return [...blockChanges(effect.blocks), finalityChange(effect)];
    default:
      return [];
  }
}

/** The rows of final blocks. */
export function blockChanges(blocks: readonly SealedBlock[]): readonly StoreChange[] {
  return blocks.flatMap((block): StoreChange[] => {
    const key = uint64(block.header.height);
    return [
      { bucket: 'block', key, value: sealedBlockCodec.encode(block) },
      { bucket: 'height', key: headerHash(block.header), value: key },
    ];
  });
}

/** A final chain with the proof that it is final. */
export type CertifiedChain = Pick<
  Extract<Effect, { kind: 'finalize' }>,
  'chain' | 'certificate' | 'overrun'
>;

/** The row that makes a chain the stored final chain. */
export function finalityChange({ chain, certificate, overrun }: CertifiedChain): StoreChange {
  const key = uint64(chain.header.height);
  if (overrun.length === 0)
    return { bucket: 'certificate', key, value: certificateCodec.encode(certificate) };
  const value = syncResponseCodec.encode({ kind: 'final', blocks: overrun, certificate });
  return { bucket: 'overrun', key, value };
}

/** The final block at a height, or null. */
export async function readBlock(store: Store, height: number): Promise<SealedBlock | null> {
  const bytes = await store.get('block', uint64(height));
  return bytes === null ? null : sealedBlockCodec.decode(bytes);
}

/** The height of a final block, by its hash. */
export async function readHeight(store: Store, hash: Uint8Array): Promise<number | null> {
  const bytes = await store.get('height', hash);
  return bytes === null ? null : readUint64(bytes);
}

/** The number in the first eight bytes of a key or a value. */
export function readUint64(bytes: Uint8Array): number {
  return Number(new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0));
}

/** The Final certificate of a height; null if the block became final through a later one. */
export async function readCertificate(store: Store, height: number): Promise<Certificate | null> {
  const bytes = await store.get('certificate', uint64(height));
  return bytes === null ? null : certificateCodec.decode(bytes);
}

/** Proves that the end of an epoch is final: the blocks above it, and a certificate for the last one. */
export type EpochEndProof = {
  readonly blocks: readonly SealedBlock[];
  readonly certificate: Certificate;
};

/** The proof for a height; null if that block ended no epoch, or became final without blocks above it. */
export async function readOverrun(store: Store, height: number): Promise<EpochEndProof | null> {
  const bytes = await store.get('overrun', uint64(height));
  const answer = bytes === null ? null : syncResponseCodec.decode(bytes);
  if (answer?.kind !== 'final' || answer.certificate === null) return null;
  return { blocks: answer.blocks, certificate: answer.certificate };
}

/** The smallest key above all keys with this prefix. */
export function keyAfterPrefix(prefix: Uint8Array): Uint8Array {
  const next = prefix.slice();
  for (let at = next.length - 1; at >= 0; at--) {
    if (next[at]! < 255) {
      next[at]! += 1;
      return next.subarray(0, at + 1);
    }
  }
  return concatBytes(prefix, new Uint8Array(64).fill(255));
}

/** Entries between two keys in ascending order; may include entries that are written meanwhile. */
export async function* pages(
  store: Store,
  bucket: Bucket,
  from: Uint8Array,
  to?: Uint8Array,
  pageCount = 4_096,
): AsyncGenerator<readonly (readonly [Uint8Array, Uint8Array])[]> {
  for (let start = from; ; ) {
    const page = await store.range(bucket, {
      from: start,
      limit: pageCount,
      ...(to === undefined ? {} : { to }),
    });
    yield page;
    if (page.length < pageCount) return;
    // The next possible key: the same one with an additional zero byte.
    start = concatBytes(page.at(-1)![0], Uint8Array.of(0));
  }
}
