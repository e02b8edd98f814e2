/** What the tests check about spec/model/parts.qnt, and the bugs that they plant in parts and their lanes. */
import type { PlantedBug } from './planted-bug.ts';
import type { Model } from './quint.ts';

export const model: Model = {
  name: 'parts',
  invariants: ['serialResult', 'appliedOnce', 'groupEnds', 'conserved', 'fixedShares'],
  witnesses: [
    'othersRecordsUsed',
    'conflictRerun',
    'lieRefused',
    'endedWithoutParts',
    'everyLanePaid',
    'certificateOmitted',
    'leaderUnpaid',
    'lateRefused',
    'expiredWithParts',
  ],
  weakenedRules: [
    {
      name: 'the merge compares only some reads (PT4)',
      original: '.reads.forall(',
      replacement: '.reads.exists(',
      violates: 'serialResult',
    },
    {
      name: 'a seat uses records without a valid certificate (PT14)',
      original: 'c.lane > 0 and isCertified',
      replacement: 'c.lane > 0',
      violates: 'serialResult',
    },
    {
      name: 'a lane of parts needs only K votes (PT10)',
      original: 'c.voters.length() > K',
      replacement: '(c.voters.length() > K or c.lane > 0)',
      violates: 'serialResult',
    },
    {
      name: 'each order takes the records of a part from their start (PT9)',
      original: 'other < id and',
      replacement: 'other < id and w.orderOf(other) == w.orderOf(id) and',
      violates: 'appliedOnce',
    },
    {
      name: 'a group that has ended takes another certificate (CT7)',
      original: 'c.kind == "gossip" or isOpen',
      replacement: 'true',
      violates: 'appliedOnce',
    },
    {
      name: 'a group waits for all its lanes (PT11)',
      original: 'isDecided = c.lane == 0',
      replacement: 'isDecided = c.lane == 0 and closed.paid.keys().size() == world.lanes',
      violates: 'groupEnds',
    },
    {
      name: 'a lane of parts ends the group (PT11)',
      original: 'isDecided = c.lane == 0',
      replacement: 'isDecided = true',
      violates: 'groupEnds',
    },
    {
      name: 'each lane gets the whole payment (PT12)',
      original: 'tokens: tokens / count',
      replacement: 'tokens: tokens / PER_LANE',
      violates: 'conserved',
    },
    {
      name: 'the paid seats divide the shares of the others (PT12)',
      original: 'shares(charges.sum(), earners)',
      replacement: 'shares(charges.sum(), earners.select(one => one._2 != NULL))',
      violates: 'fixedShares',
    },
  ],
  steps: 25,
  samples: 300,
  storedTraces: 60,
};

export const bugs: readonly PlantedBug[] = [
  {
    name: 'the merge compares only some reads',
    file: 'protocol/table/parts/record.ts',
    original: 'reads.every(isUnchanged)',
    replacement: '(reads.length === 0 || reads.some(isUnchanged))',
  },
  {
    name: 'a recorded call costs no fuel',
    file: 'protocol/table/parts/record.ts',
    original: 'fuel: BigInt(fuel) }',
    replacement: 'fuel: 0n }',
  },
  {
    name: 'each order takes the records of a part from their start',
    file: 'protocol/table/parts/group-parts.ts',
    original: 'const records = this.#reply?.records;',
    replacement: 'const records = this.#reply?.records; this.#taken.fill(0);',
  },
  {
    name: 'lane 0 gets the first part',
    file: 'protocol/table/parts/division.ts',
    original: 'lanes - 1 - lane',
    replacement: 'lane',
  },
  {
    name: 'a lane of parts needs only one vote',
    file: 'protocol/lane/certified/certificate.ts',
    original: 'if (!isEnough)',
    replacement: 'if (!isEnough && !rules.isOptional)',
  },
  {
    name: 'a group waits for all its lanes',
    file: 'protocol/ledger/jobs/certified.ts',
    original: 'isSplit ? lanes.slice(0, 1) : lanes',
    replacement: 'lanes',
  },
  {
    name: 'only lane 0 is paid',
    file: 'protocol/ledger/task-payment.ts',
    original: '!hasPartLanes(ended.record)',
    replacement: 'true',
  },
  {
    name: 'the paid seats divide the shares of the others',
    file: 'protocol/ledger/task-payment.ts',
    original: '{ length: perLane }',
    replacement: '{ length: paid.length }',
  },
];
