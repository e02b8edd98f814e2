/** What is checked in spec/model/schedule.qnt. */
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
      replacement: 'if (t.entry.scan.job == NONE) t.entry',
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
      original: 'wakeTable({ ...t, balance: t.balance + tokens })',
      replacement: '{ ...t, balance: t.balance + tokens }',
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
      original: '(g.slicesMax == NONE) 1 else',
      replacement: '(g.slicesMax == NONE) t.entry.slices else',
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
};
