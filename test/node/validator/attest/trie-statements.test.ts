// Goal: in table format 2, a claim has only rows that its witness proves, and a deep row fails clearly.
// Method: derive claims from the proofs of a converted table, with honest and forged witnesses.
import { expect, test } from 'vitest';
import { statementOfProof } from '../../../../node/client/tables/read/statements.ts';
import { stateProofCodec } from '../../../../protocol/receipt/state/proof.ts';
import {
  decodeRowsProof,
  type TrieRowsProof,
} from '../../../../protocol/receipt/table/rows-proof.ts';
import { deriveClaim } from '../../../../protocol/receipt/table/statement.ts';
import { rowOfLeaf } from '../../../../protocol/receipt/table/statement-audit.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { numberedRows, viewOf, witnessFor } from '../../../support/tables/trie-model.ts';
import { deepRowProof, trieScene } from '../../../support/tables/trie-scene.ts';

reachEveryLine('table', linesElsewhere('table', [[115, 115]]));

const scene = trieScene();
const { world, table } = scene;
const converted = decodeRowsProof(scene.honest.earlier) as TrieRowsProof;
const latest = decodeRowsProof(scene.honest.latest) as TrieRowsProof;
const witnessOf = (...keys: string[]) =>
  witnessFor(world.host.tries.get(world.head(table).root)!, keys);

function derive({ state, tableVersion }: TrieRowsProof, witness: Uint8Array, key: string | null) {
  const { final, ...entry } = stateProofCodec.decode(state);
  const dated = { ...entry, network: final.network, timeMs: final.timeMs };
  return deriveClaim(tableVersion, { format: 2, seed: new Uint8Array(32), witness, key }, [dated]);
}

test('the leaves are the row of the key, its absence, or all rows of the witness', () => {
  const rows = (...asked: [Uint8Array, string | null]) =>
    derive(latest, ...asked).value!.leaves.map(rowOfLeaf);
  expect(rows(witnessOf('a'), 'a')).toEqual([{ key: 'a', value: expect.stringContaining('50') }]);
  expect(rows(witnessOf('x'), 'x')).toEqual([{ key: 'x', value: null }]);
  const all = rows(witnessOf('a', 'c'), null).map(({ key }) => key);
  expect(all.sort()).toEqual(['a', 'c']);
});

test.each([
  ['a hidden row as absent', witnessOf(), 'a'],
  ['the row of another key', witnessOf('c'), 'a'],
  ['rows of another version', converted.witness, null],
  ['no rows', witnessOf(), null],
])('refuses to show %s', (_, witness, key) => {
  expect(derive(latest, witness, key)).toMatchObject({ code: 'AUDIT_ROW', value: null });
});

test.each([
  [1_024, "the witness does not match the table's root hash"],
  [1_025, 'the witness has 1025 rows'],
])('a witness is hashed only if a claim can have its %i rows', (count, because) => {
  const rows = numberedRows(count, 1);
  expect(derive(latest, witnessFor(viewOf(rows, null), [...rows.keys()]), null)).toMatchObject({
    code: 'AUDIT_ROW',
    because,
  });
});

test('only the version that a conversion made is marked, and not as an edit', () => {
  const { claim } = derive(converted, converted.witness, null).value!;
  expect(claim).toMatchObject({ isEdit: false, isConversion: true });
  expect(derive(latest, latest.witness, null).value!.claim).not.toHaveProperty('isConversion');
});

test('the deepest row is refused before any validator is asked', async () => {
  await expect(statementOfProof({} as never, table, 5, deepRowProof(scene))).rejects.toMatchObject({
    code: 'STATEMENT_TOO_DEEP',
  });
});
