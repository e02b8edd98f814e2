/** What the tests check about spec/model/certificates.qnt, and the bugs that they plant in certificate lanes. */
import type { PlantedBug } from './planted-bug.ts';
import type { Model } from './quint.ts';

export const model: Model = {
  name: 'certificates',
  invariants: [
    'correctResult',
    'fairVerdicts',
    'honestAbstention',
    'fairExpiry',
    'boundedCost',
    'noSelfPayment',
    'finalOutcome',
  ],
  witnesses: [
    'acceptedWithoutFirstSeat',
    'acceptedLie',
    'acceptedByQuorum',
    'dissentShown',
    'copyShown',
    'sharesDivided',
    'leaderUnpaid',
    'lyingLeaderPaid',
    'twinRefused',
    'jobRefused',
    'timedOut',
    'expired',
  ],
  weakenedRules: [
    {
      name: 'a vote does not cover the hash of its block (CT6)',
      original: 'drawId(fork: int): int = fork',
      replacement: 'drawId(fork: int): int = 0',
      violates: 'correctResult',
    },
    {
      name: 'T is not checked (CT10)',
      original: 'v.answer == claim and v.isProved',
      replacement: 'v.answer == claim',
      violates: 'correctResult',
    },
    {
      name: 'a seat can be listed twice (CT8)',
      original: 'votes[i - 1].seat < votes[i].seat',
      replacement: 'votes[i - 1].seat <= votes[i].seat',
      violates: 'correctResult',
    },
    {
      name: 'other seats do not raise the threshold (CT8)',
      original: 'plan.needed(voters[i].seat - i)',
      replacement: 'plan.needed(0)',
      violates: 'correctResult',
    },
    {
      name: 'a vote on the twin block counts as a dissent (CT10)',
      original: 'c.dissents.setOf().forall(v => v.draw == c.draw)',
      replacement: 'true',
      violates: 'fairVerdicts',
    },
    {
      name: 'K abstentions can blame the program (CT9)',
      original: 'voters.length() == min(plan.k, plan.f()) + 1',
      replacement: 'voters.length() == min(plan.k, plan.f())',
      violates: 'honestAbstention',
    },
    {
      name: 'f + 1 temporary abstentions end a lane (CT9)',
      original: 'voters.length() != plan.n - plan.f()',
      replacement: 'voters.length() <= plan.f()',
      violates: 'honestAbstention',
    },
    {
      name: 'f seats can call an abstention a timeout (CT9)',
      original: '.length() > plan.f()) "timeout"',
      replacement: '.length() >= plan.f()) "timeout"',
      violates: 'honestAbstention',
    },
    {
      name: 'f leaders can expire a lane (CT14)',
      original: 'leaders.size() > plan.f()',
      replacement: 'leaders.size() >= plan.f()',
      violates: 'fairExpiry',
    },
    {
      name: 'leaders before the deadline count (CT14)',
      original: 'overdue.to(height)',
      replacement: '0.to(height)',
      violates: 'fairExpiry',
    },
    {
      name: 'each voter gets a whole share (CT12)',
      original: 'max(paid.size(), plan.l)',
      replacement: 'plan.l',
      violates: 'boundedCost',
    },
    {
      name: 'a proposer is paid like any voter (CT12)',
      original: 'seat != proposer or seat < plan.l',
      replacement: 'true',
      violates: 'noSelfPayment',
    },
    {
      name: 'a closed lane takes a second certificate (CT7)',
      original: '(lane.outcome != "open") "LANE_CLOSED"',
      replacement: '(false) "LANE_CLOSED"',
      violates: 'finalOutcome',
    },
  ],
  steps: 30,
  samples: 600,
  storedTraces: 1_200,
};

const certificate = 'protocol/lane/certified/certificate.ts';
const ledger = 'protocol/ledger/jobs/certified.ts';

export const bugs: readonly PlantedBug[] = [
  {
    name: 'the draw id does not cover the hash of the block',
    file: 'protocol/ledger/jobs/certified-draw.ts',
    original: 'height: base, blockHash,',
    replacement: 'height: base, blockHash: network,',
  },
  {
    name: 'a voter can also be a dissenter',
    file: certificate,
    original: 'new Set(signers.map(({ seat }) => seat)).size === signers.length',
    replacement: 'true',
  },
  {
    name: 'a certificate can have more voters than it needs',
    file: certificate,
    original: ' && rules.order[length - 1] === voters.at(-1)!.seat',
    replacement: '',
  },
  {
    name: 'other seats do not raise the threshold',
    file: 'protocol/lane/certified/lane.ts',
    original: 'needed(place + 1 - counted)',
    replacement: 'needed(0)',
  },
  {
    name: 'the signatures of dissents are not checked',
    file: certificate,
    original: 'signers.every(isSigned)',
    replacement: 'signers.slice(0, result.voters.length).every(isSigned)',
  },
  {
    name: 'f seats can call an abstention a timeout',
    file: certificate,
    original: 'countOf(reason) > rules.faulty',
    replacement: 'countOf(reason) >= rules.faulty',
  },
  {
    name: 'a proposer is paid like any voter',
    file: certificate,
    original: 'isAmongFirst || seat !== proposer',
    replacement: 'true',
  },
  {
    name: 'each voter gets a whole share',
    file: ledger,
    original: 'Math.max(paid.length, rules.perLane)',
    replacement: 'rules.perLane',
  },
  {
    name: 'a closed lane takes a second certificate',
    file: ledger,
    original: "before.outcome !== 'open'",
    replacement: 'false',
  },
  {
    name: 'a leader before the deadline counts',
    file: ledger,
    original: 'overdue - 1',
    replacement: 'overdue - 2',
  },
];
