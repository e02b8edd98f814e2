/** A table after two transitions, with valid and forged proofs about it. */
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import type { AdversaryName } from '../../../protocol/job/job.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import {
  tableHeadCodec,
  tableKeys,
  transitionCodec,
} from '../../../protocol/ledger/tables/store.ts';
import { mapUpdate, type StateMap } from '../../../protocol/merkle/map.ts';
import { issueStateProof, stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import {
  issueRowProof,
  issueRowsProof,
  type RowProofPieces,
  type RowsProofPieces,
} from '../../../protocol/receipt/table/legacy/issue.ts';
import { issueTableProof } from '../../../protocol/receipt/table/proof.ts';
import { type RowsProof, rowsProofCodec } from '../../../protocol/receipt/table/rows-proof.ts';
import { tableAddress } from '../../../protocol/table/encoding/change.ts';
import { tableFailure } from '../../../protocol/table/failure.ts';
import { pathOf } from '../../../protocol/table/holders.ts';
import { pageFinder } from '../../../protocol/table/legacy/page.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { devWorld } from '../ledger/world.ts';
import { piecesOf } from '../receipt/state-proof-scene.ts';
import { drawRows, linesOf } from './model.ts';
import { TableWorld } from './world.ts';

/** Builds the scene with the keys of a development network. */
export function tableScene(adversary: AdversaryName = '1/5', version = defaultRules) {
  const world = new TableWorld(4, 1, { version }, devWorld(4).keys);
  const table = world.create({ lossExponent: 6, adversary });
  const rows = [...drawRows(stream(hash('dev', 'table scene')), 30), ['a', { cents: 70 }]];
  world.apply(table, rows, { isEdit: true });
  const old = world.head(table);
  world.apply(table, [
    ['a', { cents: 20, to: 'b' }],
    ['b', { cents: 1, to: 'a' }],
  ]);
  world.apply(table, [['a', { kind: 'throw' }]]);
  const state = (key: Uint8Array, map?: StateMap): Uint8Array =>
    stateProofCodec.encode(issueStateProof(piecesOf(world, key, map && { map })));
  const piecesFor = (key: string, { root } = world.head(table)): RowProofPieces => {
    const pages = world.host.pages(root);
    const index = pageFinder(pages)(pathOf(key));
    return {
      state: state(tableKeys.head(table)),
      key,
      pages,
      index,
      lines: world.host.get(pages[index]!.cid),
    };
  };
  const receipt = (number: number): Uint8Array =>
    issueTableProof(state(tableKeys.transition(table, number)), { kind: 'transition' });
  const head = world.head(table);
  const recordState = (number: number): Uint8Array => state(tableKeys.transition(table, number));
  /** Version 1 lies between the records 0 and 1. */
  const rowsProof = (changes: Partial<RowsProofPieces> = {}, { root } = old): Uint8Array => {
    const pages = world.host.pages(root);
    const linesOf = (index: number): Uint8Array => world.host.get(pages[index]!.cid);
    const states = { state: recordState(0), later: recordState(1), tableVersion: 1 };
    return issueRowsProof({ ...states, keys: ['a', 'nobody'], pages, linesOf, ...changes });
  };
  const altered = (change: (proof: RowsProof) => Partial<RowsProof>): Uint8Array => {
    const proof = rowsProofCodec.decode(rowsProof());
    return rowsProofCodec.encode({ ...proof, ...change(proof) });
  };
  const honest = {
    earlier: rowsProof(),
    undated: rowsProof({ state: recordState(1), later: null, keys: ['a'] }),
    latest: rowsProof(
      { state: recordState(1), later: state(tableKeys.head(table)), tableVersion: 2 },
      head,
    ),
    row: issueRowProof(piecesFor('a')),
    absent: issueRowProof(piecesFor('nobody')),
    done: receipt(1),
    failed: receipt(2),
  };
  /** A proof, signed by a quorum, of arbitrary bytes under an arbitrary key. */
  const planted = (key: Uint8Array, value: Uint8Array): Uint8Array =>
    state(key, mapUpdate(world.tip.map, [{ key, value }]));
  const [a, elsewhere] = [piecesFor('a'), stateKeys.job(table)];
  const index = (a.index + 1) % a.pages.length;
  const other = { ...world.records(table)[1]!, name: 'other' };
  const otherRecord = planted(
    tableKeys.transition(tableAddress(world.rules.network, other.owner, other.name), 1),
    transitionCodec.encode(other),
  );
  const outcome = { kind: 'failed', failure: tableFailure('TABLE_DELETED') } as const;
  const deleted = planted(
    tableKeys.transition(table, 1),
    transitionCodec.encode({ ...world.records(table)[1]!, outcome }),
  );
  const forged: readonly (readonly [name: string, bytes: Uint8Array, code: string])[] = [
    ['other lines', issueRowProof({ ...a, lines: linesOf([['a', { cents: 9 }]]) }), 'AUDIT_ROW'],
    [
      'absence by another page',
      issueRowProof({ ...a, index, lines: world.host.get(a.pages[index]!.cid) }),
      'AUDIT_ROW',
    ],
    ['a page of the version before', issueRowProof(piecesFor('a', old)), 'AUDIT_ROW'],
    [
      'a head under another key',
      issueRowProof({ ...a, state: planted(elsewhere, tableHeadCodec.encode(head)) }),
      'AUDIT_TABLE',
    ],
    [
      'a deleted table',
      issueRowProof({
        ...a,
        state: planted(tableKeys.head(table), tableHeadCodec.encode({ ...head, isDeleted: true })),
      }),
      'AUDIT_TABLE',
    ],
    [
      'a record under another key',
      issueTableProof(planted(elsewhere, transitionCodec.encode(world.records(table)[1]!)), {
        kind: 'transition',
      }),
      'AUDIT_TABLE',
    ],
    ['a transition that never was', receipt(3), 'AUDIT_TABLE'],
    ['a head as a receipt', issueTableProof(a.state, { kind: 'transition' }), 'AUDIT_TABLE'],
    ['rows of the next version', rowsProof({}, head), 'AUDIT_ROW'],
    ['rows with other lines', rowsProof({ linesOf: () => linesOf([['a', 1]]) }), 'AUDIT_ROW'],
    ['rows under another number', rowsProof({ tableVersion: 2, later: null }), 'AUDIT_TABLE'],
    ['rows that the head has replaced', rowsProof({ later: a.state }), 'AUDIT_TABLE'],
    ['rows that a later record has replaced', rowsProof({ later: recordState(2) }), 'AUDIT_TABLE'],
    [
      'rows of a failed transition',
      rowsProof({ state: recordState(2), later: null, tableVersion: 3 }, head),
      'AUDIT_TABLE',
    ],
    ['rows dated by a record that a deletion ended', rowsProof({ later: deleted }), 'AUDIT_TABLE'],
    ['rows dated by another table', rowsProof({ later: otherRecord }), 'AUDIT_TABLE'],
    ['a key without its page', altered(({ pages }) => ({ pages: pages.slice(0, 1) })), 'AUDIT_ROW'],
    ['a page without a key', altered(() => ({ keys: ['a'] })), 'AUDIT_ROW'],
  ];
  return { world, table, honest, forged, rowsProof, recordState, headState: a.state };
}
