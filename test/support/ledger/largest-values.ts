import { laneSlotCountMax } from '../../../protocol/lane/common.ts';
import { excessMax, excessOf } from '../../../protocol/ledger/accounts/transaction-price.ts';
import { heldEpochCount, joinCountMax } from '../../../protocol/ledger/epoch-record.ts';
import { admissions, admittedCountMax } from '../../../protocol/ledger/epochs/admission.ts';
import { storedLimitVotes } from '../../../protocol/ledger/epochs/limit-motions.ts';
import { motionCountMax, motionStore } from '../../../protocol/ledger/epochs/motion-store.ts';
import { switchedIn } from '../../../protocol/ledger/epochs/switch.ts';
import { tokensMax as tokens } from '../../../protocol/ledger/genesis.ts';
import type { JobRecord } from '../../../protocol/ledger/job-record.ts';
import { certifiedEntry, laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { legacyLaneEntry } from '../../../protocol/ledger/legacy/jobs.ts';
import { storedLimits } from '../../../protocol/ledger/limits.ts';
import {
  inboxCountMax,
  inboxPageCount,
  type MachineStore,
  waitingCountMax,
} from '../../../protocol/ledger/machines/store.ts';
import { timerScan } from '../../../protocol/ledger/machines/timers.ts';
import type { StateCursor } from '../../../protocol/ledger/state.ts';
import type { StateKeyKind } from '../../../protocol/ledger/state-entry.ts';
import { eraCountMax, erasKey, tableErasCodec } from '../../../protocol/ledger/tables/eras.ts';
import {
  type OrderStore,
  orderPageCount,
  orderStore,
  waitingOrderCountMax,
} from '../../../protocol/ledger/tables/order-store.ts';
import { sweepPlace } from '../../../protocol/ledger/tables/outcome-sweep.ts';
import { approvalsPlace } from '../../../protocol/ledger/tables/owners.ts';
import {
  schedulePlace,
  wakeLink,
  wakePlace,
} from '../../../protocol/ledger/tables/schedule-store.ts';
import {
  dueCountMax,
  placeCountMax,
  queuedCountMax,
  scanPlaceCountMax,
  type TableStore,
  tableStore,
} from '../../../protocol/ledger/tables/store.ts';
import { timeIndexNode } from '../../../protocol/ledger/time-index.ts';
import { behind } from '../../../protocol/ledger/weight.ts';
import { laneTurnCountMax, sharedBatchCountMax } from '../../../protocol/machine/shared-lane.ts';
import { reasonLengthMax } from '../../../protocol/machine/step.ts';
import { hintCountMax, turnBatchCountMax } from '../../../protocol/machine/turn.ts';
import {
  type Capability,
  entryKeyBytesMax,
  linkCountMax,
  messageCodec,
  textBytesMax,
  valueCapabilityCountMax,
} from '../../../protocol/machine/value.ts';
import { batchWeight, resultWeightMax } from '../../../protocol/machine/weight.ts';
import * as limit from '../../../protocol/params.ts';
import { ownerCountMax, writerCountMax } from '../../../protocol/table/encoding/change.ts';
import { orderGrowthMax } from '../../../protocol/table/encoding/orders.ts';
import {
  eachBytesMax,
  messageFuelMax,
  pageCountMax,
  roundBytesMax,
  tableBytesMax,
} from '../../../protocol/table/encoding/rounds.ts';
import { sliceCountMax, totalsBytesMax } from '../../../protocol/table/encoding/schedule.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { rowKeyBytesMax } from '../../../protocol/table/row.ts';
import { hiddenWorld, smallProgram } from '../ledger/world.ts';

const {
  heightMax: height,
  viewMax: view,
  timeMsMax: timeMs,
  epochMax: epoch,
  seatCountMax: seats,
  fuelMax: fuel,
} = limit;
export const times = <const T>(count: number, value: T): T[] => new Array(count).fill(value);
const bytes = (count: number) => new Uint8Array(count).fill(255);
const word = (count: number) => 'A'.repeat(count);
const [id, cid, serial, wave] = [bytes(32), bytes(limit.cidBytes), 2 ** 52, limit.waveCountMax];

const seat = { publicKey: id, vrfPublicKey: id, possession: bytes(limit.vrfProofBytes) };
const member = {
  seat,
  owner: id,
  bond: tokens,
  missedViews: view,
  standsUntil: epoch,
  rekeyed: true,
};
const claim = { laneRoot: id, valueCid: cid, mapFuel: fuel };
const drawn = { base: height, skippedViews: view, reopened: true, commitClose: height };
const slot = {
  wave,
  seat: seats - 1,
  commit: id,
  equivocated: true,
  abstained: 'lawless',
} as const;
const logged = { kind: 'publish', seat: seats - 1, wave, height, message: id } as const;
const lane = { outcome: 'accepted', accepted: laneSlotCountMax, closed: height } as const;
const ref = { job: id, lane: seats - 1 };
const ids = times(limit.openJobCountMax, id);
/** More items than a codec reads by default. No rule bounds these lists. */
const refs = times(2 ** 15, ref);

export const closed = {
  ...{ claim, closed: height, logRoot: id, logSize: 2 ** 32 },
  outcome: 'accepted',
  waves: times(wave + 1, { ...drawn, seats }),
} as const;
export const oldRecord: JobRecord = {
  ...{ state: 'settled', reason: word(64), submitter: id, adversary: 'max', tier: 'ledger' },
  ...{ items: limit.itemCountMax, subtasks: limit.subtaskCountMax, spare: limit.spareCountMax },
  ...{ lossExponent: limit.lossExponentMax + 18, slowItemMs: limit.slowItemMsMax, waves: wave },
  ...{ fuelItem: fuel, fee: tokens, escrow: tokens, ended: height },
  ...{ includedHeight: height, parentView: view, anchorView: view, anchorHeight: height },
  plan: {
    ...{ seats, seatSetHash: id, adversarial: seats, perLane: seats, lanesMax: seats },
    ...{ lanes: seats, offset: 2 ** 32, skippedViews: view, drawnMs: timeMs },
  },
  // Before rules 4: a lane for each seat, none of which has a result after all its waves.
  lanes: times(seats, {
    ...{ ...closed, claim: null, closed: 2 ** 32 - 1, logSize: 255 },
    waves: times(wave + 1, {
      ...drawn,
      base: 2 ** 32 - 1,
      commitClose: 2 ** 32 - 1,
      skippedViews: 23,
      seats: 23,
    }),
  }),
};
const record: JobRecord = {
  ...{ ...oldRecord, lanes: times(limit.jobLaneCountMax, closed) },
  ...{ rules: 255, beacon: id, fuelCombine: fuel, fuelFold: fuel, fuelProgram: fuel },
};

const methods = times(16, word(32));
const capability: Capability = {
  ...{ to: id, context: word(256), use: 'many', methods, expiresMs: timeMs, priority: 3 },
  links: times(linkCountMax, { maker: id, tag: word(64) }),
};
const value = {
  text: word(textBytesMax),
  capabilities: times(valueCapabilityCountMax, capability),
};
const message = {
  to: capability,
  method: word(32),
  value,
  tokens,
  budget: tokens,
  reply: capability,
};
/** An update is at most as large as a transaction. A batch from the ledger has one message. */
const part = { ...message, value: { text: '', capabilities: [] } };
const parts = times(
  Math.floor(limit.ledgerValueBytesMax / messageCodec.encode(part).length) + 1,
  part,
);
const waiting = { batch: serial, from: id, priority: 3, isUpgrade: true };
const hints = times(hintCountMax, word(entryKeyBytesMax));
const { job } = hiddenWorld(4).job(smallProgram, {
  ...{
    parameters: bytes(limit.parameterBytesMax),
    input: { kind: 'list', root: id, items: limit.itemCountMax },
  },
  ...{
    nonce: tokens,
    fuelItem: fuel,
    fuelCombine: fuel,
    fuelFold: fuel,
    fuelRender: fuel,
    fee: tokens,
  },
});
/** A lane's batches are bounded by weight. One turn has the maximum, and the others their share. */
const share = Math.ceil(resultWeightMax / batchWeight / laneTurnCountMax);
const turn = { machine: id, program: cid, batches: times(share, serial), tokens, hints };

type Place<T> = { get(): unknown; set(value: T): void };
export type Largest = readonly [place: (store: MachineStore) => Place<never>, value: unknown];
const at = <T>(
  place: (store: MachineStore) => Place<T>,
  ...values: readonly NoInfer<T>[]
): Largest[] => values.map((one) => [place, one]);
const by = <T>(
  get: (cursor: StateCursor) => T | null,
  set: (cursor: StateCursor, value: T) => void,
  ...values: readonly NoInfer<T>[]
) => at<T>(({ cursor }) => ({ get: () => get(cursor), set: (one) => set(cursor, one) }), ...values);

/** One nonce writes three keys, and forgetting it reads them. */
const nonce = by(
  (cursor) => {
    const wasUsed = cursor.usedNonce(id, tokens);
    cursor.forgetNonces(Math.floor(timeMs / 1_000));
    return wasUsed && !cursor.usedNonce(id, tokens) ? timeMs : null;
  },
  (cursor, until) => cursor.useNonce(id, tokens, until),
  timeMs,
);

const count = 2 ** 48;
const size = { root: cid, pages: pageCountMax, rows: count, bytes: tableBytesMax };
const approvals = times(ownerCountMax, { owner: id, kind: 'delete' as const, id, untilMs: timeMs });
const identity = {
  control: {
    owners: times(ownerCountMax, id),
    threshold: ownerCountMax,
    reservesBulk: true,
    since: count,
  },
  owner: id,
  name: word(72),
  lossExponent: limit.lossExponentMax,
  adversary: '1/20',
} as const;
const asked = {
  ...{ writer: id, tag: tokens, batch: { cid, bytes: roundBytesMax }, each: word(eachBytesMax) },
  ...{ isEdit: true, fuel: messageFuelMax, rounds: 8 },
};
const options = { ...asked, program: cid, expected: count, budget: tokens };
const tally = { program: cid, timeMs, round: 8, messages: count, refusals: cid, refused: count };
const failure = { code: word(64), detail: word(600), key: word(200), line: 2 ** 32 };
const ofTables = <T>(place: (store: TableStore) => Place<T>, value: NoInfer<T>) =>
  at<T>(({ cursor }) => place(tableStore(cursor)), value);

const ofOrders = <T>(place: (store: OrderStore) => Place<T>, ...values: NoInfer<T>[]) =>
  at(({ cursor }) => place(orderStore(cursor, id)), ...values);
const placesOf = (taken: number) => ({ taken, head: count, tail: count });
const orderName = { writer: id, tag: tokens };
const log = { cid, bytes: 2 ** 20 };
const transition = {
  number: count,
  ...identity,
  ...asked,
  ...tally,
  version: count,
  root: cid,
  outcome: { kind: 'failed', failure },
  endedHeight: height,
} as const;
const profile = {
  calls: 2 ** 32,
  fuel: 2n ** 40n,
  reads: 2 ** 32,
  conflicts: 2 ** 32,
  keys: times(3, { key: 'k'.repeat(rowKeyBytesMax), count: 2 ** 32 }),
};

const scanned = {
  input: {
    table: id,
    root: cid,
    key: 'k'.repeat(200),
    digest: id,
    createdMs: timeMs,
    timeMs,
    rules: 255,
  },
  version: count,
  result: 'r'.repeat(totalsBytesMax + 16),
};

export const largest: Record<StateKeyKind, readonly Largest[]> = {
  certified: at(({ cursor }) => certifiedEntry(cursor, id, 0), {
    outcome: 'accepted',
    base: height,
    drawId: id,
    dueMs: timeMs,
    overdue: height,
    closed: height,
    claim: { laneRoot: id, valueCid: cid, mapFuel: limit.fuelMax },
    abstained: 'lawless',
    slots: times(seats, { seat: seats - 1, verdict: 'passed-over', isPaid: true }),
    log: [{ kind: 'certify', seat: seats - 1, wave: 0, height, message: id }],
  }),
  job: by(
    (c) => c.job(id),
    (c, one) => c.setJob(id, one),
    record,
    oldRecord,
    { ...oldRecord, lanes: times(1_800, closed) },
  ),
  lane: [
    ...by(
      (c) => laneEntry(c, id, 0).get(),
      (c, one) => laneEntry(c, id, 0).set(one),
      {
        ...lane,
        waves: times(wave + 1, { ...drawn, drawId: id, dueMs: timeMs, closed: height }),
        slots: times(laneSlotCountMax, { ...slot, name: laneSlotCountMax, proof: id }),
        names: times(laneSlotCountMax, id),
        published: times(laneSlotCountMax, { name: laneSlotCountMax, claim }),
        log: times(4 * laneSlotCountMax, logged),
      },
    ),
    ...by(
      (c) => legacyLaneEntry(c, id, 0).get(),
      (c, one) => legacyLaneEntry(c, id, 0).set(one),
      {
        ...lane,
        waves: times(wave + 1, {
          ...{ ...drawn, drawId: id, commitByMs: timeMs, revealByMs: timeMs, closeMs: timeMs },
          ...{ commitCloseView: view, openingBeacon: id, revealClose: height, closed: height },
        }),
        slots: times(laneSlotCountMax, {
          ...slot,
          claim: laneSlotCountMax,
          saltKey: id,
          workRoot: id,
          opened: true,
        }),
        claims: times(laneSlotCountMax, claim),
        log: times(3 * laneSlotCountMax, logged),
      },
    ),
  ],
  account: by(
    (c) => c.tokens(id),
    (c, one) => c.setTokens(id, one),
    tokens,
  ),
  seat: by(
    (c) => c.seat(0),
    (c, one) => c.setSeat(0, one),
    seat,
  ),
  recent: by(
    (c) => c.recent(height),
    (c, one) => c.setRecent(one),
    { height, hash: id, view, timeMs, proposer: seats - 1 },
  ),
  ...{ nonce, expiries: nonce, expiry: nonce },
  ordered: by(
    (c) => c.ordered(),
    (c, one) => c.setOrdered(one),
    ids,
  ),
  open: by(
    (c) => c.open(),
    (c, one) => c.setOpen(one),
    ids,
  ),
  leaving: by(
    (c) => c.leaving(0),
    (c, one) => c.setLeaving(0, one),
    ids,
  ),
  due: by(
    (c) => c.due(0),
    (c, one) => c.setDue(0, one),
    refs,
  ),
  undrawn: by(
    (c) => c.undrawn(),
    (c, one) => c.setUndrawn(one),
    refs,
  ),
  drawn: by(
    (c) => c.drawn(),
    (c, one) => c.setDrawn(one),
    refs,
  ),
  // A list from older rules becomes one page.
  'due-page': at(({ cursor }) => cursor.duePage(0, 0), refs),
  'due-pages': at(({ cursor }) => cursor.duePages(0), 2 ** 32),
  epoch: by(
    (c) => c.epoch(),
    (c, one) => c.setEpoch(one),
    {
      ...{ number: epoch, height, view, endMs: timeMs, closed: height },
      ...{ leaderSeed: id, seats: id, next: id },
    },
  ),
  seats: by(
    (c) => c.seats(id),
    (c, one) => c.setSeats(id, one),
    times(seats, seat),
  ),
  members: by(
    (c) => c.members(),
    (c, one) => c.setMembers(one),
    times(seats, member),
  ),
  heard: by(
    (c) => c.heard(),
    (c, one) => c.setHeard(one),
    times(seats, seats - 1),
  ),
  changes: by(
    (c) => c.changes(),
    (c, one) => c.setChanges(one),
    times(2 * seats + joinCountMax, { kind: 'join', member }),
  ),
  bonds: by(
    (c) => c.bonds(),
    (c, one) => c.setBonds(one),
    times(2 * (heldEpochCount + 2) * seats, { key: id, owner: id, tokens, until: epoch, heir: id }),
  ),
  // Each open job can keep one.
  sets: by(
    (c) => c.sets(),
    (c, one) => c.setSets(one),
    times(limit.openJobCountMax + heldEpochCount + 2, { seats: id, epoch }),
  ),
  switched: at(({ cursor }) => switchedIn(cursor), epoch),
  skipped: by(
    (c) => c.skippedMs(),
    (c, one) => c.setSkippedMs(one),
    timeMs,
  ),
  admissions: at(
    ({ cursor }) => admissions(cursor),
    times(seats, { owner: id, keys: times(admittedCountMax, id) }),
  ),
  motions: at(
    ({ cursor }) => motionStore(cursor).motions,
    times(seats, { owner: id, votes: times(motionCountMax, { key: id, untilMs: timeMs }) }),
  ),
  expelled: at(({ cursor }) => motionStore(cursor).expelled, times(9 * seats, id)),
  restricted: at(({ cursor }) => motionStore(cursor).restricted, true),
  limits: at(({ cursor }) => storedLimits(cursor), {
    tableBytes: limit.allTableBytesMax,
    leastFee: tokens,
    issued: tokens,
    passed: limit.motionNumberMax,
    last: { kind: 'issue', to: id, tokens },
  }),
  'limit-votes': at(
    ({ cursor }) => storedLimitVotes(cursor),
    times(seats, {
      owner: id,
      change: { kind: 'issue', to: id, tokens },
      castMs: timeMs,
      count: 8,
    }),
  ),
  charge: at(({ cursor }) => cursor.charge(id, tokens), { tokens, failure: word(64) }),
  excess: at(({ cursor }) => excessOf(cursor), excessMax - 1),
  behind: at(({ cursor }) => behind(cursor, 'lanes'), timeMs),
  machine: at((store) => store.machine(id), {
    ...{ program: cid, suspended: true, published: methods, adversary: 'max', deposit: tokens },
    ...{ lossExponent: limit.lossExponentMax, createdHeight: height, revision: serial, turn: id },
    ...{ inbox: times(waitingCountMax, waiting), waiting: inboxCountMax, hints },
    ...{ isProven: true, isAlone: true, isDeleted: true },
    lastFailure: { code: word(64), detail: '€'.repeat(reasonLengthMax), at: 63 },
  }),
  entry: at((store) => store.entry(id, word(entryKeyBytesMax)), {
    ...{ value, deposit: tokens },
    envelope: { from: id, method: word(32), context: word(256), tokens, reply: capability },
  }),
  batch: at(
    (store) => store.batch(serial),
    ...[[message], parts].map((messages) => ({
      from: id,
      payer: id,
      budget: tokens,
      messages,
      upgrade: cid,
    })),
  ),
  revoked: at((store) => store.revoked(id, ''), tokens),
  task: at(
    (store) => store.task(id),
    {
      kind: 'turn',
      job,
      machine: id,
      batches: times(turnBatchCountMax, serial),
      tokens,
      timeMs,
      rate: tokens,
    },
    { kind: 'compute', job, answer: serial },
    {
      kind: 'gather',
      job,
      table: id,
      input: {
        format: 2,
        fuel: asked.fuel,
        patch: cid,
        root: cid,
        batch: asked.batch,
        isEach: true,
        values: times(limit.jobLaneCountMax, cid),
      },
    },
    {
      kind: 'step',
      job,
      table: id,
      parts: times(64, cid),
      input: {
        format: 2,
        root: cid,
        table: id,
        writer: id,
        timeMs,
        round: 8,
        each: asked.each,
        isEdit: true,
        fuel: messageFuelMax,
      },
    },
    { kind: 'finish', job, answer: serial, values: times(seats, cid) },
    {
      kind: 'shared',
      job,
      timeMs,
      rate: tokens,
      turns: [
        { ...turn, batches: times(sharedBatchCountMax, serial) },
        ...times(laneTurnCountMax - 1, turn),
      ],
    },
  ),
  result: at((store) => store.result(id), bytes(limit.ledgerValueBytesMax)),
  queue: at((store) => store.queue(serial), id),
  wake: at((store) => store.wake(0), times(waitingCountMax, serial)),
  timers: at(({ cursor }) => timeIndexNode(cursor, 'timers/', 4, 2 ** 32 - 1), times(256, 255)),
  'timer-scan': at(({ cursor }) => timerScan(cursor), id),
  random: at((store) => store.random(), times(waitingCountMax, { answer: serial, height })),
  counters: at(
    ({ counts, count }) => ({
      get: counts,
      set: (all: ReturnType<typeof counts>) => {
        for (const name of Object.keys(all) as (keyof typeof all)[]) count(name, all[name]);
      },
    }),
    { next: serial, head: serial, tail: serial, turns: serial, computations: serial },
  ),
  inbox: at((store) => store.inbox(id, 0), times(inboxPageCount, waiting)),
  finished: at((store) => store.finished(), ids),
  earners: at((store) => store.earners(id), times(laneSlotCountMax, id)),
  table: ofTables((store) => store.head(id), {
    ...{ ...identity, ...size, program: cid, writers: times(writerCountMax, id), isDeleted: true },
    ...{ createdHeight: height, version: count, deposit: tokens, transitions: count },
    format: 2,
    separator: 'x'.repeat(8),
    createdMs: timeMs,
    patch: cid,
  }),
  'table-eras': at(({ cursor }) => cursor.place(tableErasCodec, erasKey(id)), {
    next: count,
    version: count,
    converted: count,
    eras: times(eraCountMax, {
      version: count,
      origin: 'program' as const,
      program: cid,
      root: cid,
    }),
  }),
  'table-approvals': at(({ cursor }) => approvalsPlace(cursor, id), {
    pending: approvals,
    used: approvals,
  }),
  'table-queue': ofTables((store) => store.queue(id), times(queuedCountMax + 1, options)),
  'table-run': ofTables((store) => store.run(id), {
    ...{ ...options, ...tally },
    stage: {
      kind: 'storing',
      format: 2,
      patch: cid,
      ...size,
      stored: times(seats, id),
      seatSet: id,
      untilMs: timeMs,
    },
  }),
  transition: ofTables((store) => store.transition(id, count), transition),
  'tables-due': ofTables((store) => store.due(0), times(dueCountMax, id)),
  'table-bytes': ofTables((store) => store.bytes(), serial),
  'table-places': ofTables((store) => store.places(), placesOf(placeCountMax)),
  'table-waiting': ofTables((store) => store.waiting(count), id),
  'scan-places': ofTables((store) => store.scanPlaces(), placesOf(scanPlaceCountMax)),
  'scan-waiting': ofTables((store) => store.scanWaiting(count), id),
  order: ofOrders(
    (store) => store.order(orderName),
    {
      kind: 'waiting',
      order: {
        ...orderName,
        lines: bytes(largeOrderLimits.bytes),
        // The rest of a transaction.
        hints: bytes(512),
        fuelMax: largeOrderLimits.fuel,
        size: 'large',
        entry: 'transact',
        fuel: asked.fuel,
        rounds: 8,
        program: cid,
        expected: count,
        budget: tokens,
      },
    },
    {
      kind: 'ended',
      record: transition,
      place: 255,
      count: 256,
      log,
      cost: { fee: tokens, work: tokens, deposit: tokens, refund: tokens },
      fuelMax: largeOrderLimits.fuel,
      outcomes: id,
      size: 'large',
      entry: 'transact',
    },
  ),
  'table-orders': ofOrders((store) => store.count(), waitingOrderCountMax),
  'order-room': ofOrders((store) => store.room(), waitingOrderCountMax),
  'order-page': ofOrders(
    (store) => store.page(0),
    times(orderPageCount, {
      ...orderName,
      ahead: queuedCountMax + 1,
      places: 24,
      half: 2 ** 49 + 1,
    }),
  ),
  'table-group': ofOrders((store) => store.group(), {
    terms: {
      table: id,
      root: cid,
      version: count,
      timeMs,
      rate: tokens,
      price: tokens,
      room: serial,
      allows: 'transactions',
      rules: 255,
      isSealed: true,
      format: 2,
      patch: cid,
      owners: times(16, id),
      createdMs: timeMs,
      schedule: { isActive: true, slicesMax: sliceCountMax, scanned },
    },
    orders: times(256, orderName),
    isHeld: true,
    isCanceled: true,
    result: {
      ...size,
      format: 2,
      patch: cid,
      log,
      results: times(256, {
        failure,
        fuel: 2n ** 40n,
        growth: orderGrowthMax,
        round: 8,
        messages: 32,
        refusals: cid,
        refused: 32,
        entry: 'transact',
        outcomes: id,
      }),
      profile,
      schedule: {
        dueMs: timeMs,
        lines: { cid, bytes: 48_640 },
        scan: { key: scanned.input.key, digest: id, slices: sliceCountMax, isStarted: true },
      },
    },
    earners: times(4 * seats, id),
  }),
  'table-schedule': at(({ cursor }) => schedulePlace(cursor, id), {
    dueMs: timeMs,
    slices: sliceCountMax,
    scan: { ...scanned, job: id },
    failedScans: 9,
    failedOrders: 9,
    tag: tokens,
    pausedUntilMs: timeMs,
    tick: count,
  }),
  'table-wake': at(({ cursor }) => wakePlace(cursor, 2 ** 40 - 1), id),
  'table-wake-link': at(({ cursor }) => wakeLink(cursor, id), { previous: id, next: id }),
  'table-wakes': at(
    ({ cursor }) => timeIndexNode(cursor, 'table-wakes/', 4, 2 ** 32 - 1),
    times(256, 255),
  ),
  'table-profile': ofOrders((store) => store.profile(), profile),
  outcomes: ofOrders((store) => store.kept(id), { first: count, next: count, removedMs: timeMs }),
  'outcome-sweep': at(({ cursor }) => sweepPlace(cursor), id),
  outcome: ofOrders((store) => store.outcome(id, count), { tag: tokens, endedMs: timeMs }),
};

/** Returns the kinds of the keys that were written. */
