/** Sets up state proofs on a chain whose last header can carry any state and be signed by any seats. */

import { type VoteKind, voteMessage } from '../../../protocol/consensus/message.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import { type Header, headerHash } from '../../../protocol/ledger/header.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { mapRoot, type StateMap } from '../../../protocol/merkle/map.ts';
import type { History } from '../../../protocol/receipt/inclusion.ts';
import { auditStateProof, type StateAudit } from '../../../protocol/receipt/state/audit.ts';
import {
  issueStateProof,
  type StateProof,
  type StateProofPieces,
  stateProofCodec,
} from '../../../protocol/receipt/state/proof.ts';
import { checkpointOf, devPolicy, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { fakeWorld, type LedgerWorld } from '../ledger/world.ts';
import { specLines } from '../spec/lines.ts';

/** Header hashes of a world's chain. */
export function historyOf(world: LedgerWorld): History {
  return { hash: (height) => world.chains[height]?.hash ?? null, subtree: () => null };
}

/** What a node would gather if the header at `height` had the state `map`. Default: its real state. */
export function piecesOf(
  world: LedgerWorld,
  key: Uint8Array,
  { height = world.chains.length - 1, map }: { height?: number; map?: StateMap } = {},
): StateProofPieces & { readonly certificate: NonNullable<StateProofPieces['certificate']> } {
  const chain = world.chains[height]!;
  const final = map === undefined ? chain.header : { ...chain.header, stateRoot: mapRoot(map) };
  const [kind, epoch, block] = ['final', final.epoch, headerHash(final)] as const;
  const signed = votesFor(world, final);
  const certificate = {
    ...{ kind, epoch, view: final.view, block },
    seats: signed.map(({ seat }) => seat),
    signatures: signed.map(({ signature }) => signature),
  };
  const history = historyOf(world);
  const handovers = world.handovers(height);
  const { genesis } = world;
  return { genesis, key, final, certificate, map: map ?? chain.map, history, handovers };
}

/** Votes for a header by the given seats, or by default by the first q seats. */
export function votesFor(
  world: LedgerWorld,
  final: Header,
  { voters, kind = 'final' }: { voters?: readonly number[]; kind?: VoteKind } = {},
): StateProof['votes'] {
  const seats = world.seatsAt(final.height);
  const count = quorum(seats.length);
  const subject = { kind, epoch: final.epoch, view: final.view, block: headerHash(final) };
  return (voters ?? Array.from({ length: count }, (_, seat) => seat)).map((seat) => ({
    seat,
    signature: (seats[seat] === undefined ? world.keys.seat(seat) : world.holder(seats[seat])).sign(
      voteMessage(world.rules.network, subject, seat),
    ),
  }));
}

/** The proof that a node would issue. */
export const proofOf = (...given: Parameters<typeof piecesOf>): StateProof =>
  issueStateProof(piecesOf(...given));

/** Audits a proof against a checkpoint of the world, or against the given trust. */
export function auditOf(
  world: LedgerWorld,
  proof: StateProof | Uint8Array,
  trust: Trust | null = checkpointOf(world.genesis, devPolicy),
): StateAudit {
  const bytes = proof instanceof Uint8Array ? proof : stateProofCodec.encode(proof);
  return auditStateProof(bytes, trust, { suite: world.keys.suite });
}

/** A world with a few empty blocks. */
export function emptyWorld(
  seats: number,
  heights: number,
  seed = 1,
  version = defaultRules,
): LedgerWorld {
  const world = fakeWorld(seats, seed, { version });
  for (let height = 0; height < heights; height++) world.block();
  return world;
}

/** The lines of the receipt spec that a state proof test leaves to other tests. */
export function othersThan(...own: readonly string[]): Readonly<Record<string, string>> {
  const others = specLines('receipt').filter((line) => !own.includes(line));
  return Object.fromEntries(others.map((line) => [line, 'other tests of the receipt page']));
}

/** A proof of the entry `epoch`, with a changed header that a quorum has signed again. */
export function resigned(
  world: LedgerWorld,
  change: Partial<Header>,
  voters?: readonly number[],
): StateProof {
  const proof = proofOf(world, stateKeys.epoch());
  const final = { ...proof.final, ...change };
  return { ...proof, final, votes: votesFor(world, final, voters && { voters }) };
}
