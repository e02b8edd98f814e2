/**
 * Snapshots: the state of one final block, with everything else that a node needs to continue from it.
 *
 * A snapshot starts with its *manifest*: a header, the certificate that makes it final, and the
 * handovers that lead from the genesis to its signers. The manifest is checked like a receipt. All the
 * rest comes in *pieces*, each of which is checked on arrival against a hash that is already proved, so
 * that it does not matter who sent it:
 *
 * - `state-pieces.ts`: subtrees of the state, under the header's state root.
 * - `recent-blocks.ts`: the blocks that open jobs depend on, under the header's hash. They contain the
 *   signed jobs, their beacons and their statements.
 * - `history-base.ts`: the few hashes that stand in for all older blocks.
 *
 * `wire.ts` has the requests. The rules are in spec/protocol/sync.md.
 */
import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { type Codec, codec, tryDecode } from '../codec/codec.ts';
import { list, type ShapeOf, struct } from '../codec/schema.ts';
import type { LedgerRules } from '../ledger/chain.ts';
import { genesisCodec } from '../ledger/genesis.ts';
import { type Header, headerHash, headerShape } from '../ledger/header.ts';
import { StateCursor } from '../ledger/state.ts';
import type { StateMap } from '../merkle/map.ts';
import { checkFinality, checkNetwork } from '../receipt/finality.ts';
import { handoverCountMax, handoverShape, type SeatSet } from '../receipt/handover.ts';
import type { Signers } from '../receipt/signers.ts';
import type { Trust } from '../receipt/trust/trust.ts';
import { finalVotes } from '../receipt/votes.ts';
import { certificateShape, sealedBlockShape } from '../replica/wire.ts';
import { isBlockOf } from './recent-blocks.ts';

const manifestShape = struct({
  header: headerShape,
  /** If the header ends an epoch: the blocks above it that made it final. */
  overrun: list(sealedBlockShape, 1_024),
  /** The Final votes for the last block of `overrun`, or else for the header. */
  certificate: certificateShape,
  handovers: list(handoverShape, handoverCountMax),
});
export type SnapshotManifest = ShapeOf<typeof manifestShape>;

/** Enough for all handovers of a network with 300 seats, or for 1,400 of a network with 1,000. */
const manifestBytesMax = 64 * 1024 * 1024;
export const snapshotManifestCodec: Codec<SnapshotManifest> = codec(
  'snapshot manifest',
  manifestBytesMax,
  manifestShape,
  manifestBytesMax / 16,
);

/** A manifest whose header is proved to be final. */
export type ProvedManifest = SnapshotManifest & {
  readonly bytes: Uint8Array;
  /** The seat sets from the genesis up to the header. */
  readonly sets: readonly SeatSet[];
  readonly signers: Signers;
};

/**
 * Checks an encoded manifest. Returns the reason if it cannot be trusted.
 * @see spec/protocol/sync.md Y10
 */
export function checkManifest(
  bytes: Uint8Array,
  rules: LedgerRules,
  trust: Trust,
  nowMs: number | undefined,
): ProvedManifest | string {
  mark('Y10');
  const manifest = tryDecode(snapshotManifestCodec, bytes);
  if (manifest === null) return 'its manifest cannot be decoded';
  const { header, overrun, certificate, handovers } = manifest;
  const final = overrun.at(-1)?.header ?? header;
  const isCertified =
    certificate.kind === 'final' &&
    certificate.epoch === final.epoch &&
    certificate.view === final.view &&
    certificate.seats.length === certificate.signatures.length &&
    sameBytes(certificate.block, headerHash(final));
  if (!isCertified) return 'its certificate is not for its header';
  const genesis = genesisCodec.encode(rules.genesis);
  const network = checkNetwork({ genesis, final }, trust, rules.suite);
  if (network.status !== 'ok') return network.because;
  const votes = finalVotes(certificate);
  const finality = checkFinality({ final, votes, handovers }, network.value!, trust, nowMs);
  if (finality.status !== 'ok') return finality.because;
  const { sets, signers } = finality.value!;
  let hash: Uint8Array = certificate.block;
  for (const block of [...overrun].reverse()) {
    if (block.header.epoch !== header.epoch || !isBlockOf(hash, block, sets, rules))
      return 'the blocks above its header are invalid';
    hash = block.header.parent;
  }
  if (header.height === 0 || !sameBytes(hash, headerHash(header)))
    return 'its header is not an ancestor of the certified block';
  return { ...manifest, bytes, sets, signers };
}

/**
 * Whether the chain continues from a certified header. The blocks above an epoch's end have Final votes
 * too, but a node that started from one of them could never apply another block.
 * @see spec/protocol/sync.md Y11
 */
export function isOnChain(header: Header, hasOverrun: boolean, map: StateMap): boolean {
  mark('Y11');
  const closed = new StateCursor(map).epoch()?.closed ?? null;
  return closed === null ? !hasOverrun : closed === header.height;
}
