// Goal: a feed repeats each scan, so it detects seats that collude on a wrong total, and reports what it cannot check.
// Method: follow a bare ledger through a source that verifies nothing, from before the scan and from its middle.
import { describe, expect, test } from 'vitest';
import { followFeed } from '../../../../node/client/feed/feed.ts';
import { ScanChecker, type ScanRunner } from '../../../../node/client/feed/scans.ts';
import type { FeedSource } from '../../../../node/client/feed/source.ts';
import { messagesOf } from '../../../../node/client/feed/watch.ts';
import { isSchedule } from '../../../../node/verifier/tables/schedule-origin.ts';
import type { TransitionRecord } from '../../../../protocol/ledger/tables/store.ts';
import type { TransactionTerms } from '../../../../protocol/table/encoding/orders.ts';
import type { ScanInput } from '../../../../protocol/table/encoding/schedule.ts';
import { failedScanResult, unavailableCause } from '../../../../protocol/table/schedule/totals.ts';
import { rounds } from '../../../support/effort.ts';
import { all } from '../../../support/nodes/client-answers.ts';
import { contentOfHost, sessionOfHost } from '../../../support/tables/feed-scene.ts';
import { scanScene } from '../../../support/tables/scan-scene.ts';

type Scene = ReturnType<typeof scanScene>;
const firstSeed = Number(process.env.SEED ?? 0);
const refuted = { code: 'AUDIT_REEXECUTION' };
const proof = new Uint8Array(0);

function recordSource({ world, table }: Scene): Pick<FeedSource, 'record'> {
  const records = world.records(table);
  return { record: async (number) => ({ record: records[number]!, proof }) };
}

/** Follows from the version of a record on. Without `hasRows`, the node has no rows of any version. */
async function follow(scene: Scene, { version, root, number }: TransitionRecord, hasRows: boolean) {
  const { world, table } = scene;
  const source: FeedSource = {
    ...contentOfHost(world.host),
    ...recordSource(scene),
    head: async () => ({ head: world.head(table), timeMs: 0, proof }),
    ...(!hasRows && { witness: async () => null }),
  };
  const advice: string[] = [];
  const session = { ...sessionOfHost(world.host), advise: (text: string) => advice.push(text) };
  const built = hasRows ? undefined : ({ format: 2, trie: world.host.tries.get(root)! } as const);
  const after = { version, root, next: number, built };
  const versions = await all(followFeed(session, table, source, { after, once: true }));
  return {
    versions,
    advice,
    unchecked: versions.filter((one) => one.uncheckedScan).map((one) => one.version),
  };
}

const forgeries = [
  (value: string) => value.replace(/"\}\}$/, '1"}}'),
  (value: string) => value.replace('"sum":{', '"sum":{"":"1",'),
  () => '{"cause":"refused","reason":"no","slice":0}',
];

test('a forged total stops the feed wherever it begins, and its honest twin passes', async () => {
  for (let seed = firstSeed; seed < firstSeed + rounds(60, 3); seed++) {
    const honest = scanScene({ seed });
    const forged = scanScene({ seed, forge: forgeries[seed % forgeries.length]! });
    expect(honest.finish.record.version).toBeGreaterThan(honest.scanned.version);
    const beforeScan = ({ world, table }: Scene) => world.records(table)[1]!;
    const inScan = ({ finish }: Scene) => finish.record;
    for (const [start, hasRows] of [
      [beforeScan, true],
      [beforeScan, false],
      [inScan, true],
    ] as const) {
      const { advice, unchecked } = await follow(honest, start(honest), hasRows);
      expect([advice, unchecked]).toEqual([[], []]);
      await expect(follow(forged, start(forged), hasRows)).rejects.toMatchObject({
        ...refuted,
        message: expect.stringContaining('gives another result'),
      });
    }
  }
});

const scene = scanScene();
const { world, table, finish, scanned } = scene;

test('a feed that cannot get the scanned rows goes on, and says so', async () => {
  const { versions, advice, unchecked } = await follow(scene, finish.record, false);
  expect(versions.at(-1)!.version).toBe(world.head(table).version);
  expect(unchecked).toEqual([finish.record.version + 1]);
  expect(advice).toEqual([expect.stringContaining('are not checked')]);
});

test('the calls of the schedule have their own lines and changes', async () => {
  const { versions } = await follow(scene, world.records(table)[1]!, true);
  const due = versions.flatMap(({ orders }) => orders).filter(({ writer }) => isSchedule(writer));
  const calls = due.flatMap((order) => [...messagesOf(order)]);
  expect(
    calls.map(({ key, changes }) => [key, changes!.map(({ op, key }) => `${op} ${key}`)]),
  ).toEqual([
    ['count', [expect.stringMatching(/^d _schedule\//), 'c ran:a', 'c time:a']],
    ['sum', ['d _scans/s', 'c ran:s', 'c result:s']],
  ]);
});

describe('the scan in the terms of a group', () => {
  const run: ScanRunner = async (_, work) => world.host.run(work);
  const check = (changes: Partial<typeof scanned>, source = recordSource(scene)) => {
    const terms = finish.log.terms as TransactionTerms;
    const schedule = { isActive: true, slicesMax: null, scanned: { ...scanned, ...changes } };
    return new ScanChecker(source).finish(
      finish.record,
      { ...terms, schedule } as TransactionTerms,
      run,
    );
  };
  const withInput = (changes: Partial<ScanInput>) => ({ input: { ...scanned.input, ...changes } });
  const other = new Uint8Array(32);
  const unavailable = failedScanResult({ cause: unavailableCause, reason: 'JOB_OUT_OF_TIME' });

  test('is run if it is true, and taken from the ledger if it was unavailable', async () => {
    expect([await check({}), await check({ result: unavailable })]).toEqual(['repeated', 'none']);
  });

  test('is not accepted without the record of its version', async () => {
    const source = { record: async () => null };
    expect(await check({}, source)).toBe('gone');
  });

  test.each([
    ['version 0', { version: 0 }],
    ['an earlier version', { version: scanned.version - 1 }],
    ['a version that does not exist yet', { version: finish.record.version + 1 }],
    ['the root of another version', withInput({ root: finish.record.root })],
    ['another table', withInput({ table: other })],
    ['another request', withInput({ key: '_scans/t' })],
    ['another digest', withInput({ digest: other })],
    ['another time', withInput({ timeMs: scanned.input.timeMs + 1 })],
    ['another time of creation', withInput({ createdMs: 1 })],
    ['later rules', withInput({ rules: 9 })],
    [
      'totals beside the cause `unavailable`',
      { result: `${unavailable.slice(0, -1)},"totals":{}}` },
    ],
  ])('is refuted with %s', async (_, changes) => {
    await expect(check(changes)).rejects.toMatchObject(refuted);
  });
});
