/** A shared table whose program and owners change, with valid and forged histories that name its accounts. */
import {
  type Action,
  signedTransactionCodec,
  type Transaction,
} from '../../../protocol/account/transaction.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { erasKey } from '../../../protocol/ledger/tables/eras.ts';
import { orderKeys } from '../../../protocol/ledger/tables/order-store.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import {
  issueTableHistory,
  type TableHistoryProof,
  tableHistoryMagic,
} from '../../../protocol/receipt/table/history-proof.ts';
import type { TableChangeOf } from '../../../protocol/table/encoding/change.ts';
import { signedTransfer } from '../ledger/transactions.ts';
import { devWorld } from '../ledger/world.ts';
import { proofOf } from '../receipt/state-proof-scene.ts';
import { bankId, TableWorld } from './world.ts';

export const nextId = blobCid(utf8('the next bank'));

export const sortedBytes = (...all: Uint8Array[]): Uint8Array[] =>
  all.sort((a, b) => (hex(a) < hex(b) ? -1 : 1));

/**
 * Version 1 is an edit. Versions 2 and 3 are groups, and accounts 0 and 1 replace the program between them.
 * Account 2 writes, and becomes the only owner at version 3.
 */
export function accountsScene() {
  const world = new TableWorld(4, 1, { version: 5 }, devWorld(4).keys);
  const state = (key: Uint8Array): Uint8Array => stateProofCodec.encode(proofOf(world, key));
  const runGroup = (table: Uint8Array, program: Uint8Array, sent: [number, object][]) => {
    const orders = sent.map(
      ([account, message]) => [account, world.order(table, [['a', message]], { program })] as const,
    );
    world.step(...orders);
    world.settle(table);
    return orders
      .toSorted((a, b) => world.outcome(...a)!.place - world.outcome(...b)!.place)
      .map(([account, { tag }]) => orderKeys.order(table, { writer: world.address(account), tag }));
  };
  const controlBy = (...accounts: number[]) => ({
    owners: sortedBytes(...accounts.map((account) => world.address(account))),
    threshold: accounts.length,
    reservesBulk: false,
  });
  const pay = { cents: 1, to: 'b' };
  const filled = (name: string): Uint8Array => {
    const created = world.create({ name });
    world.apply(created, [['a', { cents: 70 }]], { isEdit: true });
    return created;
  };
  const table = filled('bank');
  const other = filled('other');
  const upgrade = { kind: 'configure', table, program: nextId, writers: null } as const;
  world.step([0, { ...upgrade, program: bankId, control: controlBy(0, 1) }]);
  const three: [number, object][] = [
    [2, pay],
    [0, { kind: 'throw' }],
    [1, pay],
  ];
  const groups = [runGroup(table, bankId, three)];
  const foreign = runGroup(other, bankId, three);
  world.step([0, upgrade], [1, upgrade]);
  groups.push(
    runGroup(table, nextId, [
      [2, pay],
      [2, pay],
    ]),
  );
  const handover = { ...upgrade, control: controlBy(2) };
  world.step([0, handover], [1, handover]);

  const actionOf = (change: TableChangeOf<'configure' | 'delete'>): Action => ({
    kind: 'table',
    change,
  });
  const signed = (
    account: number,
    change: TableChangeOf<'configure' | 'delete'> = upgrade,
    more: Partial<Transaction> = {},
  ) =>
    signedTransfer(world.keys.account(account), world.address(account), world.tip, {
      actions: [actionOf(change)],
      ...more,
    });
  const decision = (...given: Parameters<typeof signed>): Uint8Array =>
    signedTransactionCodec.encode(signed(...given));
  const [first, second] = groups.map((keys) => keys.map(state)) as [Uint8Array[], Uint8Array[]];
  const records = [0, 1, 2].map((number) => state(tableKeys.transition(table, number)));
  const parts = {
    since: 1,
    programs: [bankId, nextId],
    head: state(tableKeys.head(table)),
    records,
    orders: [...first, ...second],
    decisions: sortedBytes(decision(0), decision(1)),
  };
  const eras = state(erasKey(table));
  const history = (changes: Partial<TableHistoryProof>): Uint8Array =>
    issueTableHistory({ ...parts, eras, ...changes });
  const honest = {
    all: history({}),
    withoutEras: issueTableHistory(parts),
    lastGroup: history({ orders: second, decisions: [] }),
    oneApproval: history({ orders: [], decisions: [decision(1)] }),
  };
  const asAnother = {
    ...signed(1),
    transaction: { ...signed(1).transaction, account: world.address(0) },
  };
  const forgeries: Readonly<Record<string, Partial<TableHistoryProof>>> = {
    'a group without its first order': { orders: first.slice(1) },
    'a group without its last order': { orders: first.slice(0, -1) },
    'a group that another one completes': { orders: [first[0]!, second[1]!] },
    'reversed orders': { orders: first.toReversed() },
    'reversed groups': { orders: [...second, ...first] },
    'a repeated group': { orders: [...first, ...first] },
    'the orders of another table': { orders: foreign.map(state) },
    'a record as an order': { orders: [records[1]!] },
    'orders without their record': { records: records.slice(2) },
    'orders before the baseline': { since: 2 },
    'the approval of a later owner': { decisions: [decision(2)] },
    'an approval by an owner whom no record shows': { records: [], orders: [] },
    'an approval for another table': { decisions: [decision(0, { ...upgrade, table: other })] },
    'an approval for another network': { decisions: [decision(0, upgrade, { network: table })] },
    'an approval of the baseline’s program': { since: 3, orders: [] },
    'an approval of an unused program': {
      decisions: [decision(0, { ...upgrade, program: blobCid(table) })],
    },
    'an approval of no program': { decisions: [decision(0, { ...upgrade, program: null })] },
    'an approval with another action': {
      decisions: [decision(0, upgrade, { actions: [actionOf(upgrade), actionOf(upgrade)] })],
    },
    'a deletion as an approval': { decisions: [decision(0, { kind: 'delete', table })] },
    'the signature of another owner': { decisions: [signedTransactionCodec.encode(asAnother)] },
    'a repeated approval': { decisions: [parts.decisions[0]!, parts.decisions[0]!] },
    'reversed approvals': { decisions: parts.decisions.toReversed() },
  };
  const forged = Object.entries(forgeries).map(
    ([name, changes]) => [name, history(changes)] as const,
  );
  const asVersion2 = honest.all.with(tableHistoryMagic.length + 2, 2);
  return { world, table, groups, parts, honest, forged, asVersion2 };
}
