// Goal: the audit of a table's history passes only if allowed programs made every version. Whatever a
// node leaves out, it cannot hide a fault or blame the owner for something that did not happen.
// Method: compare the decision with the known origins of versions in a real ledger, for every start and
// every subset of its records. Then audit valid and forged files.
import { expect, test } from 'vitest';
import { utf8 } from '../../../protocol/bytes.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import {
  tableHeadCodec,
  tableKeys,
  transitionCodec,
} from '../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { auditTableHistory, historyFaults } from '../../../protocol/receipt/table/history.ts';
import {
  issueTableHistory,
  type TableHistoryProof,
  tableHistoryMagic,
} from '../../../protocol/receipt/table/history-proof.ts';
import { checkpointOf, devPolicy, type Policy } from '../../../protocol/receipt/trust/trust.ts';
import { proofOf } from '../../support/receipt/state-proof-scene.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import { bankId, TableWorld } from '../../support/tables/world.ts';

reachEveryLine('table', linesElsewhere('table', [[54, 59]]));

const world = new TableWorld();
const table = world.create();
const otherId = blobCid(utf8('another program'));
const rows = [['a', { cents: 70 }]];
const payment = [['a', { cents: 1, to: 'b' }]];
const setProgram = (program: Uint8Array): number => {
  world.step([0, { kind: 'configure', table, program, writers: null }]);
  return world.tip.header.height;
};

world.apply(table, rows, { isEdit: true });
world.apply(table, payment);
world.apply(table, rows, { isEdit: true, expected: 0 });
const cleanHeight = world.tip.header.height;
const swappedHeight = setProgram(otherId);
world.apply(table, payment, { program: otherId });
setProgram(bankId);
world.step([0, { kind: 'delete', table }]);
const deletedHeight = world.tip.header.height;
world.create({ lossExponent: 6, adversary: '1/5' });
world.apply(table, rows, { isEdit: true });
world.apply(table, payment);
world.apply(table, payment);
/** What made versions 1 to 7; null for the allowed program. Transition 2 is an edit that failed. */
const origins = ['edit', null, 'program', 'deletion', 'edit', null, null];
const otherTable = world.create({ name: 'other' });
world.apply(otherTable, payment);

const head = world.head(table);
const records = world.records(table);

test('leaving out records can turn the origin of a version into a gap, and into nothing else', () => {
  expect([head.version, records.length]).toEqual([origins.length, 7]);
  for (let since = 0; since <= head.version; since++)
    for (let mask = 0; mask < 2 ** records.length; mask++) {
      const shown = records.filter((_, index) => (mask >> index) & 1);
      const faults = historyFaults({ since, programs: [bankId], head, records: shown })!;
      const expected = origins.map((origin, before) => {
        if (before < since) return null;
        const isShown =
          origin === 'deletion'
            ? shown.includes(records[3]!) && shown.includes(records[4]!)
            : shown.some(({ version, outcome }) => version === before && outcome.kind === 'done');
        return isShown ? origin : 'gap';
      });
      const found = origins.map(
        (_, before) =>
          faults.find((one) => one.version <= before + 1 && before < one.lastVersion)?.kind ?? null,
      );
      expect(found, `since ${since}, mask ${mask}`).toEqual(expected);
    }
});

test('rejects any two swapped records, and a root that does not continue', () => {
  const history = { since: 5, programs: [bankId], head, records };
  expect(historyFaults(history)).toEqual([]);
  for (let a = 0; a < records.length; a++)
    for (let b = 0; b < a; b++) {
      const swapped = records.with(a, records[b]!).with(b, records[a]!);
      expect(historyFaults({ ...history, records: swapped })).toBe(null);
    }
  expect(historyFaults({ ...history, head: { ...head, root: otherId } })).toBe(null);
});

const headAt = (height: number): Uint8Array =>
  stateProofCodec.encode(proofOf(world, tableKeys.head(table), { height }));
const receipts = (numbers: readonly number[], of = table): Uint8Array[] =>
  numbers.map((number) => stateProofCodec.encode(proofOf(world, tableKeys.transition(of, number))));
const file = (changes: Partial<TableHistoryProof>): Uint8Array =>
  issueTableHistory({
    since: 5,
    programs: [bankId],
    head: headAt(world.tip.header.height),
    records: receipts([5, 6]),
    ...changes,
  });
const trust = checkpointOf(world.genesis, devPolicy);
const { suite } = world.keys;

const value = transitionCodec.encode({ ...records[4]!, isEdit: false, program: bankId });
const disguised = stateProofCodec.encode({
  ...proofOf(world, tableKeys.transition(table, 4)),
  value,
});
const rewound = stateProofCodec.encode({
  ...proofOf(world, tableKeys.head(table)),
  value: tableHeadCodec.encode({ ...head, version: 6, transitions: 6, root: records[6]!.root }),
});
const key = stateKeys.job(table);
const planted = stateProofCodec.encode(
  proofOf(world, key, { map: mapUpdate(world.tip.map, [{ key, value }]) }),
);
const early = { since: 1, records: receipts([1, 2]) };
const restored = { since: 1, head: headAt(deletedHeight - 1), records: receipts([1, 2, 3]) };

test.each([
  ['only the program', file({}), 'verified', null],
  ['an edit that failed', file({ ...early, head: headAt(cleanHeight) }), 'verified', null],
  ['two allowed programs', file({ ...restored, programs: [bankId, otherId] }), 'verified', null],
  ['a program swapped and restored', file(restored), 'refuted', 'AUDIT_TABLE_PROGRAM'],
  [
    'a new program that has not run',
    file({ ...early, head: headAt(swappedHeight) }),
    'refuted',
    'AUDIT_TABLE_PROGRAM',
  ],
  ['an edit', file({ since: 4, records: receipts([4, 5, 6]) }), 'refuted', 'AUDIT_TABLE_EDITED'],
  [
    'an edit between gaps',
    file({ since: 1, records: receipts([4]) }),
    'refuted',
    'AUDIT_TABLE_EDITED',
  ],
  ['an omitted edit', file({ since: 4 }), 'cannot-tell', 'AUDIT_TABLE_GAP'],
  [
    'an altered edit',
    file({ since: 4, records: [disguised, ...receipts([5, 6])] }),
    'refuted',
    'AUDIT_STATE',
  ],
  [
    'a record under another key',
    file({ since: 4, records: [planted, ...receipts([5, 6])] }),
    'refuted',
    'AUDIT_TABLE',
  ],
  [
    'a record of another table',
    file({ records: receipts([0], otherTable) }),
    'refuted',
    'AUDIT_TABLE',
  ],
  ['a record as the head', file({ head: receipts([6])[0]! }), 'refuted', 'AUDIT_TABLE'],
  [
    'a recreated table',
    file({ since: 3, records: receipts([3, 4, 5, 6]) }),
    'refuted',
    'AUDIT_TABLE_DELETED',
  ],
  [
    'a deleted table',
    file({ since: 4, head: headAt(deletedHeight), records: [] }),
    'refuted',
    'AUDIT_TABLE_DELETED',
  ],
  ['an altered head', file({ head: rewound, records: receipts([5]) }), 'refuted', 'AUDIT_STATE'],
  ['a repeated record', file({ records: receipts([5, 5, 6]) }), 'refuted', 'AUDIT_DUPLICATE_PART'],
  ['reversed records', file({ records: receipts([6, 5]) }), 'refuted', 'AUDIT_TABLE_ORDER'],
  [
    'a head older than a record',
    file({ head: headAt(cleanHeight) }),
    'cannot-tell',
    'AUDIT_TABLE_STALE',
  ],
  ['a future start', file({ since: 8 }), 'cannot-tell', 'TABLE_VERSION_UNKNOWN'],
  ['another kind of proof', headAt(cleanHeight), 'cannot-tell', 'TABLE_PROOF_FOREIGN'],
  ['a missing byte', file({}).subarray(0, -1), 'refuted', 'TABLE_PROOF_MALFORMED'],
  [
    'a later format',
    file({}).with(tableHistoryMagic.length + 2, 4),
    'cannot-tell',
    'TABLE_PROOF_VERSION',
  ],
])('audits a file with %s', (_, bytes, verdict, code) => {
  expect(auditTableHistory(bytes, trust, { suite })).toMatchObject({ verdict, code });
});

test('a reader who asks about the present rejects an old head', () => {
  const { timeMs } = world.tip.header;
  const codeAt = (notBeforeMs: number) =>
    auditTableHistory(file({}), trust, { suite, notBeforeMs }).code;
  expect([codeAt(timeMs), codeAt(timeMs + 1)]).toEqual([null, 'AUDIT_TABLE_STALE']);
});

test('a verified audit states which versions it covers', () => {
  expect(auditTableHistory(file({}), trust, { suite }).findings).toMatchObject([
    { check: 'file', status: 'ok', because: expect.stringContaining('with version 7') },
    { check: 'table', status: 'ok', because: expect.stringContaining('every version after 5') },
    { check: 'policy', status: 'ok' },
  ]);
});

test.each<[Partial<Policy>, Partial<Policy>]>([
  [{ loss: '1e-6' }, { loss: '1e-7' }],
  [{ adversary: '1/5' }, { adversary: 'max' }],
  [{ tiers: ['exact'] }, { tiers: ['proved'] }],
  [{ rules: [world.genesis.version] }, { rules: [1] }],
])('the head satisfies the policy %j, but not %j', (met, unmet) => {
  const auditWith = (changes: Partial<Policy>) =>
    auditTableHistory(file({}), { ...trust, policy: { ...devPolicy, ...changes } }, { suite });
  expect(auditWith(met).verdict).toBe('verified');
  expect(auditWith(unmet)).toMatchObject({ verdict: 'cannot-tell', code: 'AUDIT_POLICY' });
});
