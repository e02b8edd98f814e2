/** The table of `items.ts` in memory, with access to its raw messages and rows. */
import { emptyState, memoryAccess } from '../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import type { TableDefinition } from '../../../node/definition/types.ts';
import { oneBatch, type TableMessage } from '../../../node/verifier/tables/batch.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import items from './items.ts';

const [owner, stranger] = [0, 1].map((number) => devAccount(number).publicKey);

export async function itemsScene() {
  const state = emptyState(owner!, await sourceProgram(items), Date.UTC(2027, 0, 1));
  const writerOf = (key: Uint8Array) => {
    const access = memoryAccess(state, key);
    return {
      access,
      table: typedClient(items, access),
      step: async (lines: readonly TableMessage[], each?: unknown) =>
        access.apply(await oneBatch(lines), { each }),
    };
  };
  const own = writerOf(owner!);
  const settings = { operator: own.table.$writer, step: 1 };
  await own.table.setSettings(settings);
  return {
    ...own,
    state,
    settings,
    stranger: writerOf(stranger!),
    install: async (definition: TableDefinition) => {
      state.program = await sourceProgram(definition);
    },
    rows: (): Record<string, unknown> =>
      Object.fromEntries(
        state.view.pieces(spanQuery(grains.rows)).map(({ line }) => JSON.parse(line!)),
      ),
  };
}
