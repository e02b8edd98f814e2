/** What the tests check about spec/model/motions.qnt, and the bugs that they plant in motions on the limits. */
import type { PlantedBug } from './planted-bug.ts';
import type { Model } from './quint.ts';

export const model: Model = {
  name: 'motions',
  invariants: [
    'quorumDecides',
    'passesOnce',
    'boundedSupply',
    'growingSpace',
    'boundedFee',
    'boundedVotes',
    'boundedState',
  ],
  witnesses: [
    'spaceRaised',
    'feeRaised',
    'supplyExhausted',
    'passedWithNewOwner',
    'passedAfterExpulsion',
    'voteExpired',
    'burstRefused',
    'transferRenewsVotes',
  ],
  weakenedRules: [
    {
      name: 'a motion needs one seat less than a quorum (G83)',
      original: 'seats < s.quorum()',
      replacement: 'seats < s.quorum() - 1',
      violates: 'quorumDecides',
    },
    {
      name: 'an owner can vote twice (G83)',
      original: 'v.owner != vote.who',
      replacement: 'true',
      violates: 'quorumDecides',
    },
    {
      name: 'votes for different changes add up (G83)',
      original: 'v => v.change == change',
      replacement: 'v => true',
      violates: 'quorumDecides',
    },
    {
      name: 'a seat still votes for its first owner (G83)',
      original: 's.owners[seat] == account',
      replacement: 'seat == account',
      violates: 'quorumDecides',
    },
    {
      name: 'an expelled seat counts (G55)',
      original: '.exclude(s.expelled)',
      replacement: '',
      violates: 'quorumDecides',
    },
    {
      name: 'a vote never expires (G83)',
      original: ' and s.time < v.cast + WEEK',
      replacement: '',
      violates: 'quorumDecides',
    },
    {
      name: 'votes remain for the next number (G84)',
      original: '...s, votes: [],',
      replacement: '...s, votes: votes,',
      violates: 'quorumDecides',
    },
    {
      name: 'an earlier number is accepted (G80)',
      original: 'vote.number != s.limits.passed + 1',
      replacement: 'vote.number > s.limits.passed + 1',
      violates: 'passesOnce',
    },
    {
      name: 'earlier issues do not count (G81)',
      original: 'limits.issued + change.amount <= ROOM',
      replacement: 'change.amount <= ROOM',
      violates: 'boundedSupply',
    },
    {
      name: 'any other space is accepted (G81)',
      original: 'change.amount > limits.space',
      replacement: 'change.amount != limits.space',
      violates: 'growingSpace',
    },
    {
      name: 'the fee has no maximum (G81)',
      original: ' and change.amount <= FEE_MAX',
      replacement: '',
      violates: 'boundedFee',
    },
    {
      name: 'an owner has nine votes in a row (G82)',
      original: 's.countOf(vote.who) > BURST',
      replacement: 's.countOf(vote.who) > BURST + 1',
      violates: 'boundedVotes',
    },
    {
      name: 'an account without a seat can vote (G79)',
      original: 's.seatsOf(vote.who) == 0',
      replacement: 'false',
      violates: 'boundedVotes',
    },
    {
      name: 'the votes of former owners are kept (G83)',
      original: 's.seatsOf(v.owner) > 0 and ',
      replacement: '',
      violates: 'boundedState',
    },
  ],
  steps: 60,
  samples: 300,
  storedTraces: 15,
};

const file = 'protocol/ledger/epochs/limit-motions.ts';

export const bugs: readonly PlantedBug[] = [
  {
    name: 'a motion needs one seat less than a quorum',
    file,
    original: 'seats < electorate.needed',
    replacement: 'seats < electorate.needed - 1',
  },
  {
    name: 'an owner of several seats counts once',
    file,
    original: 'sum + electorate.owners.get(hex(vote.owner))!',
    replacement: 'sum + 1',
  },
  {
    name: 'an expelled seat counts',
    file: 'protocol/ledger/epochs/motion-store.ts',
    original: '!expelled.has(hex(seat.publicKey))',
    replacement: 'true',
  },
  {
    name: 'the votes of former owners are kept',
    file,
    original: 'owners.has(hex(owner)) && timeMs',
    replacement: 'timeMs',
  },
  {
    name: 'a vote lasts a moment too long',
    file,
    original: 'timeMs < castMs + motionLifeMs',
    replacement: 'timeMs <= castMs + motionLifeMs',
  },
  {
    name: 'votes remain for the next number',
    file,
    original: 'storedLimitVotes(cursor).set(null)',
    replacement: 'storedLimitVotes(cursor).set(votes)',
  },
  {
    name: 'an earlier number is accepted',
    file,
    original: 'number !== limits.passed + 1',
    replacement: 'number > limits.passed + 1',
  },
  {
    name: 'earlier issues do not count',
    file,
    original: 'issuableTokens(genesis, limits.issued)',
    replacement: 'issuableTokens(genesis, 0n)',
  },
  {
    name: 'any other space is accepted',
    file,
    original: 'change.bytes > limits.tableBytes',
    replacement: 'change.bytes !== limits.tableBytes',
  },
  {
    name: 'an owner has seven votes in a row',
    file,
    original: 'count > voteBurst.countMax',
    replacement: 'count >= voteBurst.countMax',
  },
];
