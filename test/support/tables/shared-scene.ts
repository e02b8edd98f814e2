/** A sealed table that has run a group and a single order, with valid and forged proofs about it. */
import { erasKey } from '../../../protocol/ledger/tables/eras.ts';
import { orderKeys } from '../../../protocol/ledger/tables/order-store.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import {
  issueTableHistory,
  type TableHistoryProof,
  tableHistoryMagic,
} from '../../../protocol/receipt/table/history-proof.ts';
import { issueTableProof, tableProofMagic } from '../../../protocol/receipt/table/proof.ts';
import { devWorld } from '../ledger/world.ts';
import { proofOf } from '../receipt/state-proof-scene.ts';
import { bankId, TableWorld } from './world.ts';

export function sharedScene() {
  const world = new TableWorld(4, 1, { version: 5 }, devWorld(4).keys);
  const table = world.create();
  world.apply(table, [['a', { cents: 70 }]], { isEdit: true });
  const control = { owners: [world.address(1)], threshold: null, reservesBulk: true };
  world.step([0, { kind: 'configure', table, program: bankId, writers: null, control }]);
  const orders = [
    { cents: 1, to: 'b' },
    { cents: 2, to: 'c' },
    { kind: 'throw' },
    { cents: 99 },
  ].map((message) => world.order(table, [['a', message]]));
  world.step(...orders.slice(0, 3).map((order) => [2, order] as const));
  const early = { height: world.tip.header.height };
  world.settle(table);
  world.step([2, orders[3]!]);
  world.settle(table);

  const state = (key: Uint8Array, at?: Parameters<typeof proofOf>[2]): Uint8Array =>
    stateProofCodec.encode(proofOf(world, key, at));
  const keyOf = (at: number, account = 2): Uint8Array =>
    orderKeys.order(table, { writer: world.address(account), tag: orders[at]!.tag });
  const moved = (from: Uint8Array, key: Uint8Array): Uint8Array =>
    state(key, { map: mapUpdate(world.tip.map, [{ key, value: proofOf(world, from).value }]) });
  const record = (number: number): Uint8Array => state(tableKeys.transition(table, number));
  const claim = { since: 1, programs: [bankId], head: state(tableKeys.head(table)), records: [] };
  const eras = state(erasKey(table));
  const history = (changes: Partial<TableHistoryProof>): Uint8Array =>
    issueTableHistory({ ...claim, eras, ...changes });
  const honest = {
    order: issueTableProof(state(keyOf(1)), { kind: 'order' }),
    failed: issueTableProof(state(keyOf(2)), { kind: 'order' }),
    single: issueTableProof(state(keyOf(3)), { kind: 'order' }),
    group: issueTableProof(record(1), { kind: 'transition' }),
    eras: history({}),
    both: history({ records: [record(1), record(2)] }),
    records: issueTableHistory({ ...claim, records: [record(1), record(2)] }),
  };
  const rejected: readonly (readonly [name: string, bytes: Uint8Array, code: string])[] = [
    ['a waiting order', issueTableProof(state(keyOf(1), early), { kind: 'order' }), 'AUDIT_TABLE'],
    ['an absent order', issueTableProof(state(keyOf(1, 0)), { kind: 'order' }), 'AUDIT_TABLE'],
    [
      'an order under another writer',
      issueTableProof(moved(keyOf(1), keyOf(1, 0)), { kind: 'order' }),
      'AUDIT_TABLE',
    ],
    [
      'an order under another tag',
      issueTableProof(moved(keyOf(1), keyOf(2)), { kind: 'order' }),
      'AUDIT_TABLE',
    ],
    ['a record as an order', issueTableProof(record(1), { kind: 'order' }), 'AUDIT_TABLE'],
    [
      'an order as a record',
      issueTableProof(state(keyOf(1)), { kind: 'transition' }),
      'AUDIT_TABLE',
    ],
    [
      'an order in format 1',
      honest.order.with(tableProofMagic.length + 2, 1),
      'TABLE_PROOF_MALFORMED',
    ],
    [
      'an order in format 4',
      honest.order.with(tableProofMagic.length + 2, 4),
      'TABLE_PROOF_MALFORMED',
    ],
    [
      'an order in format 6',
      honest.order.with(tableProofMagic.length + 2, 8),
      'TABLE_PROOF_VERSION',
    ],
    [
      'eras in format 1',
      honest.eras.with(tableHistoryMagic.length + 2, 1),
      'TABLE_PROOF_MALFORMED',
    ],
    ['an era of edits', history({ since: 0 }), 'AUDIT_TABLE_EDITED'],
    ['an era of another program', history({ programs: [] }), 'AUDIT_TABLE_PROGRAM'],
    ['old eras', history({ eras: state(erasKey(table), early) }), 'AUDIT_TABLE_GAP'],
    ['omitted eras', issueTableHistory(claim), 'AUDIT_TABLE_GAP'],
    [
      'eras of another table',
      history({ eras: moved(erasKey(table), erasKey(world.address(0))) }),
      'AUDIT_TABLE',
    ],
    [
      'altered eras',
      history({
        eras: stateProofCodec.encode({
          ...proofOf(world, erasKey(table), early),
          value: proofOf(world, erasKey(table)).value,
        }),
      }),
      'AUDIT_STATE',
    ],
    ['reversed records', history({ records: [record(2), record(1)] }), 'AUDIT_TABLE_ORDER'],
  ];
  return { world, table, orders, honest, rejected };
}
