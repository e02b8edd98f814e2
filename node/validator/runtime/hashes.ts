/** Selects the fastest hash implementations available on this host. */
import { hash } from 'node:crypto';
import { installSha256 } from '../../../protocol/crypto/hash.ts';
import { installSha512 } from '../../../protocol/crypto/point.ts';
import { installPairHasher } from '../../../protocol/merkle/map-node.ts';
import { nativeSha256 } from '../../base/crypto.ts';

/**
 * Returns whether the state map hashes nodes in batches, which nearly halves the processor time of its
 * updates. That addon is not built for every system.
 */
export async function installHashes(): Promise<boolean> {
  installSha256(nativeSha256);
  // Copied, because some methods of a Buffer share its memory.
  installSha512((bytes) => new Uint8Array(hash('sha512', bytes, 'buffer')));
  const addon = await import('@chainsafe/hashtree').catch(() => null);
  installPairHasher(addon?.hashInto);
  return addon !== null;
}
