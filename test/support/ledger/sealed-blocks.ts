/** The blocks of a ledger world with their leaders' signatures. */
import { type Header, proposalMessage } from '../../../protocol/ledger/header.ts';
import type { SealedBlock } from '../../../protocol/replica/wire.ts';
import type { LedgerWorld } from './world.ts';

/** @param signer - A seat at the header's height. */
export function sealHeader(
  world: LedgerWorld,
  header: Header,
  items: readonly Uint8Array[] = [],
  signer = header.proposer,
): SealedBlock {
  const keys = world.holder(world.seatsAt(header.height)[signer]!);
  return { header, signature: keys.sign(proposalMessage(header)), items };
}

export function sealedBlockAt(world: LedgerWorld, height: number): SealedBlock {
  return sealHeader(world, world.chains[height]!.header, world.bodies[height]!);
}
