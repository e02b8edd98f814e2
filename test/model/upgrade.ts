/** What the tests check about spec/model/upgrade.qnt, and the bugs that they plant in the switch of the rules. */
import type { PlantedBug } from './planted-bug.ts';
import type { Model } from './quint.ts';

export const model: Model = {
  name: 'upgrade',
  invariants: [
    'versionNeverDecreases',
    'quorumSigns',
    'fiveSixthsSign',
    'earlierRulesBeginEpochs',
    'trailingNeverSwitches',
    'endsOnce',
    'noStrandedJob',
    'tokensConserved',
  ],
  witnesses: [
    'switchedWithQuorum',
    'leftRules7',
    'switchedTwice',
    'switchedInClosingBlock',
    'switchedAcrossHours',
    'trailingSwitchRefused',
    'refundedBesideResult',
    'settledAfterSwitch',
  ],
  weakenedRules: [
    {
      name: 'a switch can be to any other version (F1)',
      original: 'b.version > s.version',
      replacement: 'b.version != s.version',
      violates: 'versionNeverDecreases',
    },
    {
      name: 'a seat can sign twice (F2)',
      original: '.seat < b.signers[at].seat',
      replacement: '.seat <= b.signers[at].seat',
      violates: 'quorumSigns',
    },
    {
      name: 'a signature of an earlier term counts (F2)',
      original: 'one.term != s.termOf()',
      replacement: 'one.term > s.termOf()',
      violates: 'quorumSigns',
    },
    {
      name: 'a quorum can leave rules 7 (F2)',
      original: 's.version < 7 and ',
      replacement: '',
      violates: 'fiveSixthsSign',
    },
    {
      name: 'any block can switch to rules 4 to 7 (F1)',
      original: 'b.version >= 8 or s.isClosed',
      replacement: 'true',
      violates: 'earlierRulesBeginEpochs',
    },
    {
      name: 'a trailing block can have a certificate (G17)',
      original: '(b.version != NONE or b.hasJob)',
      replacement: 'b.hasJob',
      violates: 'trailingNeverSwitches',
    },
    {
      name: 'every switch ends the open jobs (F48)',
      original: 'parent.version == 1 and version > 1',
      replacement: 'version > parent.version',
      violates: 'endsOnce',
    },
    {
      name: 'a refunded job stays open (F48)',
      original: 'j.ended("JOB_RULES_CHANGED")',
      replacement: '{ ...j.ended("JOB_RULES_CHANGED"), stage: j.stage }',
      violates: 'endsOnce',
    },
    {
      name: 'the jobs of rules 1 outlive the switch (F48)',
      original: 'parent.voidJobs() else',
      replacement: 'parent else',
      violates: 'noStrandedJob',
    },
    {
      name: 'the escrow is not returned (F48)',
      original: ', balance: s.balance + s.held()',
      replacement: '',
      violates: 'tokensConserved',
    },
  ],
  steps: 16,
  samples: 500,
  storedTraces: 60,
};

const file = 'protocol/ledger/epochs/switch.ts';

export const bugs: readonly PlantedBug[] = [
  {
    name: 'a switch can be to any other version',
    file,
    original: 'to > from &&',
    replacement: 'to !== from &&',
  },
  {
    name: 'a quorum can leave rules 7',
    file,
    original: ' && !featuresOf(from).agreedSwitch',
    replacement: '',
  },
  {
    name: 'any block can switch to rules 4 to 7',
    file,
    original: '!isInPlace || ',
    replacement: '',
  },
  {
    name: 'a certificate can have too many signers',
    file,
    original: 'signers.length === ',
    replacement: 'signers.length >= ',
  },
  {
    name: 'a seat can sign twice',
    file,
    original: 'seat > (signers',
    replacement: 'seat >= (signers',
  },
  {
    name: 'a term without epochs never ends',
    file,
    original: 'Math.floor((timeMs - genesis.timeMs) / fixedTermMs)',
    replacement: '0',
  },
  {
    name: 'a trailing block can name another version',
    file: 'protocol/ledger/transition.ts',
    original: 'header.version !== parent.header.version',
    replacement: 'false',
  },
  {
    name: 'the escrow of a job of rules 1 is not returned',
    file: 'protocol/ledger/legacy/jobs.ts',
    original: 'cursor.tokens(before.submitter) + before.escrow',
    replacement: 'cursor.tokens(before.submitter)',
  },
  {
    name: 'a refunded job keeps its lanes',
    file: 'protocol/ledger/legacy/jobs.ts',
    original: 'removeLanes(cursor, id, before);',
    replacement: '',
  },
];
