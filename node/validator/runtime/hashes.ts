/** Selects the fastest hash and signature implementations available on this host. */
import { installSha256 } from '../../../protocol/crypto/hash.ts';
import { installPairHasher } from '../../../protocol/merkle/map-node.ts';
import {
  type CurveLibrary,
  hostLibrary,
  installCurveLibrary,
  nativeSha256,
} from '../../base/crypto.ts';
import { openSodium } from '../../base/sodium.ts';

let library: CurveLibrary | undefined;

/** Returns whether the state map hashes nodes in batches. That addon is not built for every system. */
export async function installHashes(): Promise<boolean> {
  installSha256(nativeSha256);
  library ??= openSodium() ?? hostLibrary;
  installCurveLibrary(library);
  const addon = await import('@chainsafe/hashtree').catch(() => null);
  installPairHasher(addon?.hashInto);
  return addon !== null;
}
