/** A node that serves outdated settings of a table. */
import type { Client } from '../../../node/client/http/http.ts';
import { openTables } from '../../../node/client/tables/tables.ts';
import { sameBytes } from '../../../protocol/bytes.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { withoutMemory } from '../nodes/client-answers.ts';

/** A table that has just lost its writers, and a client whose node serves three older proofs of it. */
export async function staleSettings(node: Client) {
  const tables = await openTables({ node });
  await tables.create('stock', { writers: 'anybody' });
  const key = tableKeys.head(tables.address('stock'));
  const old = new Array(3).fill(await node.stateProof(key));
  await tables.configure('stock', { writers: [] });
  const stateProof: Client['stateProof'] = async (asked) =>
    (sameBytes(asked, key) && old.pop()) || node.stateProof(asked);
  return { old, deceived: await openTables({ node: { ...withoutMemory(node), stateProof } }) };
}
