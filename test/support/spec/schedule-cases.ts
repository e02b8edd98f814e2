/** Seeded values of the wire types that rules 8 add or extend. */
import { recordCodec } from '../../../protocol/ledger/job-record.ts';
import { scheduleEntryCodec } from '../../../protocol/ledger/tables/schedule-store.ts';
import { groupLogCodec, groupResultCodec } from '../../../protocol/table/encoding/orders.ts';
import { groupProfile } from './certificate-cases.ts';
import { transactionLog, trieGroupResult } from './table-cases.ts';
import { type Draw, recordInFour, type WireType, wireType } from './wire-cases.ts';

const time = (d: Draw) => d.int(2 ** 48);
const slices = (d: Draw) => d.int(16_384, 1);
const request = (d: Draw) => ({ key: d.pick(['_scans/1', '_scans/é']), digest: d.digest() });
const result = (d: Draw) =>
  d.pick(['{"totals":{"sum":{"é":"-1"}}}', '{"failure":{"cause":"refused","reason":"no"}}']);

const scan = (d: Draw) => ({
  input: {
    table: d.digest(),
    root: d.bytes(36),
    ...request(d),
    createdMs: time(d),
    timeMs: time(d),
    rules: d.int(255, 8),
  },
  version: d.int(2 ** 48),
});

function scheduleLog(d: Draw) {
  const log = transactionLog(d, d.int(255, 8));
  const schedule = {
    isActive: d.flag(),
    slicesMax: d.maybe(() => d.int(16_384)),
    scanned: d.maybe(() => ({ ...scan(d), result: result(d) })),
  };
  return { ...log, terms: { ...log.terms, schedule } };
}

export const eightTypes: readonly WireType[] = [
  wireType(
    recordCodec,
    (d) => ({
      ...recordInFour(d),
      tier: 'scan' as const,
      rules: d.int(255, 8),
      isDrawnEarly: d.flag(),
      lifeMs: time(d),
    }),
    'job record in rules 8',
  ),
  wireType(groupLogCodec, scheduleLog, 'group log in rules 8'),
  wireType(
    groupResultCodec,
    (d) => ({
      ...trieGroupResult(d),
      profile: d.maybe(() => groupProfile(d)),
      schedule: {
        dueMs: d.maybe(() => time(d)),
        lines: d.maybe(() => ({ cid: d.bytes(36), bytes: d.int(48_640, 1) })),
        scan: d.maybe(() => ({ ...request(d), slices: slices(d), isStarted: d.flag() })),
      },
    }),
    'group result in rules 8',
  ),
  wireType(scheduleEntryCodec, (d) => ({
    dueMs: d.maybe(() => time(d)),
    slices: d.maybe(() => slices(d)),
    scan: d.maybe(() => ({ ...scan(d), job: d.digest(), result: d.maybe(() => result(d)) })),
    failedScans: d.int(9),
    failedOrders: d.int(9),
    tag: d.maybe(() => d.big(2n ** 64n - 1n)),
    pausedUntilMs: time(d),
    tick: d.maybe(() => d.int(2 ** 48)),
  })),
];
