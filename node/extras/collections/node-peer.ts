/** A peer in Node. */
import { installSha256 } from '../../../protocol/crypto/hash.ts';
import { nativeKeys, nativeSha256, nativeSuite } from '../../base/crypto.ts';
import { type LocalPeer, openPeer, type PeerOptions } from './peer.ts';

/** Like `openPeer`, but with the host's native cryptography, which is many times faster. */
export function openNodePeer(options: PeerOptions = {}): LocalPeer {
  installSha256(nativeSha256);
  return openPeer({ crypto: { signer: nativeKeys, verify: nativeSuite.verify }, ...options });
}
