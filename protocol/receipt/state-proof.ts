/** The proof of one state entry: its format, how it is issued and read. */

import { assert, mark } from '../assert.ts';
import { sameBytes } from '../brand.ts';
import { type Codec, codec } from '../codec/codec.ts';
import { CodecError } from '../codec/error.ts';
import {
  bytesUpTo,
  extended,
  fixedBytes,
  list,
  nullable,
  type ShapeOf,
  text,
  uint,
} from '../codec/schema.ts';
import type { Certificate } from '../consensus/message.ts';
import { laneCodec } from '../lane/revealed/lane.ts';
import { type Genesis, genesisCodec } from '../ledger/genesis.ts';
import { type Header, headerHash, headerShape } from '../ledger/header.ts';
import { recordCodec } from '../ledger/jobs/record.ts';
import { listProofShape } from '../merkle/list.ts';
import { mapGet, mapPath, mapRoot, type StateMap } from '../merkle/map.ts';
import { mapProofShape, proveKey } from '../merkle/proof.ts';
import { digestBytes } from '../params.ts';
import { featuresOf, isKnownVersion, versionAt } from '../versions.ts';
import { StateProofError } from './error.ts';
import { type Handover, handoverCountMax, handoverShape } from './handover.ts';
import { type History, historyProofs } from './inclusion.ts';
import { frontVersion } from './magic.ts';
import { finalVotes, finalVotesShape } from './votes.ts';

export const stateProofMagic = 'anwansi-state-proof';
/** The version of a state proof is that of the rules of its header. */
const stateProofVersion = 1;

/** Bytes of a key, and of one in a network with machines. */
export const stateKeyBytesMax = 64;
const entryKeyBytesMax = 128;
/** Bytes of a value: the largest are those of lanes and of job records. */
export const stateValueBytesMax = 8 * 1024 * 1024;
assert(
  stateValueBytesMax >= Math.max(laneCodec.bytesMax, recordCodec.bytesMax),
  'every value of the state fits into a proof',
);
/**
 * Bytes of a state proof. A quarter of a MiB holds votes, header and proofs. Handovers take what genesis
 * and value leave, which are mostly small: a thousand changes among a hundred seats fit.
 */
export const stateProofBytesMax = genesisCodec.bytesMax + stateValueBytesMax + 256 * 1024;

const stateProofShape = extended(
  {
    magic: text(stateProofMagic.length),
    version: uint(2 ** 32),
    /** The encoded genesis: its digest names the network, its seats are the seat set. */
    genesis: bytesUpTo(genesisCodec.bytesMax),
    key: bytesUpTo(entryKeyBytesMax),
    /**
     * The key's path, which follows from it. An empty subtree is the absence of all keys that would
     * lie in it: without the path, a damaged key could be another one that is truly absent.
     */
    path: fixedBytes(digestBytes),
    /** What the state holds under the key; null for nothing. */
    value: nullable(bytesUpTo(stateValueBytesMax)),
    /** Proof of just that under the final header's state root. */
    mapProof: mapProofShape,
    /** A header with the Final votes of a quorum. */
    final: headerShape,
    votes: finalVotesShape,
    /** Proof of header 0, which follows from the genesis, under the final header's history root. */
    genesisProof: listProofShape,
  },
  {
    /** Where the seats have changed since the genesis: each change, up to the final header's. */
    handovers: list(handoverShape, handoverCountMax, 1),
  },
);

/** Enough to check one key of a final state without a network. */
export type StateProof = ShapeOf<typeof stateProofShape>;

/** The one encoding of a state proof. @see spec/protocol/receipt.md */
export const stateProofCodec: Codec<StateProof> = codec(
  'state proof',
  stateProofBytesMax,
  stateProofShape,
  2 ** 20,
);

/** What a node gathers for a state proof. */
export type StateProofPieces = {
  readonly genesis: Genesis;
  readonly key: Uint8Array;
  /** A final header, the Final votes of a quorum for it, and its state. */
  readonly final: Header;
  /** Null at height 0, which nobody votes for. */
  readonly certificate: Certificate | null;
  readonly map: StateMap;
  /** Of heights below the final one. */
  readonly history: History;
  /** Of all epochs before that of the final header that were followed by other seats, in their order. */
  readonly handovers?: readonly Handover[];
};

/**
 * Issues a state proof. Pure: any node issues the same bytes for the same key, final header and
 * certificate.
 * @throws {@link StateProofError} `STATE_PROOF_NOTHING_FINAL`, `STATE_PROOF_KEY_TOO_LONG`,
 *   `STATE_PROOF_PIECE_MISSING`.
 * @see spec/protocol/receipt.md V63, V64
 */
export function issueStateProof(pieces: StateProofPieces): StateProof {
  const { genesis, key, final, certificate, map, history, handovers = [] } = pieces;
  assert(sameBytes(mapRoot(map), final.stateRoot), 'the state is that of the final header');
  if (certificate === null) return refuse({ code: 'STATE_PROOF_NOTHING_FINAL' });
  assert(
    certificate.kind === 'final' && sameBytes(certificate.block, headerHash(final)),
    'the certificate is of Final votes for the final header',
  );
  const version = versionAt(final, genesis);
  const keyBytesMax = featuresOf(version).machines ? entryKeyBytesMax : stateKeyBytesMax;
  if (key.length > keyBytesMax)
    return refuse({
      code: 'STATE_PROOF_KEY_TOO_LONG',
      keyBytes: key.length,
      keyBytesMax,
    });
  const proofs = historyProofs(history, final.height, [0]);
  if (proofs === null) {
    const piece = `a header hash below height ${final.height}`;
    return refuse({ code: 'STATE_PROOF_PIECE_MISSING', piece });
  }
  mark('V64');
  return {
    magic: stateProofMagic,
    version,
    genesis: genesisCodec.encode(genesis),
    key,
    path: mapPath(key),
    value: mapGet(map, key),
    mapProof: proveKey(map, key),
    final,
    votes: finalVotes(certificate),
    genesisProof: proofs.get(0)!,
    ...(handovers.length === 0 ? {} : { handovers }),
  };
}

function refuse(detail: ConstructorParameters<typeof StateProofError>[0]): never {
  mark('V63');
  throw new StateProofError(detail);
}

/**
 * Reads a state proof.
 * @throws {@link StateProofError} `STATE_PROOF_NOT_A_PROOF`, `STATE_PROOF_VERSION`,
 *   `STATE_PROOF_MALFORMED`.
 * @see spec/protocol/receipt.md V59 to V62
 */
export function parseStateProof(bytes: Uint8Array): StateProof {
  const version = frontVersion(bytes, stateProofMagic);
  if (version === null) {
    mark('V59');
    throw new StateProofError({ code: 'STATE_PROOF_NOT_A_PROOF' });
  }
  if (!isKnownVersion(version)) {
    mark('V60');
    throw new StateProofError({
      code: 'STATE_PROOF_VERSION',
      version,
      expected: stateProofVersion,
    });
  }
  try {
    const proof = stateProofCodec.decode(bytes);
    mark('V62');
    return proof;
  } catch (cause) {
    if (!(cause instanceof CodecError)) throw cause;
    mark('V61');
    throw new StateProofError({ code: 'STATE_PROOF_MALFORMED', reason: cause.message });
  }
}
