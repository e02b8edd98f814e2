/** Rejects a transaction that gives tokens or a seat to an id that is known not to be an account. */
import type { Action } from '../../protocol/account/transaction.ts';
import { hex, sameBytes } from '../../protocol/bytes.ts';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { RulingError } from './error.ts';

/**
 * The ledger would accept such a transaction, and the tokens or seat would be lost. Our client checks
 * more (`node/client/accounts/identifiers.ts`); this protects custom clients and earlier releases.
 * @throws RulingError IDENTIFIER_KIND
 */
export function checkRecipients(node: AnwansiNode, actions: readonly Action[]): void {
  const { final, rules } = node.state();
  const cursor = new StateCursor(final.map);
  const kindOf = (to: Uint8Array, acceptsMachine: boolean): string | null => {
    if (sameBytes(to, rules.ledger.network)) return 'the id of the network';
    if (cursor.job(to) !== null) return 'the id of a job';
    if (node.transaction(to) !== null) return 'the id of a transaction';
    if (tableStore(cursor).head(to).get() !== null) return 'the address of a table';
    const machine = machineStore(cursor).machine(to).get();
    if (machine?.isDeleted) return 'the address of a deleted machine';
    return machine !== null && !acceptsMachine ? 'the address of a machine' : null;
  };
  for (const action of actions) {
    if (action.kind !== 'transfer' && action.kind !== 'entrust') continue;
    const kind = kindOf(action.to, action.kind === 'transfer');
    if (kind !== null)
      throw new RulingError(
        { code: 'IDENTIFIER_KIND', status: 422 },
        `expected the public key of an account, but ${hex(action.to)} is ${kind}`,
      );
  }
}
