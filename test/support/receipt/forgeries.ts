/** Forgeries about one job that a quorum signed, each with the code that rejects it. */
import { utf8 } from '../../../protocol/bytes.ts';
import { hash, zeroDigest } from '../../../protocol/crypto/hash.ts';
import type { ClosedLane, JobRecord } from '../../../protocol/ledger/job-record.ts';
import {
  type LoggedStatement,
  parseReceipt,
  type ReceiptLane,
} from '../../../protocol/receipt/job/receipt.ts';
import { type Forgery, withFuel } from './forger.ts';
import type { scene } from './scene.ts';

export type Lie = readonly [name: string, forgery: Forgery, code: string];
type Made = Pick<ReturnType<typeof scene>, 'world' | 'id' | 'bytes'>;

/** Changes the record of lane 0. */
export const lane0 = (change: (lane: ClosedLane) => ClosedLane) => (record: JobRecord) => ({
  ...record,
  lanes: record.lanes.map((lane, at) => (at === 0 ? change(lane) : lane)),
});

const log0 =
  (change: (log: readonly LoggedStatement[]) => readonly LoggedStatement[]) =>
  (lanes: readonly ReceiptLane[]): readonly ReceiptLane[] =>
    lanes.map((lane, at) => (at === 0 ? { ...lane, log: change(lane.log) } : lane));

/** The forgeries for a job whose seats were all honest. */
export function lies({ world, id, bytes }: Made): readonly Lie[] {
  const h = parseReceipt(bytes).headers[1]!.header.height;
  const { ended } = world.record(id)!;
  return [
    ['too few votes', { voters: [0, 1, 2, 3] }, 'AUDIT_CERTIFICATE'],
    ['one vote too many', { voters: [0, 1, 2, 3, 4, 5] }, 'AUDIT_CERTIFICATE'],
    ['a vote twice', { voters: [0, 1, 2, 3, 3] }, 'AUDIT_CERTIFICATE'],
    ['votes of another kind', { voteKind: 'notar' }, 'AUDIT_CERTIFICATE'],
    ['a seat that does not exist', { voters: [0, 1, 2, 3, 9] }, 'AUDIT_CERTIFICATE'],
    ['another network', { final: { network: zeroDigest } }, 'AUDIT_FINAL_HEADER'],
    ['another epoch', { final: { epoch: 1 } }, 'AUDIT_FINAL_HEADER'],
    ['another seat set', { final: { seatSetHash: zeroDigest } }, 'AUDIT_FINAL_HEADER'],
    ['another state root', { final: { stateRoot: zeroDigest } }, 'AUDIT_RECORD_PROOF'],
    ['another history root', { final: { historyRoot: zeroDigest } }, 'AUDIT_HISTORY'],
    [
      'headers of another network',
      { headers: (header) => (header.height === h ? { ...header, network: zeroDigest } : header) },
      'AUDIT_HISTORY',
    ],
    ['a record that is none', { recordBytes: utf8('record') }, 'AUDIT_RECORD'],
    [
      'a job that still runs',
      { record: (r) => ({ ...r, state: 'running' }) },
      'AUDIT_JOB_UNFINISHED',
    ],
    ['a job without a plan', { record: (r) => ({ ...r, plan: null }) }, 'AUDIT_JOB_UNFINISHED'],
    ['a failure that is none', { record: (r) => ({ ...r, state: 'failed' }) }, 'AUDIT_RECORD'],
    ['another reason', { record: (r) => ({ ...r, reason: 'JOB' }) }, 'AUDIT_RECORD'],
    ['another end', { record: (r) => ({ ...r, ended: ended! + 1 }) }, 'AUDIT_RECORD'],
    ['a lane less', { record: (r) => ({ ...r, lanes: r.lanes.slice(1) }) }, 'AUDIT_RECORD'],
    ['a block 0 that orders', { record: (r) => ({ ...r, includedHeight: 0 }) }, 'AUDIT_RECORD'],
    ['an open lane', { record: lane0((l) => ({ ...l, outcome: 'open' })) }, 'AUDIT_RECORD'],
    ['a lane without a claim', { record: lane0((l) => ({ ...l, claim: null })) }, 'AUDIT_RECORD'],
    ['a lane without waves', { record: lane0((l) => ({ ...l, waves: [] })) }, 'AUDIT_RECORD'],
    ['a tier that is not delivered', { job: { tier: 'proved' } }, 'AUDIT_JOB'],
    ['more subtasks than items', { job: { subtasks: 17 } }, 'AUDIT_JOB'],
    ['an anchor that is another block', { job: { anchorHash: zeroDigest } }, 'AUDIT_JOB_ANCHOR'],
    ['an anchor in the future', { job: { anchorHeight: h } }, 'AUDIT_JOB_ANCHOR'],
    ['a job ordered too late', { job: { includeByMs: 1 } }, 'AUDIT_JOB_TIME'],
    ['a job that lives for ever', { job: { includeByMs: 2 ** 47 } }, 'AUDIT_JOB_TIME'],
    ['another body', { headers: (b) => ({ ...b, itemsRoot: zeroDigest }) }, 'AUDIT_JOB_INCLUSION'],
    ['another loss', { job: { lossExponent: 1 } }, 'AUDIT_JOB_RECORD'],
    ['another fee', { record: (r) => ({ ...r, fee: 2n }) }, 'AUDIT_JOB_RECORD'],
    ['another limit', { record: (r) => ({ ...r, fuelItem: 1n }) }, 'AUDIT_JOB_RECORD'],
    ['an escrow left', { record: (r) => ({ ...r, escrow: 1n }) }, 'AUDIT_JOB_RECORD'],
    ['another anchor view', { record: (r) => ({ ...r, anchorView: 0 }) }, 'AUDIT_JOB_RECORD'],
    ['another parent view', { record: (r) => ({ ...r, parentView: 0 }) }, 'AUDIT_JOB_RECORD'],
    [
      'a view skipped and not told',
      { headers: (b) => (b.height === h + 1 ? { ...b, view: b.view + 5 } : b) },
      'AUDIT_DRAW',
    ],
    ...(['perLane', 'lanesMax', 'adversarial', 'seats', 'drawnMs', 'offset'] as const).map(
      (field): [string, Forgery, string] => [
        `another plan: ${field}`,
        { record: (r) => ({ ...r, plan: { ...r.plan!, [field]: r.plan![field] + 1 } }) },
        'AUDIT_DRAW',
      ],
    ),
    [
      'another beacon, so other seats',
      { headers: (b) => (b.height === h + 1 ? { ...b, beacon: hash('dev', 'ground') } : b) },
      'AUDIT_REPLAY',
    ],
    ['a lane not carried', { lanes: (lanes) => lanes.slice(1) }, 'AUDIT_LANES'],
    ['an entry not carried', { lanes: log0((log) => log.slice(1)) }, 'AUDIT_LOG'],
    [
      'a log with a message left out',
      { lanes: log0((log) => log.slice(1)), logsFit: true },
      'AUDIT_REPLAY',
    ],
    [
      'a log that ends too early',
      { lanes: log0((log) => log.slice(0, -1)), logsFit: true },
      'AUDIT_ACCEPTANCE',
    ],
    [
      'a log that goes on',
      {
        lanes: log0((log) => [...log, { ...log[0]!, height: log.at(-1)!.height + 1 }]),
        logsFit: true,
      },
      'AUDIT_REPLAY',
    ],
    [
      'a log out of order',
      { lanes: log0((log) => [...log].reverse()), logsFit: true },
      'AUDIT_REPLAY',
    ],
    [
      'messages of another lane',
      { lanes: ([first, second]) => [{ ...first!, log: second!.log }, second!], logsFit: true },
      'AUDIT_STATEMENT',
    ],
    [
      'a signature that is none',
      {
        lanes: log0(([first, ...log]) => [
          { ...first!, signed: { ...first!.signed, signature: new Uint8Array(64) } },
          ...log,
        ]),
        logsFit: true,
      },
      'AUDIT_STATEMENT',
    ],
    [
      'a commit phase that closed later',
      {
        record: lane0((l) => ({
          ...l,
          waves: l.waves.map((w) => ({ ...w, commitClose: l.closed })),
        })),
      },
      'AUDIT_ACCEPTANCE',
    ],
    [
      'reveals in the block of the commits',
      {
        lanes: log0((log) => log.map(({ signed }) => ({ height: log[0]!.height, signed }))),
        logsFit: true,
      },
      'AUDIT_REPLAY',
    ],
    [
      'another count of seats',
      {
        record: lane0((l) => ({ ...l, waves: l.waves.map((w) => ({ ...w, seats: 2 })) })),
      },
      'AUDIT_ACCEPTANCE',
    ],
    [
      'another fuel than was agreed on',
      { record: lane0((l) => ({ ...l, claim: { ...l.claim!, mapFuel: l.claim!.mapFuel + 1n } })) },
      'AUDIT_ACCEPTANCE',
    ],
    [
      'another fuel, in every reveal and in the record',
      {
        lanes: log0((log) => log.map((entry) => withFuel(entry, world))),
        record: lane0((l) => ({ ...l, claim: { ...l.claim!, mapFuel: 7n } })),
        logsFit: true,
      },
      'AUDIT_REPLAY',
    ],
    [
      'another fuel, in every reveal, unsigned',
      { lanes: log0((log) => log.map((entry) => withFuel(entry, null))), logsFit: true },
      'AUDIT_STATEMENT',
    ],
    [
      'a claim that nobody made',
      {
        record: lane0((l) => ({ ...l, claim: { ...l.claim!, laneRoot: zeroDigest } })),
      },
      'AUDIT_ACCEPTANCE',
    ],
  ];
}

/** The forgeries for a job that needed later waves: an early draw, another beacon, missing openings. */
export function lateLies({ world, id }: Made): readonly Lie[] {
  const later =
    (change: (wave: ClosedLane['waves'][number]) => ClosedLane['waves'][number]) =>
    (record: JobRecord): JobRecord => ({
      ...record,
      lanes: record.lanes.map((lane) => ({
        ...lane,
        waves: lane.waves.map((wave, number) => (number === 0 ? wave : change(wave))),
      })),
    });
  const bases = world
    .record(id)!
    .lanes.flatMap(({ waves }) => waves.slice(1).map(({ base }) => base));
  const isNext = (height: number): boolean => bases.includes(height - 1);
  const withoutOpenings = (lanes: readonly ReceiptLane[]): readonly ReceiptLane[] =>
    lanes.map((lane) => ({
      ...lane,
      log: lane.log.filter(({ signed }) => signed.statement.kind !== 'open'),
    }));
  return [
    [
      'a wave that begins earlier',
      { record: later((wave) => ({ ...wave, base: wave.base - 3 })) },
      'AUDIT_REPLAY',
    ],
    [
      'another beacon of a wave',
      { headers: (b) => (isNext(b.height) ? { ...b, beacon: zeroDigest } : b) },
      'AUDIT_REPLAY',
    ],
    [
      'views skipped before a wave',
      { headers: (b) => (isNext(b.height) ? { ...b, view: b.view + 2 } : b) },
      'AUDIT_ACCEPTANCE',
    ],
    [
      'a wave that closed before its time',
      { headers: (b) => (bases.includes(b.height) ? { ...b, timeMs: 0 } : b) },
      'AUDIT_REPLAY',
    ],
    ['a wave of block 0', { record: later((wave) => ({ ...wave, base: 0 })) }, 'AUDIT_RECORD'],
    [
      'a wave above the final block',
      { record: later((wave) => ({ ...wave, base: wave.base + 90 })) },
      'AUDIT_HISTORY',
    ],
    [
      'a wave that opened the lane again',
      { record: later((wave) => ({ ...wave, reopened: true })) },
      'AUDIT_ACCEPTANCE',
    ],
    [
      'a wave after skipped views',
      { record: later((wave) => ({ ...wave, skippedViews: 1 })) },
      'AUDIT_ACCEPTANCE',
    ],
    ['no openings', { lanes: withoutOpenings, logsFit: true }, 'AUDIT_ACCEPTANCE'],
  ];
}
