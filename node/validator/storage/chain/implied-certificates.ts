/** Deletes most Final certificates, because a certificate also proves that all earlier blocks are final. */
import { mark } from '../../../../protocol/assert.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import type { Header } from '../../../../protocol/ledger/header.ts';
import { type SealedBlock, sealedBlockCodec } from '../../../../protocol/replica/wire.ts';
import { featuresOf } from '../../../../protocol/versions.ts';
import type { StoreChange } from '../../../base/interfaces.ts';

/** A peer on the slowest line gets this many bytes of blocks at once (Y4), and needs a certificate for them. */
export const stretchBytesMin = 16 * 1024;
/** Snapshots begin at one of the last 16 certificates, so those must still be there. */
export const delayedCount = 32;

type Finalized = {
  readonly blocks: readonly SealedBlock[];
  readonly overrun: readonly SealedBlock[];
};

/**
 * Returns a function that gives the deletions for each batch of final blocks. Its memory is not stored, so
 * a restart only leaves a few more certificates.
 * @see spec/protocol/storage.md B47
 */
export function impliedCertificates(): (finalized: Finalized) => readonly StoreChange[] {
  const implied: number[] = [];
  let last: Header | null = null;
  // The bytes of the blocks after the last certificate that stays.
  let spanBytes = 0;
  return ({ blocks, overrun }) => {
    const { header } = blocks.at(-1)!;
    // Networks with earlier rules keep showing the signers of old blocks.
    if (!featuresOf(header.version ?? 1).certificateLanes) return [];
    const bytes = blocks.reduce((sum, block) => sum + sealedBlockCodec.encode(block).length, 0);
    const previous = last;
    last = header;
    spanBytes += bytes;
    // A peer can verify only the certificates of its own epoch.
    const isImplied =
      previous?.epoch === header.epoch &&
      previous.height + blocks.length === header.height &&
      overrun.length === 0 &&
      spanBytes <= stretchBytesMin;
    if (isImplied) implied.push(previous.height);
    else spanBytes = bytes;
    if (implied.length <= delayedCount) return [];
    mark('B47');
    return [{ bucket: 'certificate', key: uint64(implied.shift()!), value: null }];
  };
}
