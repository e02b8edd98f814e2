/** A table of format 2 with the adversary `quorum`, whose group is split, with proofs about it. */
import * as dagCbor from '@ipld/dag-cbor';
import type { Wire } from '../../../protocol/codec/schema.ts';
import { orderKeys } from '../../../protocol/ledger/tables/order-store.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { mapGet, mapUpdate } from '../../../protocol/merkle/map.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { issueTableProof } from '../../../protocol/receipt/table/proof.ts';
import { devWorld } from '../ledger/world.ts';
import { mutations } from '../receipt/forger.ts';
import { proofOf } from '../receipt/state-proof-scene.ts';
import { witnessFor } from './trie-model.ts';
import { endOf, TableWorld } from './world.ts';

/** Three writers send one order of transactions each. Every group with the second order fails. */
export function splitScene() {
  const world = new TableWorld(4, 1, { version: 6 }, devWorld(4).keys);
  const table = world.create({ separator: '/', adversary: 'quorum' });
  const orders = ['a', 'b', 'c'].map((key) =>
    world.order(table, [[key, 'first']], { fuelMax: 2n ** 30n, entry: 'transact' }),
  );
  world.forge = (_, value) => {
    const group = world.orders(table).group().get()!;
    return group.orders.some(({ tag }) => tag === orders[1]!.tag) ? Uint8Array.of(0) : value;
  };
  const state = (key: Uint8Array, at?: Parameters<typeof proofOf>[2]): Uint8Array =>
    stateProofCodec.encode(proofOf(world, key, at));
  const keyOf = (writer: number): Uint8Array =>
    orderKeys.order(table, { writer: world.address(writer), tag: orders[writer]!.tag });
  world.step(...orders.map((order, writer) => [writer, order] as const));
  const waiting = issueTableProof(state(keyOf(0)), { kind: 'order' });
  world.settle(table);

  const witness = witnessFor(world.host.tries.get(world.head(table).root)!, ['a']);
  const row = (head: Uint8Array): Uint8Array =>
    issueTableProof(head, { kind: 'trieRow', key: 'a', witness });
  /** State proofs that a quorum has signed, each with one field of the entry changed. */
  const planted = (key: Uint8Array): readonly Uint8Array[] =>
    [...mutations(dagCbor.decode<Wire>(mapGet(world.tip.map, key)!))].map((wire) =>
      state(key, { map: mapUpdate(world.tip.map, [{ key, value: dagCbor.encode(wire) }]) }),
    );
  return {
    ends: orders.map((order, writer) => endOf(world.outcome(writer, order)!.record)),
    honest: {
      done: issueTableProof(state(keyOf(0)), { kind: 'order' }),
      failed: issueTableProof(state(keyOf(1)), { kind: 'order' }),
      group: issueTableProof(state(tableKeys.transition(table, 0)), { kind: 'transition' }),
      row: row(state(tableKeys.head(table))),
    },
    waiting,
    altered: [
      ...planted(keyOf(0)).map((state) => issueTableProof(state, { kind: 'order' })),
      ...planted(tableKeys.head(table)).map(row),
    ],
  };
}
