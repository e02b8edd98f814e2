// Goal: eras give every version its true origin, after its record is overwritten and across the switch.
// Method: write records with known origins into a state, and audit them with few or no records.
import { expect, test } from 'vitest';
import { utf8 } from '../../../../protocol/bytes.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { advanceEras, erasKey, tableErasCodec } from '../../../../protocol/ledger/tables/eras.ts';
import {
  type TransitionRecord,
  tableStore,
  transitionCountMax,
} from '../../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { emptyMap } from '../../../../protocol/merkle/map.ts';
import { historyFaults } from '../../../../protocol/receipt/table/history.ts';
import { tableFailure } from '../../../../protocol/table/failure.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { bankId, TableWorld } from '../../../support/tables/world.ts';

reachEveryLine('table', linesElsewhere('table', [[82, 82]]));

const world = new TableWorld(4, 1, { version: 4 });
const table = world.create();
world.apply(table, [['a', { kind: 'touch' }]]);
const sample = world.records(table)[0]!;
const edit = { isEdit: true, program: null };
const other = { program: blobCid(utf8('another program')) };
const failedEdit = {
  ...edit,
  outcome: { kind: 'failed', failure: tableFailure('TABLE_BUDGET') },
} as const;

/** @param switchAt - The number of the first record under rules 5. */
function recorder(switchAt = 0) {
  const cursor = new StateCursor(emptyMap);
  const head = { ...world.head(table), version: 0, transitions: 0 };
  const write = (count: number, changes: Partial<TransitionRecord> = {}): void => {
    for (let at = 0; at < count; at++) {
      const record = { ...sample, ...changes, number: head.transitions++, version: head.version };
      if (record.number >= switchAt) advanceEras(cursor, table, record);
      tableStore(cursor).transition(table, record.number).set(record);
      head.version += Number(record.outcome.kind === 'done');
    }
  };
  const faults = (since: number, at = head): readonly string[] => {
    const eras = cursor.place(tableErasCodec, erasKey(table)).get();
    return historyFaults({ since, programs: [bankId], head: at, records: [], eras })!.map(
      ({ kind, version, lastVersion }) => `${kind} ${version}-${lastVersion}`,
    );
  };
  return { head, write, faults };
}

test('rules 4 write no eras', () => {
  expect(new StateCursor(world.tip.map).place(tableErasCodec, erasKey(table)).get()).toBe(null);
});

test('eras show edits, programs and deletions, but not failures or later versions', () => {
  const { head, write, faults } = recorder();
  head.version++;
  write(2, edit);
  write(1);
  write(1, failedEdit);
  const earlier = { ...head };
  write(2, other);
  head.version += 2;
  write(1);
  expect(faults(0)).toEqual(['deletion 1-1', 'edit 2-3', 'program 5-6', 'deletion 7-8']);
  expect([faults(2, earlier), faults(3, earlier), faults(8)]).toEqual([['edit 3-3'], [], []]);
  head.version++;
  expect(faults(8)).toEqual(['gap 10-10']);
});

test('finds an edit from before the switch after the ring of records has wrapped', () => {
  const { write, faults } = recorder(transitionCountMax + 2);
  write(2);
  // This is the oldest record at the switch, and the first one to be overwritten.
  write(1, edit);
  write(transitionCountMax);
  expect(faults(0)).toEqual(['gap 1-2', 'edit 3-3', 'gap 7-8195']);
  write(3_000);
  expect([faults(2), faults(3)]).toEqual([['edit 3-3'], []]);
});

test('an era that was pushed out is a gap', () => {
  const { write, faults } = recorder();
  write(1, edit);
  for (let at = 0; at < 63; at++) write(1, at % 2 ? other : {});
  expect(faults(0)[0]).toBe('edit 1-1');
  write(1, other);
  expect(faults(0)[0]).toBe('gap 1-1');
});
