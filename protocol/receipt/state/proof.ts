/** The proof of one state entry: its format, and how it is issued and read. */

import { assert, mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { CodecError } from '../../codec/error.ts';
import {
  bytesUpTo,
  extended,
  fixedBytes,
  list,
  nullable,
  type ShapeOf,
  text,
  uint,
} from '../../codec/schema.ts';
import type { Certificate } from '../../consensus/message.ts';
import { legacyLaneCodec } from '../../lane/legacy/lane.ts';
import { type Genesis, genesisCodec } from '../../ledger/genesis.ts';
import { type Header, headerHash, headerShape } from '../../ledger/header.ts';
import { recordCodec } from '../../ledger/job-record.ts';
import { listProofShape } from '../../merkle/list.ts';
import { mapGet, mapPath, mapRoot, type StateMap } from '../../merkle/map.ts';
import { mapProofShape, proveKey } from '../../merkle/proof.ts';
import { digestBytes } from '../../params.ts';
import { featuresOf, isKnownVersion, latestRules, versionAt } from '../../versions.ts';
import { StateProofError } from '../error.ts';
import { type Handover, handoverCountMax, handoverShape } from '../handover.ts';
import { type History, historyProofs } from '../inclusion.ts';
import { frontVersion } from '../magic.ts';
import { finalVotes, finalVotesShape } from '../votes.ts';

/** The version that follows it is the rules version of the proof's header. */
export const stateProofMagic = 'anwansi-state-proof';

/** Maximum bytes of a key, without and with machines in the network. */
export const stateKeyBytesMax = 64;
const entryKeyBytesMax = 128;
/** Maximum bytes of a value. Lanes and job records are the largest values. */
export const stateValueBytesMax = 8 * 1024 * 1024;
assert(
  stateValueBytesMax >= Math.max(legacyLaneCodec.bytesMax, recordCodec.bytesMax),
  'every value of the state fits into a proof',
);
/**
 * Maximum bytes of a state proof. A quarter of a MiB holds the votes, header and proofs. Handovers use
 * the space left by the genesis and the value, which are usually small: a thousand changes among a
 * hundred seats fit.
 */
export const stateProofBytesMax = genesisCodec.bytesMax + stateValueBytesMax + 256 * 1024;

const stateProofShape = extended(
  {
    magic: text(stateProofMagic.length),
    version: uint(2 ** 32),
    /** The encoded genesis. Its digest identifies the network, and its seats are the seat set. */
    genesis: bytesUpTo(genesisCodec.bytesMax),
    key: bytesUpTo(entryKeyBytesMax),
    /**
     * The path derived from the key. An empty subtree proves the absence of every key that would fall in
     * it, so without the path, a corrupted key could pass as a different key that really is absent.
     */
    path: fixedBytes(digestBytes),
    /** The value under the key; null if the key is absent. */
    value: nullable(bytesUpTo(stateValueBytesMax)),
    /** Proof of that value, or of its absence, under the final header's state root. */
    mapProof: mapProofShape,
    /** A header with the Final votes of a quorum. */
    final: headerShape,
    votes: finalVotesShape,
    /** Proof of header 0, which is derived from the genesis, under the final header's history root. */
    genesisProof: listProofShape,
  },
  {
    /** Every seat change from the genesis up to the final header; absent if there was none. */
    handovers: list(handoverShape, handoverCountMax, 1),
  },
);

/** Everything needed to check one key of a final state offline. */
export type StateProof = ShapeOf<typeof stateProofShape>;

/** The canonical encoding of a state proof. @see spec/protocol/receipt.md */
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
  /** The header hashes of the heights below the final one. */
  readonly history: History;
  /** The handovers of all epochs before the final header's that changed the seats, in order. */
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
      expected: latestRules(),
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
