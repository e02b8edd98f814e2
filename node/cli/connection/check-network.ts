/** Compares a node's network with the user's trust file, before anything is sent to it. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { type Genesis, networkId } from '../../../protocol/ledger/genesis.ts';
import { isDevGenesis, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import { shortened } from './connect.ts';
import { catalogued } from './transaction.ts';

/** @throws CliError AUDIT_OTHER_NETWORK */
export function checkNetwork(trust: Trust, genesis: Genesis): void {
  const network = networkId(genesis);
  if (trust.kind === 'dev' ? isDevGenesis(genesis) : sameBytes(trust.network, network)) return;
  throw catalogued(
    'AUDIT_OTHER_NETWORK',
    `the node is on network ${shortened(hex(network))}, which is not the network that you trust`,
  );
}
