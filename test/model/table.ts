/** What the tests check about spec/model/table.qnt, and the bugs that they plant in the table ledger. */
import type { PlantedBug } from './planted-bug.ts';
import type { Model } from './quint.ts';

export const model: Model = {
  name: 'table',
  invariants: ['serialRows', 'writerOrder', 'oneOutcome', 'finalVersions', 'durablePages'],
  witnesses: [
    'batchOfTwoRounds',
    'groupAtOnce',
    'groupConfirmed',
    'confirmationsRestarted',
    'failures',
    'deletedWhileStoring',
    'recreated',
  ],
  weakenedRules: [
    {
      name: 'a failed order keeps its debit (Z65)',
      original: 'if (code == "done") value.rows else g.rows',
      replacement: 'value.rows',
      violates: 'serialRows',
    },
    {
      name: 'a table is recreated while a group runs (Z31)',
      original: 't.isDeleted and t.running.stage == "idle"',
      replacement: 't.isDeleted',
      violates: 'serialRows',
    },
    {
      name: 'an order overtakes a batch of its writer (Z63)',
      original: 'b.tag < o.tag',
      replacement: 'false',
      violates: 'writerOrder',
    },
    {
      name: 'an order ends while its group runs (Z62)',
      original: '> 1) t.answer("NOT_WAITING")',
      replacement: '> 1) u.reject(r, "CANCELLED")',
      violates: 'oneOutcome',
    },
    {
      name: 'a group completes after a deletion (Z68)',
      original: 'if (t.isDeleted) u.abort',
      replacement: 'if (false) u.abort',
      violates: 'finalVersions',
    },
    {
      name: 'K confirmations are enough (Z43)',
      original: 'intersect(confirmed).size() > K',
      replacement: 'intersect(confirmed).size() >= K',
      violates: 'durablePages',
    },
    {
      name: 'confirmations of different seat sets add up (Z43)',
      original: 'r.confirmed else Set()',
      replacement: 'r.confirmed else r.confirmed',
      violates: 'durablePages',
    },
    {
      name: 'the votes of former seats replace confirmations (Z69)',
      original: '> K and r.seatSet == t.seatSet',
      replacement: '> K',
      violates: 'durablePages',
    },
  ],
  steps: 60,
  samples: 200,
  storedTraces: 20,
};

export const bugs: readonly PlantedBug[] = [
  {
    name: 'one confirmed bucket is enough',
    file: 'protocol/ledger/tables/storing.ts',
    original: '.every(isSafe)',
    replacement: '.some(isSafe)',
  },
  {
    name: 'confirmations of different seat sets add up',
    file: 'protocol/ledger/tables/storing.ts',
    original: 'sameBytes(run.stage.seatSet, seatSet)',
    replacement: 'true',
  },
  {
    name: 'the votes of former seats replace confirmations',
    file: 'protocol/ledger/tables/groups.ts',
    original: 'group.isHeld && isSameSeats',
    replacement: 'group.isHeld',
  },
  {
    name: 'a canceled order completes',
    file: 'protocol/ledger/tables/groups.ts',
    original: 'if (group.isCanceled)',
    replacement: 'if (false)',
  },
  {
    name: 'an order overtakes a batch of its writer',
    file: 'protocol/ledger/tables/order-queue.ts',
    original: 'ahead === 0',
    replacement: 'true',
  },
  {
    name: 'the job of a canceled batch continues the next one',
    file: 'protocol/ledger/tables/jobs.ts',
    original: 'sameBytes(run.stage.job, jobId(job))',
    replacement: 'true',
  },
];
