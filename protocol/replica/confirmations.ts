/** Tells a leader when the `stored` transactions in its pool are worth a block. */
import type { Transaction } from '../account/transaction.ts';
import { present } from '../assert.ts';
import { hex, sameBytes } from '../bytes.ts';
import { groupBy } from '../group-by.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { StateCursor } from '../ledger/state.ts';
import { tableStore } from '../ledger/tables/store.ts';
import { isSafelyStored } from '../ledger/tables/storing.ts';

/** Whether these `stored` transactions would complete a transition in the next block on a chain. */
export function completesStoring(
  { map }: ChainState,
  confirmations: readonly Transaction[],
  rules: LedgerRules,
): boolean {
  const store = tableStore(new StateCursor(map));
  const ofTables = groupBy(confirmations.flatMap(confirmationsIn), ({ table }) => hex(table));
  return [...ofTables.values()].some((all) => {
    const { table } = present(all[0], 'a confirmation of a table');
    const stage = store.run(table).get()?.stage;
    if (stage?.kind !== 'storing') return false;
    const added = all.filter(({ root }) => sameBytes(root, stage.root)).map(({ key }) => key);
    const before = sameBytes(stage.seatSet, rules.seatSet) ? stage.stored : [];
    const keys = new Set([...before, ...added].map(hex));
    return isSafelyStored(store.head(table).existing(), rules, keys);
  });
}

function confirmationsIn({ account: key, actions }: Transaction) {
  return actions.flatMap((one) =>
    one.kind === 'table' && one.change.kind === 'stored' ? { ...one.change, key } : [],
  );
}
