// Goal: proofs about a table of format 2 show what is true, are small, and cannot be forged.
// Method: audit the valid and forged proofs of a converted table, and witnesses under planted roots.

import { expect, test } from 'vitest';
import { nativeSuite } from '../../../node/base/crypto.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import { auditTableHistory } from '../../../protocol/receipt/table/history.ts';
import { isTableHistory } from '../../../protocol/receipt/table/history-proof.ts';
import { issueTableProof } from '../../../protocol/receipt/table/proof.ts';
import {
  auditRowsProof,
  isRowsProof,
  otherRowCount,
} from '../../../protocol/receipt/table/rows-proof.ts';
import { checkTrieRows } from '../../../protocol/receipt/table/trie-rows.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { rounds } from '../../support/effort.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import { numberedRows, viewOf, witnessCases, witnessFor } from '../../support/tables/trie-model.ts';
import { deepRowProof, trieScene } from '../../support/tables/trie-scene.ts';

reachEveryLine('table', linesElsewhere('table', [[114, 114]]));

const scene = trieScene();
const { world, table, honest, forged } = scene;

function audit(bytes: Uint8Array) {
  const other = isTableHistory(bytes) ? auditTableHistory : auditTableProof;
  return (isRowsProof(bytes) ? auditRowsProof : other)(bytes, devTrust, { suite: nativeSuite });
}

const cents = (count: number) => expect.stringContaining(`"cents":${count},`);

test.each(Object.entries(honest))('the proof "%s" is verified', (_, bytes) => {
  expect(audit(bytes)).toMatchObject({ verdict: 'verified' });
});

test('version 4 shows a row or its absence, and no other row', () => {
  expect(audit(honest.row)).toMatchObject({
    proved: { key: 'a', value: cents(50), head: { version: 5, pages: 0, separator: null } },
  });
  expect(audit(honest.absent)).toMatchObject({ proved: { key: 'nobody', value: null } });
  expect(audit(deepRowProof(scene))).toMatchObject({ proved: { value: '1' } });
  expect([otherRowCount(honest.row, 1), otherRowCount(honest.latest, 2)]).toEqual([0, 0]);
});

test('version 5 shows the rows of any version, and when it was current', () => {
  const [fromMs, untilMs] = world
    .records(table)
    .slice(2)
    .map(({ timeMs }) => timeMs);
  expect(audit(honest.earlier)).toMatchObject({
    proved: {
      version: 3,
      fromMs,
      untilMs,
      rows: [{ value: cents(50) }, { key: 'c', value: null }],
    },
  });
  expect(audit(honest.latest)).toMatchObject({
    proved: { version: 5, rows: [{ value: cents(50) }, { value: cents(40) }] },
  });
});

test('the receipt of a large order shows the fuel that it declared', () => {
  expect(audit(honest.alone)).toMatchObject({
    proved: { order: { count: 1, fuelMax: 2n ** 30n } },
  });
});

test.each(forged)('rejects %s', (_, bytes, code) => {
  expect(audit(bytes)).toMatchObject({ code });
});

const cases = witnessCases();

test.each(cases.honest)('a witness shows $name', ({ root, witness, keys }) => {
  expect(checkTrieRows(root, witness, keys).value?.map(({ key }) => key)).toEqual(keys);
});

test.each(cases.forged)('a witness with $name is refuted', ({ root, witness, keys }) => {
  expect(checkTrieRows(root, witness, keys)).toMatchObject({ code: 'AUDIT_ROW' });
});

test('without its state proof, the proof of a row in a large table has less than 1.5 kB', () => {
  const count = rounds(1_000_000, 10_000);
  const view = viewOf(numberedRows(count, { cents: 1_000_000, seen: 0 }, 'account-'), null);
  const sizes = Array.from({ length: 200 }, (_, at) => {
    const key = `account-${(at * count) / 200}`;
    const witness = witnessFor(view, [key]);
    expect(checkTrieRows(view.root, witness, [key]).value).toEqual([
      { key, value: cents(1_000_000) },
    ]);
    return issueTableProof(new Uint8Array(0), { kind: 'trieRow', key, witness }).length;
  });
  expect(Math.max(...sizes)).toBeLessThan(1_500);
});
