/** What the tests check about spec/model/lane.qnt, and the bugs that they plant in the lane logic. */
import type { PlantedBug } from './planted-bug.ts';
import type { Model } from './quint.ts';

export const model: Model = {
  name: 'lane',
  invariants: [
    'correctResult',
    'quorumResult',
    'independentVotes',
    'blindCommits',
    'honestAbstention',
    'oneResult',
    'finalOutcome',
  ],
  witnesses: [
    'acceptedAtOnce',
    'acceptedAfterReopening',
    'acceptedDespiteRival',
    'acceptedLie',
    'acceptedByQuorum',
    'contradiction',
    'abstained',
    'jobRefused',
    'expired',
    'commitAfterPublication',
  ],
  weakenedRules: [
    {
      name: 'K seats are enough in a reopened lane (H13)',
      original: 'l.seats(slots).size() > l.plan.k',
      replacement: 'l.seats(slots).size() >= l.plan.k',
      violates: 'correctResult',
    },
    {
      name: 'other slots do not raise the threshold (H12)',
      original: 'l.plan.fillsPrefix(slots)',
      replacement: 'slots.size() >= l.plan.needed(0)',
      violates: 'correctResult',
    },
    {
      name: 'a lane with the adversary quorum is sampled (S28)',
      original: 'k: 2, first: 3, needed: []',
      replacement: 'k: 2, first: 2, needed: [2]',
      violates: 'quorumResult',
    },
    {
      name: 'a name counts without its proof (H4)',
      original: 'l.slots[i].commit.isProved',
      replacement: 'true',
      violates: 'independentVotes',
    },
    {
      name: 'a closed round takes commits (H6)',
      original: 'if (not(isOpen))',
      replacement: 'if (false)',
      violates: 'blindCommits',
    },
    {
      name: 'K abstentions end a lane (H16)',
      original: 'class)).size() >',
      replacement: 'class)).size() >=',
      violates: 'honestAbstention',
    },
    {
      name: 'a second publication is ignored (H14)',
      original: 'l.published.length() > 1',
      replacement: 'false',
      violates: 'oneResult',
    },
    {
      name: 'an ended lane takes statements (H5)',
      original: '(l.outcome != "open") "CLOSED"',
      replacement: '(false) "CLOSED"',
      violates: 'finalOutcome',
    },
  ],
  steps: 60,
  samples: 500,
  storedTraces: 500,
};

export const bugs = {
  reopened: {
    name: 'K seats are enough in a reopened lane',
    file: 'protocol/lane/votes.ts',
    original: 'distinctSeats(lane, counts) > rules.adversarial',
    replacement: 'distinctSeats(lane, counts) >= rules.adversarial',
  },
  row: {
    name: 'the accept table is read one row too early',
    file: 'protocol/lane/votes.ts',
    original: 'table.needed(place + 1 - votes)',
    replacement: 'table.needed(Math.max(0, place - votes))',
  },
  proof: {
    name: 'any proof counts as a vote',
    file: 'protocol/lane/votes.ts',
    original: 'return sameBytes(slot.proof,',
    replacement: 'return true || sameBytes(slot.proof,',
  },
  lateCommit: {
    name: 'a closed round takes commits',
    file: 'protocol/lane/order.ts',
    original: 'commitClose !== null',
    replacement: 'commitClose === -1',
  },
  abstention: {
    name: 'K abstentions end a lane',
    file: 'protocol/lane/phases.ts',
    original: '> tolerated',
    replacement: '>= tolerated',
  },
  quorumAbstention: {
    name: 'a lane that needs a quorum tolerates K abstentions',
    file: 'protocol/lane/phases.ts',
    original: 'Math.min(adversarial, faulty)',
    replacement: 'adversarial',
  },
  ended: {
    name: 'an ended lane takes statements',
    file: 'protocol/lane/order.ts',
    original: "lane.outcome !== 'open'",
    replacement: 'false',
  },
  rival: {
    name: 'acceptance does not wait for a rival',
    file: 'protocol/lane/phases.ts',
    original: 'hasRival &&',
    replacement: 'false &&',
  },
  waiting: {
    name: 'a round closes while the lane waits for a rival',
    file: 'protocol/lane/phases.ts',
    original: 'if (lane.published.length === 1) return',
    replacement: `if (lane.published.length === 1 && (endPublished(lane, rules, block) !== lane
      || lastWave(lane).commitClose !== null || !isComplete(lane, rules))) return`,
  },
  jobClass: {
    name: 'an inadmissible job draws more seats',
    file: 'protocol/lane/phases.ts',
    original: "['inadmissible', 'lawless']",
    replacement: "['lawless']",
  },
  faulty: {
    name: 'a phase needs K + 1 leaders instead of f + 1',
    file: 'protocol/lane/phases.ts',
    original: '{ waves: most, faulty }',
    replacement: '{ waves: most, adversarial: faulty }',
  },
  leaders: {
    name: 'three leaders can end the last wave',
    file: 'protocol/lane/phases.ts',
    original: 'waves.length >= most',
    replacement: 'false',
  },
} satisfies Record<string, PlantedBug>;
