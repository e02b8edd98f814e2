/** Recomputes the first header of a network from its genesis. */

import type { Contracts } from '../../../contracts-sim/contracts.ts';
import { hex } from '../../bytes.ts';
import { portableSuite } from '../../crypto/signature.ts';
import { genesisChain, ledgerRules } from '../../ledger/chain.ts';
import { type Genesis, networkId } from '../../ledger/genesis.ts';
import type { Header } from '../../ledger/header.ts';
import { recent } from '../../lru.ts';

// Height 0 has no items, so signatures and contracts are not needed.
const noContracts: Contracts = {
  name: 'none',
  escrow: () => 0n,
  settle: ({ escrow }) => ({ payments: [], refund: escrow }),
};

/** Every proof needs this header, and computing it hashes all initial accounts. */
const headers = /* @__PURE__ */ recent<Header>(4);

/** The header of height 0. */
export function genesisHeader(genesis: Genesis): Header {
  const network = hex(networkId(genesis));
  const header =
    headers.get(network) ?? genesisChain(ledgerRules(genesis, portableSuite, noContracts)).header;
  headers.set(network, header);
  return header;
}
