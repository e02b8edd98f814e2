// Goal: a row proof binds every part of its page to the signed head, and proves only valid values.
// Method: let a quorum sign the head of a table with two crafted pages, and change one thing at a time.
// ../table/table.test.ts audits the proofs of tables that transitions have built.
import { expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import { zeroDigest } from '../../../protocol/crypto/hash.ts';
import { tableHeadCodec, tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { blobCid, listBlob } from '../../../protocol/merkle/blob.ts';
import { inclusionProof } from '../../../protocol/merkle/list.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import { type StateProof, stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import {
  type TableProof,
  tableProofCodec,
  tableProofMagic,
  tableProofVersion,
} from '../../../protocol/receipt/table/proof.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { pathOf } from '../../../protocol/table/holders.ts';
import { bitOf, pageCodec } from '../../../protocol/table/legacy/page.ts';
import { proofOf } from '../../support/receipt/state-proof-scene.ts';
import { TableWorld } from '../../support/tables/world.ts';

type Row = Extract<TableProof['about'], { kind: 'row' }>;

const world = new TableWorld();
const table = world.create();
const trust = checkpointOf(world.genesis, devPolicy);
const index = bitOf(pathOf('a'), 0);
const noLines = new Uint8Array(0);
const emptyPage = { cid: blobCid(noLines), rows: 0, bytes: 0 };

function signedHead(root: Uint8Array): StateProof {
  const key = tableKeys.head(table);
  const value = tableHeadCodec.encode({ ...world.head(table), root, pages: 2, rows: 1 });
  return proofOf(world, key, { map: mapUpdate(world.tip.map, [{ key, value }]) });
}

/** A table whose only row has the key `a` and the given JSON text as its value. */
function tableWith(value: string) {
  const lines = utf8(`["a",${value}]\n`);
  const page = { prefix: `${index}`, cid: blobCid(lines), rows: 1, bytes: lines.length };
  const pages = ['0', '1'].map((prefix) =>
    prefix === page.prefix ? page : { ...emptyPage, prefix },
  );
  const entries = pages.map(pageCodec.encode);
  const root = listBlob(entries).cid;
  const path = inclusionProof(entries, index);
  const row: Row = { kind: 'row', key: 'a', page, index, path, lines };
  return { root, state: signedHead(root), row };
}

function audit({ state, row }: { readonly state: StateProof; readonly row: Row }) {
  const bytes = tableProofCodec.encode({
    magic: tableProofMagic,
    version: tableProofVersion,
    state: stateProofCodec.encode(state),
    about: row,
  });
  return auditTableProof(bytes, trust, { suite: world.keys.suite });
}

const honest = tableWith('{"cents":70}');
const richer = tableWith('{"cents":99}');
const { page, path } = honest.row;
const refuted = { verdict: 'refuted', code: 'AUDIT_ROW', proved: null };

test('proves the value under the head that was signed', () => {
  expect(audit(honest).proved).toMatchObject({ key: 'a', value: '{"cents":70}' });
  expect(audit(richer).proved).toMatchObject({ key: 'a', value: '{"cents":99}' });
});

test.each<[string, Partial<Row>]>([
  ['another value and a matching page hash', richer.row],
  ['an emptied page', { page: { ...page, ...emptyPage }, lines: noLines }],
  ['a page that claims to cover every key', { page: { ...page, prefix: '' } }],
  ['the index of the other page', { index: 1 - index }],
  ['an index past the last page', { index: index + 2 }],
  ['no Merkle path', { path: [] }],
  ['another Merkle path', { path: [zeroDigest] }],
  ['an extended Merkle path', { path: [...path, zeroDigest] }],
])('refutes a proof with %s', (_, changes) => {
  expect(audit({ ...honest, row: { ...honest.row, ...changes } })).toMatchObject(refuted);
});

test('refutes a row under a head that the quorum did not sign', () => {
  const state = { ...richer.state, votes: honest.state.votes };
  expect(audit({ ...richer, state })).toMatchObject({ ...refuted, code: 'AUDIT_CERTIFICATE' });
});

test('refutes a signed root that has the right digest but is not a content id', () => {
  expect(audit({ ...honest, state: signedHead(honest.root.with(0, 0)) })).toMatchObject(refuted);
});

test.each(['{"cents": 70}', '{"cents":70,"cents":99}', '{"cents":'])(
  'refutes the invalid value %s in a signed page',
  (value) => {
    expect(audit(tableWith(value))).toMatchObject(refuted);
  },
);
