// Goal: a deployment is refused if a waiting call or scan would fail under the new program, and only then.
// Method: tables in memory with calls that are due tomorrow, and definitions that change their operations.
import * as v from 'valibot';
import { expect, test } from 'vitest';
import { collection, defineData, defineTable } from '../../../node/definition/define.ts';
import { deploymentScene } from '../../support/definition/deployment.ts';
import type { Untyped } from '../../support/definition/untyped.ts';

const tomorrow = Date.UTC(2027, 0, 2);
const data: Untyped = defineData({ rows: { lots: collection(v.number(), { all: {} }) } });
const Lot = v.object({ lot: v.number() });

const expiring = (input: Untyped) =>
  data.transaction(input, ({ db }: Untyped) => db.lots.update('a', () => 0), {
    scheduledOnly: true,
  });
const reporting = (input: Untyped) =>
  data.scan(input, {
    allow: () => true,
    over: () => ({ rows: 'lots', index: 'all' }),
    map: () => undefined,
    finish: () => null,
  });

const define = (changed: object = {}): Untyped => {
  const operations = { expire: expiring(Lot), report: reporting(Lot), ...changed };
  return defineTable(data, {
    plan: data.transaction(v.any(), ({ schedule }: Untyped, [name, lots]: Untyped) => {
      for (const lot of lots) schedule(name, { lot }, { atMs: tomorrow + lot });
    }),
    ...Object.fromEntries(Object.entries(operations).filter(([, operation]) => operation)),
  });
};

async function tableWithCalls(...lots: number[][]) {
  const scene = await deploymentScene(define());
  for (const some of lots) await scene.table.plan(['expire', some]);
  await scene.table.plan(['report', [0]]);
  return scene;
}

/** It has more calls than one page of the check. No test changes it. */
const busy = await tableWithCalls([...Array(256).keys()], [256, 257]);

test.each([
  [
    'a renamed field',
    { expire: expiring(v.object({ lotId: v.number() })) },
    /^258 waiting calls of expire would fail \(input\.lotId: .*; accept the earlier input too/,
  ],
  [
    'a bound that only the last call exceeds',
    { expire: expiring(v.object({ lot: v.pipe(v.number(), v.maxValue(256)) })) },
    /^1 waiting call of expire would fail/,
  ],
  ['a removed operation', { expire: null }, /^258 .* would fail; keep that transaction/],
  ['another kind of operation', { expire: data.query(Lot, () => null) }, /keep that transaction/],
  ['another input of a scan', { report: reporting(v.string()) }, /^1 waiting call of report/],
])('refuses %s', async (_, changed, danger) => {
  const { plan, deploy } = busy;
  const next = define(changed);
  expect((await plan(next)).dangers).toEqual([expect.stringMatching(danger)]);
  await expect(deploy(next)).rejects.toMatchObject({ code: 'TABLE_DEPLOY_REFUSED' });
});

test('accepts an input that has both forms, although the operation finds no row', async () => {
  const { plan } = busy;
  const either = v.union([v.object({ lotId: v.number() }), Lot]);
  expect((await plan(define({ expire: expiring(either) }))).dangers).toEqual([]);
});

test('ignores the calls that the installed program would refuse too', async () => {
  const { plan, install } = await tableWithCalls([0]);
  await install(define({ expire: expiring(v.string()), report: null }));
  expect((await plan(define({ expire: expiring(v.boolean()), report: null }))).dangers).toEqual([]);
});

test('checks the finish of a scan that has been requested', async () => {
  const { plan, access, holdScans } = await deploymentScene(define());
  holdScans();
  const started = await access.send({ key: 'report', message: { input: { lot: 1 } } }, {});
  expect(started.refusal).toBeNull();
  const dangersOf = async (report: object) => (await plan(define({ report }))).dangers;
  expect(await dangersOf(reporting(Lot))).toEqual([]);
  expect(await dangersOf(expiring(Lot))).toEqual([expect.stringContaining('keep that scan')]);
  expect(await dangersOf(reporting(v.string()))).toHaveLength(1);
});
