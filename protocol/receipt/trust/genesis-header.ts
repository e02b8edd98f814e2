/** Recomputes the first header of a network from its genesis. */

import type { Contracts } from '../../../contracts-sim/contracts.ts';
import { portableSuite } from '../../crypto/signature.ts';
import { genesisChain, ledgerRules } from '../../ledger/chain.ts';
import type { Genesis } from '../../ledger/genesis.ts';
import type { Header } from '../../ledger/header.ts';

// Height 0 has no items, so signatures and contracts are not needed.
const noContracts: Contracts = {
  name: 'none',
  escrow: () => 0n,
  settle: ({ escrow }) => ({ payments: [], refund: escrow }),
};

/** The header of height 0. */
export function genesisHeader(genesis: Genesis): Header {
  return genesisChain(ledgerRules(genesis, portableSuite, noContracts)).header;
}
