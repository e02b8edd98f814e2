/** Converts a replica's storage effects into database changes, and reads the records back. */
import { mark } from '../../protocol/assert.ts';
import { concatBytes } from '../../protocol/bytes.ts';
import {
  type Certificate,
  certificateCodec,
  type Vote,
  voteCodec,
} from '../../protocol/consensus/message.ts';
import { uint64 } from '../../protocol/crypto/hash.ts';
import { jobId, signedJobCodec } from '../../protocol/job/job.ts';
import { signedStatementCodec, statementKinds } from '../../protocol/job/statement.ts';
import { headerHash } from '../../protocol/ledger/header.ts';
import type { Effect } from '../../protocol/replica/effect.ts';
import {
  type SealedBlock,
  sealedBlockCodec,
  syncResponseCodec,
} from '../../protocol/replica/wire.ts';
import type { Bucket, Store, StoreChange } from '../interfaces.ts';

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
    case 'finalize': {
      const changes: StoreChange[] = [];
      for (const block of effect.blocks) {
        const key = uint64(block.header.height);
        changes.push({ bucket: 'block', key, value: sealedBlockCodec.encode(block) });
        changes.push({ bucket: 'height', key: headerHash(block.header), value: key });
      }
      const key = uint64(effect.chain.header.height);
      const { certificate, overrun } = effect;
      if (overrun.length === 0)
        changes.push({ bucket: 'certificate', key, value: certificateCodec.encode(certificate) });
      else {
        const answer = { kind: 'final', blocks: overrun, certificate } as const;
        changes.push({ bucket: 'overrun', key, value: syncResponseCodec.encode(answer) });
      }
      return changes;
    }
    default:
      return [];
  }
}

/** The final block at a height, or null. */
export async function readBlock(store: Store, height: number): Promise<SealedBlock | null> {
  const bytes = await store.get('block', uint64(height));
  return bytes === null ? null : sealedBlockCodec.decode(bytes);
}

/** The height of a final block, by its hash. */
export async function readHeight(store: Store, hash: Uint8Array): Promise<number | null> {
  const bytes = await store.get('height', hash);
  if (bytes === null) return null;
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

// Iterates over a bucket of the store, page by page.

/** Number of entries in a page. */
const pageCount = 4_096;

/** Entries between two keys in ascending order; may include entries that are written meanwhile. */
export async function* pages(
  store: Store,
  bucket: Bucket,
  from: Uint8Array,
  to?: Uint8Array,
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
