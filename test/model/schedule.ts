/** What the tests check about spec/model/schedule.qnt, and the bugs that they plant in the schedule and in scans. */
import type { PlantedBug } from './planted-bug.ts';
import type { Model } from './quint.ts';

export const model: Model = {
  name: 'schedule',
  invariants: [
    'runsOnce',
    'neverEarly',
    'neverCanceled',
    'scannedTotals',
    'sameProgram',
    'noLostWakeUp',
    'nothingLeft',
  ],
  witnesses: [
    'callAndFinishRan',
    'finishedAfterWrites',
    'sliceFailed',
    'scanUnavailable',
    'groupSplit',
    'twoJobs',
    'waitsForTokens',
    'deletedWhileScanning',
  ],
  weakenedRules: [
    {
      name: 'a call keeps its row (SC6)',
      original: 'call.due }), calls: r.calls.exclude(Set(call))',
      replacement: 'call.due })',
      violates: 'runsOnce',
    },
    {
      name: 'a finish keeps its request (SC6)',
      original: 'requests: r.requests.exclude(Set(request)), ',
      replacement: '',
      violates: 'runsOnce',
    },
    {
      name: 'a due order trusts that a call is due (SC5)',
      original: ' or call.due > t.now',
      replacement: '',
      violates: 'neverEarly',
    },
    {
      name: 'a finish checks only the key of its request (SC5)',
      original: 'r.requests.contains(request)',
      replacement: 'r.requests.exists(one => one.key == request.key)',
      violates: 'neverCanceled',
    },
    {
      name: 'a lane reads the latest version (SC16)',
      original: 't.versions[j.scan.version].data',
      replacement: 't.rows.data',
      violates: 'scannedTotals',
    },
    {
      name: 'the job of a dropped scan ends the next one (SC19)',
      original: 'if (not(t.isCurrent(j))) t.entry',
      replacement: 'if (t.entry.scan == NO_SCAN) t.entry',
      violates: 'scannedTotals',
    },
    {
      name: 'a scan outlives `configure` and edits (SC19)',
      original: 'due: 0, scan: NO_SCAN, pausedUntil',
      replacement: 'due: 0, pausedUntil',
      violates: 'sameProgram',
    },
    {
      name: 'a scan starts although the program has changed (SC13)',
      original: ' and t.program == g.program',
      replacement: '',
      violates: 'sameProgram',
    },
    {
      name: 'a transfer does not wake the table (SC11)',
      original: 'funded.wakeTable()',
      replacement: 'funded',
      violates: 'noLostWakeUp',
    },
    {
      name: 'an edit keeps the time of the last report (SC19)',
      original: '...t.entry, due: 0, ',
      replacement: '...t.entry, ',
      violates: 'noLostWakeUp',
    },
    {
      name: 'a group beside a scan keeps the slices of an earlier report (SC10)',
      original: '(g.funds == NONE) 1 else',
      replacement: '(g.funds == NONE) t.entry.slices else',
      violates: 'noLostWakeUp',
    },
    {
      name: 'a table stays listed under its earlier tick (SC11)',
      original: 't.wakes.exclude(Set(t.entry.tick))',
      replacement: 't.wakes',
      violates: 'nothingLeft',
    },
    {
      name: 'a deleted table keeps its balance (SC10)',
      original: 'if (t.isDeleted) 0 else ',
      replacement: '',
      violates: 'nothingLeft',
    },
  ],
  steps: 60,
  samples: 300,
  storedTraces: 12,
};

const file = 'protocol/ledger/tables/schedule.ts';
const scans = 'protocol/ledger/tables/scans.ts';
const dueOrder = 'protocol/table/schedule/due-order.ts';

export const bugs: readonly PlantedBug[] = [
  {
    name: 'a call keeps its row',
    file: dueOrder,
    original: "if (source !== null) writes.setAndPay(source.row, 'null');",
    replacement: '',
  },
  {
    name: 'a due order trusts that a call is due',
    file: dueOrder,
    original: ' || timeOfCall(row.key) > terms.timeMs',
    replacement: '',
  },
  {
    name: 'a finish checks only the key of its request',
    file: dueOrder,
    original: '!sameBytes(digestOfRow(row), input.digest)',
    replacement: "row.value === 'null'",
  },
  {
    name: 'the last failure of a scan replaces a lower one',
    file: 'protocol/table/schedule/totals.ts',
    original: "'slice' in b && b.slice < a.slice",
    replacement: "'slice' in b",
  },
  {
    name: 'the job of a dropped scan ends the next one',
    file: scans,
    original: ' && sameBytes(entry.scan.job, jobId(job))',
    replacement: '',
  },
  {
    name: 'a scan is unavailable after two failures',
    file: scans,
    original: 'failedScans < attemptCountMax',
    replacement: 'failedScans < 2',
  },
  {
    name: 'a scan outlives `configure` and edits',
    file,
    original: 'dueMs: 0, scan: null,',
    replacement: 'dueMs: 0,',
  },
  {
    name: 'a dropped scan fails for free',
    file: scans,
    original: ' && entryOfScan(ledger, task) !== null',
    replacement: '',
  },
  {
    name: 'a scan starts although the program has changed',
    file,
    original: ' && isSameProgram',
    replacement: '',
  },
  {
    name: 'a scan is removed although its due order has failed',
    file,
    original: ' && report.lines !== null',
    replacement: '',
  },
  {
    name: 'a group beside a scan keeps the slices of an earlier report',
    file,
    original: 'told.slicesMax === null ? 1',
    replacement: 'told.slicesMax === null ? before.slices',
  },
  {
    name: 'a due order needs one token more',
    file,
    original: 'balance < needed.calls',
    replacement: 'balance <= needed.calls',
  },
  {
    name: 'the pause after failures does not grow',
    file,
    original: '2 ** failedOrders',
    replacement: '2',
  },
  {
    name: 'a table stays listed under its earlier tick',
    file,
    original: 'if (before.tick !== null) removeWake(cursor, table, before.tick);',
    replacement: '',
  },
  {
    name: 'a deleted table keeps its balance',
    file,
    original: 'const balance = cursor.tokens(table);',
    replacement: 'const balance = 0n;',
  },
  {
    name: 'a transfer does not wake the table',
    file: 'protocol/ledger/tables/lifecycle.ts',
    original: 'entry?.tag == null && !awaitsTime',
    replacement: 'false',
  },
];
