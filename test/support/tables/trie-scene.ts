/** A table that is converted to format 2 and gets large orders, with valid and forged proofs about it. */

import { erasKey } from '../../../protocol/ledger/tables/eras.ts';
import { orderKeys } from '../../../protocol/ledger/tables/order-store.ts';
import {
  type TableHead,
  tableHeadCodec,
  tableKeys,
} from '../../../protocol/ledger/tables/store.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import {
  issueTableHistory,
  type TableHistoryProof,
} from '../../../protocol/receipt/table/history-proof.ts';
import { issueRowProof } from '../../../protocol/receipt/table/legacy/issue.ts';
import { issueTableProof, tableProofMagic } from '../../../protocol/receipt/table/proof.ts';
import {
  issueTrieRowsProof,
  type TrieRowsProof,
} from '../../../protocol/receipt/table/rows-proof.ts';
import type { InFormat } from '../../../protocol/table/encoding/rounds.ts';
import { devWorld } from '../ledger/world.ts';
import { proofOf } from '../receipt/state-proof-scene.ts';
import { inFormat2 } from './tags.ts';
import { deepChain, viewOf, witnessFor } from './trie-model.ts';
import { bankId, TableWorld } from './world.ts';

/**
 * Record 0 is an edit, 1 a batch, 2 the conversion, 3 a group and 4 a large order that ran alone. Each
 * makes the version after its number.
 */
export function trieScene(version = 6) {
  const world = new TableWorld(4, 1, { version }, devWorld(4).keys);
  const table = world.create();
  world.apply(table, [['a', { cents: 70, seen: 0 }]], { isEdit: true });
  world.apply(table, [['a', { cents: 20, to: 'b' }]]);
  const paged = world.head(table);
  world.step([0, world.conversion(table)]);
  world.settle(table);
  const converted = world.head(table);
  const orders = ['c', 'd', 'e'].map((to) =>
    world.order(table, new Array(40).fill([to, { kind: 'deposit', cents: 1 }]), {
      fuelMax: 2n ** 30n,
    }),
  );
  for (const some of [orders.slice(0, 2), orders.slice(2)]) {
    world.step(...some.map((order) => [1, order] as const));
    world.settle(table);
  }
  const head = inFormat2(world.head(table));

  const state = (key: Uint8Array, at?: Parameters<typeof proofOf>[2]): Uint8Array =>
    stateProofCodec.encode(proofOf(world, key, at));
  const record = (number: number): Uint8Array => state(tableKeys.transition(table, number));
  const headState = state(tableKeys.head(table));
  /** A proof, signed by a quorum, of a head that the ledger never had. */
  const plantedHead = (changes: Partial<InFormat<TableHead, 2>>): Uint8Array => {
    const key = tableKeys.head(table);
    const value = tableHeadCodec.encode({ ...head, ...changes });
    return state(key, { map: mapUpdate(world.tip.map, [{ key, value }]) });
  };
  const witness = (keys: readonly string[], { root }: { root: Uint8Array } = head): Uint8Array =>
    witnessFor(world.host.tries.get(root)!, keys);
  const row = (key: string, shown = witness([key]), of = headState): Uint8Array =>
    issueTableProof(of, { kind: 'trieRow', key, witness: shown });
  const keys = ['a', 'c'];
  const rows = (changes: Partial<TrieRowsProof> = {}): Uint8Array =>
    issueTrieRowsProof({
      state: record(2),
      later: record(3),
      tableVersion: 3,
      keys,
      witness: witness(keys, converted),
      ...changes,
    });
  const order = (at: number): Uint8Array =>
    issueTableProof(
      state(orderKeys.order(table, { writer: world.address(1), tag: orders[at]!.tag })),
      { kind: 'order' },
    );
  const claim = {
    since: 1,
    programs: [bankId],
    head: headState,
    records: [1, 2, 3, 4].map(record),
  };
  const history = (changes: Partial<TableHistoryProof> = {}): Uint8Array =>
    issueTableHistory({ ...claim, ...changes });
  const control = { owners: [world.address(1)], threshold: null, reservesBulk: true, since: 5 };
  const honest = {
    row: row('a'),
    absent: row('nobody'),
    sealed: row('a', undefined, plantedHead({ control })),
    earlier: rows(),
    latest: rows({ state: record(4), later: headState, tableVersion: 5, witness: witness(keys) }),
    conversion: issueTableProof(record(2), { kind: 'transition' }),
    group: issueTableProof(record(4), { kind: 'transition' }),
    order: order(1),
    alone: order(2),
    records: history(),
    eras: history({ records: [], eras: state(erasKey(table)) }),
  };
  const inVersion = (bytes: Uint8Array, version: number): Uint8Array =>
    bytes.with(tableProofMagic.length + 2, version);
  const pages = world.host.pages(paged.root);
  const pageProof = { key: 'a', pages, index: 0, lines: world.host.get(pages[0]!.cid) };
  const forged: readonly (readonly [name: string, bytes: Uint8Array, code: string])[] = [
    ['a row of an earlier version', row('a', witness(['a'], converted)), 'AUDIT_ROW'],
    ['a row that is left out', row('a', witness([])), 'AUDIT_ROW'],
    ['a second row', row('a', witness(keys)), 'AUDIT_ROW'],
    ['a witness for format 1', row('a', undefined, plantedHead({ root: paged.root })), 'AUDIT_ROW'],
    ['a page for format 2', issueRowProof({ ...pageProof, state: headState }), 'AUDIT_ROW'],
    [
      'a row of a deleted table',
      row('a', undefined, plantedHead({ isDeleted: true })),
      'AUDIT_TABLE',
    ],
    ['a record as a head', row('a', undefined, record(4)), 'AUDIT_TABLE'],
    ['a witness in version 1', inVersion(honest.row, 1), 'TABLE_PROOF_MALFORMED'],
    ['a row in version 5', inVersion(honest.row, 5), 'TABLE_PROOF_MALFORMED'],
    ['rows in version 3', inVersion(honest.earlier, 3), 'TABLE_PROOF_MALFORMED'],
    ['a row in version 8', inVersion(honest.row, 8), 'TABLE_PROOF_VERSION'],
    ['rows of a later version', rows({ witness: witness(keys) }), 'AUDIT_ROW'],
    ['rows from before the conversion', rows({ tableVersion: 2, later: null }), 'AUDIT_ROW'],
    ['rows without one of the keys', rows({ keys: ['a', 'b'] }), 'AUDIT_ROW'],
    ['rows with a key too few', rows({ keys: ['c'] }), 'AUDIT_ROW'],
    ['rows that the head has replaced', rows({ later: headState }), 'AUDIT_TABLE'],
    [
      'a history with an edit',
      history({ since: 0, records: [record(0), ...claim.records] }),
      'AUDIT_TABLE_EDITED',
    ],
    [
      'a history without its conversion',
      history({ records: claim.records.toSpliced(1, 1) }),
      'AUDIT_TABLE_GAP',
    ],
  ];
  return { world, table, honest, forged, plantedHead };
}

/** The proof of the deepest row that a table can have. */
export function deepRowProof({ plantedHead }: ReturnType<typeof trieScene>): Uint8Array {
  const { key, rows } = deepChain();
  const view = viewOf(rows, '/');
  const state = plantedHead({ root: view.root, separator: '/' });
  return issueTableProof(state, { kind: 'trieRow', key, witness: witnessFor(view, [key]) });
}
