// Goal: receipts of orders and histories with eras verify, show the table's terms, and can be run again.
// Method: verify valid and forged files from a bare ledger, and rerun honest and altered records.
import { expect, test } from 'vitest';
import { verify } from '../../../node/client/verify.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import {
  type RecordedRun,
  rerunInput,
  rerunRecord,
} from '../../../protocol/receipt/table/rerun.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import { sharedScene } from '../../support/tables/shared-scene.ts';
import { bankId, smallPages, TableWorld } from '../../support/tables/world.ts';

reachEveryLine(
  'table',
  linesElsewhere('table', [
    [80, 81],
    [83, 83],
  ]),
);

const { world, table, orders, honest, rejected } = sharedScene();
const report = (bytes: Uint8Array) => verify(bytes, { trust: devTrust });

test.each([
  ['order', 'order 2 of 3 in version 2'],
  ['failed', 'order 3 of 3 after version 1'],
  ['single', 'order 1 of 1 in version 3'],
  ['group', 'a log of several orders'],
  ['eras', 'not shown for 2 versions'],
  ['both', 'not shown for 1 version'],
] as const)('the report on %s says "%s"', async (name, text) => {
  const found = await report(honest[name]);
  // The single order has a refused message.
  expect(found).toMatchObject({ code: null, hasFailed: name === 'failed' || name === 'single' });
  expect(JSON.stringify(found.facts)).toContain(text);
  expect(JSON.stringify(found.facts)).toContain('sealed at version 1');
});

test('eras prove what records prove, apart from the writers', async () => {
  const { proved } = await report(honest.records);
  expect(proved).toMatchObject({ unnamedVersions: 1 });
  expect((await report(honest.both)).proved).toEqual(proved);
  expect((await report(honest.eras)).proved).toEqual({
    ...proved,
    writers: [],
    unnamedVersions: 2,
  });
});

test.each(rejected)('rejects %s', async (_, bytes, code) => {
  expect((await report(bytes)).code).toBe(code);
});

const rerun = (run: RecordedRun, { host } = world): string | null =>
  host.run(rerunRecord(run, host.get(rerunInput(run)!.cid), smallPages)).code;
const orderRuns = orders.map((one) => {
  const { record, ...order } = world.outcome(2, one)!;
  return { table, record, order };
});

test('reruns every record and order, and refutes another outcome', () => {
  const { outcome } = world.records(table)[0]!;
  for (const run of [
    ...orderRuns,
    ...world
      .records(table)
      .slice(1)
      .map((record) => ({ table, record })),
  ]) {
    expect(rerun(run)).toBe(null);
    expect(rerun({ ...run, record: { ...run.record, outcome } })).toBe('AUDIT_REEXECUTION');
  }
});

test('refutes a receipt that its log contradicts', () => {
  const run = orderRuns[1]!;
  const changes: Partial<TransitionRecord>[] = [
    { root: bankId },
    { version: 0 },
    { timeMs: 0 },
    { program: run.record.root },
    { writer: table },
    { tag: 0n },
    { fuel: 1n },
    { rounds: 7 },
    { batch: orderRuns[0]!.record.batch },
  ];
  for (const other of [
    ...changes.map((change) => ({ record: { ...run.record, ...change } })),
    ...[{ place: 0 }, { place: 3 }, { count: 2 }, { log: run.record.batch }].map((change) => ({
      order: { ...run.order, ...change },
    })),
    { table: world.address(0) },
  ])
    expect(rerun({ ...run, ...other })).toBe('AUDIT_REEXECUTION');
});

test('a program that depends on the sequence of its rows refutes neither a batch nor an order', () => {
  const own = new TableWorld(4, 1);
  // Each row sends itself a message, and becomes its index in the call.
  own.host.program = (input) => {
    const text = new TextDecoder().decode(input);
    const answers = [...text.matchAll(/^=\[("\w")/gm)].map(([, key], at) =>
      text.includes('"round":1') ? `>[${key},0]\n=0\n` : `=${at}\n`,
    );
    return { kind: 'ok', value: utf8(answers.join('')), fuel: 1n };
  };
  const bulk = own.create();
  const small = own.create({ name: 'small' });
  const lines = [...'abcdefghij'].map((key) => [key, 0]);
  own.step([0, own.request(bulk, lines)], [0, own.order(small, lines)]);
  for (const table of [bulk, small]) {
    own.settle(table);
    expect(own.head(table).rows).toBe(lines.length);
    expect(rerun({ table, record: own.records(table)[0]! }, own)).toBe(null);
  }
  // Only a bulk batch splits pages between its rounds.
  expect(own.head(bulk).root).not.toEqual(own.head(small).root);
});
