// Goal: the same as epochs.whole.test.ts, for 4 to 13 seats over 20 epochs. Every epoch rule is needed.
// Method: the same worlds, starting at SEED: WORLDS of them. Then each
// rule is removed from the source, and some world must report a violation.
import { expect, test } from 'vitest';
import { isLong, rounds } from '../support/effort.ts';
import {
  crashAtBoundary,
  type EpochCase,
  epochCaseOf,
  epochWorld,
  replaceDying,
  runEpochs,
} from './epochs.ts';
import { type Cut, loadMachine } from './mutant.ts';

const worldCount = Number(process.env.WORLDS ?? rounds(500, 2));
const first = Number(process.env.SEED ?? 1_000);

test('worlds of 4 to 13 seats keep all invariants over 20 epochs', () => {
  const sum = { worlds: 0, jobs: 0, changes: 0, convictions: 0 };
  for (; sum.worlds < worldCount; sum.worlds++) {
    const one = epochCaseOf(first + sum.worlds);
    const outcome = runEpochs(one);
    expect(outcome.violations, JSON.stringify(one)).toEqual([]);
    for (const name of ['jobs', 'changes', 'convictions'] as const) sum[name] += outcome[name];
  }
  console.info(sum);
  expect(sum.changes).toBeGreaterThan(sum.worlds);
});

test('an equivocation in the step that ends an epoch counts against a seat of that epoch', () => {
  expect(runEpochs(epochCaseOf(1_212))).toMatchObject({ violations: [], convictions: 3 });
});

test('the chain continues when 9 of 13 seats fail and are replaced one after another', () => {
  expect(replaceDying(13, 9)).toEqual([]);
});

test.each(['one', 'all'] as const)(
  'survives a crash of %s at each effect of an epoch change',
  (who) => {
    let effects = 0;
    for (; effects < 2_000; effects += isLong ? 1 : 10) {
      const violations = crashAtBoundary(effects, who);
      if (violations === null) break;
      expect(violations, `effect ${effects}`).toEqual([]);
    }
    console.info({ who, effects });
    expect(effects).toBeGreaterThan(60);
  },
);

type PlantedBug = Cut & {
  readonly bug: string;
  readonly told: RegExp;
  readonly world?: Partial<EpochCase>;
};

const bugs: readonly PlantedBug[] = [
  {
    bug: 'the next seats are announced, and the old ones go on',
    file: 'ledger/epochs/epoch-change.ts',
    text: 'number, epoch.next, parent',
    by: 'number, epoch.seats, parent',
    told: /notice: /,
  },
  {
    bug: 'nobody proposes above the end of an epoch',
    file: 'replica/propose.ts',
    text: '  const due = isClosed(chain)',
    by: '  if (isClosed(chain)) return null;\n  const due = isClosed(chain)',
    told: /does not end/,
    world: { seats: 4, weather: 'stormy' },
  },
  {
    bug: 'a job does not keep the seats that drew it',
    file: 'ledger/epochs/epoch-change.ts',
    text: 'if (sameBytes(digest, rules.seatSet)) return rules.seats;',
    by: 'if (digest) return rules.seats;',
    told: /duty: /,
  },
  {
    bug: 'any number of seats join at once',
    file: 'ledger/epochs/members.ts',
    text: 'Math.max(1, Math.floor(seats / 10))',
    by: 'seats',
    told: /churn: /,
  },
  {
    bug: 'a bond is free at once',
    file: 'ledger/epochs/epoch-change.ts',
    text: 'if (until >= number) return true;',
    by: '',
    told: /stake: /,
  },
  {
    bug: 'a bond never comes back',
    file: 'ledger/epochs/epoch-change.ts',
    text: 'cursor.setTokens(owner, cursor.tokens(owner) + tokens);',
    by: '',
    told: /wealth: /,
  },
  {
    bug: 'nobody brings evidence',
    file: 'replica/evidence.ts',
    text: 'insertTransaction(transactions, signed, true, undefined, claim);',
    by: '',
    told: /evidence: /,
    world: { role: 'equivocating' },
  },
  {
    bug: 'evidence convicts whoever brings it',
    file: 'ledger/epochs/seat-actions.ts',
    text: 'currentKey(cursor, offender.key)',
    by: 'account',
    told: /justice: /,
    world: { role: 'equivocating' },
  },
];

test.each(bugs)('a planted bug is caught: $bug', async ({ told, world, ...cut }) => {
  const machine = await loadMachine([cut]);
  let found = '';
  for (let seed = 0; seed < 12 && !told.test(found); seed += 2) {
    const one: EpochCase = {
      seed,
      epochs: 12,
      seats: 6,
      role: 'none',
      weather: 'calm',
      crashes: false,
      ...world,
    };
    found += runEpochs(one, epochWorld(one, { machine, version: 2 })).violations.join();
  }
  expect(found).toMatch(told);
});

test('a planted bug is caught: a silent seat is never replaced', async () => {
  const cut = {
    file: 'ledger/epochs/epoch-change.ts',
    text: 'missedViews >= missedViewsMax',
    by: 'false',
  };
  const machine = await loadMachine([cut]);
  expect(replaceDying(4, 1, { machine }).join()).toMatch(/has not taken the place/);
});
