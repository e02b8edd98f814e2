/** Chooses the fastest SHA-256 of this host for a node. */
import { installSha256 } from '../../protocol/crypto/hash.ts';
import { installPairHasher } from '../../protocol/merkle/map-node.ts';
import { nativeSha256 } from '../crypto.ts';

/** Returns whether the state map hashes many nodes at once: that addon is not built for every system. */
export async function installHashes(): Promise<boolean> {
  installSha256(nativeSha256);
  const addon = await import('@chainsafe/hashtree').catch(() => null);
  installPairHasher(addon?.hashInto);
  return addon !== null;
}
