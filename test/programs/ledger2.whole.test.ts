// Goal: the example `ledger2` conserves money, applies an id once, lets only the right keys act, and can
// take over a table of `ledger`.
// Method: stories and seeded histories run on the built programs. Each story must also fail for copies of
// the source that lack one of its checks.
import { beforeAll, describe, expect, test } from 'vitest';
import { chance } from '../simulation/random.ts';
import { rounds } from '../support/effort.ts';
import {
  builtLedger,
  type Json,
  type Ledger,
  ledgerScript,
  type Rows,
  scriptedLedger,
} from '../support/tables/books.ts';

const one = '1'.repeat(64);
const two = '2'.repeat(64);
const owner = 'a'.repeat(64);
const coOwner = 'b'.repeat(64);
const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const startMs = 1_800_000_000_000;

let built: Ledger;
let first: Ledger;
beforeAll(async () => {
  built = await builtLedger('ledger2');
  first = await builtLedger('ledger');
}, 120_000);

const account = (balance: number, writer = one, more = {}) => ({
  currency: 'EUR',
  balance,
  writer,
  ...more,
});
const leg = (from: string, to: string, amount: number) => ({ from, to, amount, currency: 'EUR' });
const refused = (reason: string) => ({ refused: expect.stringContaining(reason) });
const rejected = (reason: string) => ({ state: 'rejected', reason });
const settled = { state: 'settled' };
const held = { state: 'held' };
const applied = { state: 'applied' };
const commit = { kind: 'commit' };
const cancel = { kind: 'void' };
const retire = { kind: 'retire' };

function openBooks(ledger: Ledger) {
  const books = {
    rows: {
      'account/a': account(100),
      'account/b': account(0),
      'account/c': account(100, two),
    } as Rows,
    timeMs: startMs,
    owners: [owner],
    send: async (writer: string, key: string, message: unknown): Promise<Json> => {
      const { reply, rows } = await ledger(books.rows, key, message, { ...books, writer });
      books.rows = rows;
      return reply;
    },
    /** Sends a message, and expects this reply. */
    gets: async (writer: string, key: string, message: unknown, reply: unknown): Promise<void> =>
      expect(await books.send(writer, key, message), `${key} ${JSON.stringify(message)}`).toEqual(
        reply,
      ),
    /** The balance and the held amount. */
    funds: (name: string): number[] => {
      const { balance, heldAmount = 0 } = books.rows[`account/${name}`];
      return [balance, heldAmount];
    },
  };
  return books;
}

type Story = {
  readonly run: (books: ReturnType<typeof openBooks>) => Promise<void>;
  /** Replacements in the source, each of which the story must notice. */
  readonly mutants: readonly (readonly [string, string])[];
};

const payment = { createdMs: startMs, legs: [leg('a', 'b', 30)] };
const hold = {
  createdMs: startMs,
  expiresMs: startMs + dayMs,
  legs: [leg('a', 'b', 60), leg('a', 'c', 10)],
};
const overdraft = (name: string, amount: number) => ({
  kind: 'overdraft',
  account: name,
  overdraft: amount,
});
const handOver = (name: string, writer: string) => ({ kind: 'handOver', account: name, writer });
const close = (name: string) => ({ kind: 'close', account: name });
const idLife = (idLifeMs: number) => ({ kind: 'idLife', idLifeMs });

const stories: Record<string, Story> = {
  'only the same request of the same writer is a repeat': {
    run: async ({ gets, funds }) => {
      await gets(one, 'transfer/1', payment, settled);
      await gets(one, 'transfer/1', payment, settled);
      for (const createdMs of [startMs + 1, undefined])
        await gets(one, 'transfer/1', { ...payment, createdMs }, refused('with another createdMs'));
      for (const other of [{ memo: '' }, { legs: [leg('a', 'b', 31)] }, { expiresMs: startMs + 1 }])
        await gets(one, 'transfer/1', { ...payment, ...other }, refused('for another transfer'));
      await gets(two, 'transfer/1', payment, refused('another writer has sent'));
      expect(funds('b')).toEqual([30, 0]);
    },
    mutants: [
      ['[createdMs, expiresMs, parts, memo]', '[expiresMs, parts, memo]'],
      ['[createdMs, expiresMs, parts, memo]', '[createdMs, parts, memo]'],
      ['return controlsTransfer(from.writer, row, db)', 'return true'],
    ],
  },
  'only its writer debits an account, and nobody else opens it again': {
    run: async ({ gets }) => {
      await gets(two, 'transfer/1', payment, rejected('a: the account belongs to another writer'));
      await gets(owner, 'transfer/2', hold, rejected('a: the account belongs to another writer'));
      await gets(one, 'account/a', { currency: 'EUR' }, account(100));
      await gets(two, 'account/a', { currency: 'EUR' }, refused('the account exists'));
      await gets(two, 'account/new', { currency: 'EUR', overdraft: 5 }, refused('expected'));
      await gets(owner, 'settings/ids', { currency: 'EUR' }, refused('expected the key'));
    },
    mutants: [
      ['payer.writer !== writer', 'false'],
      ['row.currency === currency && row.writer === from.writer', 'true'],
    ],
  },
  'a leg spends what an earlier leg brings, but not what a later one brings': {
    run: async ({ gets, funds }) => {
      const legs = [leg('a', 'b', 50), leg('b', 'c', 45), leg('b', 'c', 0)];
      await gets(one, 'transfer/1', { legs: legs.toReversed() }, rejected('b: not enough money'));
      await gets(
        one,
        'transfer/2',
        { legs: [...legs, leg('b', 'c', 6)] },
        rejected('b: not enough money'),
      );
      await gets(
        one,
        'transfer/3',
        { legs, expiresMs: startMs + 1 },
        rejected('b: not enough money'),
      );
      await gets(one, 'transfer/4', { legs }, settled);
      expect(['a', 'b', 'c'].flatMap(funds)).toEqual([50, 0, 5, 0, 145, 0]);
    },
    mutants: [['accounts[fromKey] ??=', 'accounts[fromKey] =']],
  },
  'only its writer retires an id, and only an old one that has ended': {
    run: async (books) => {
      const { gets } = books;
      await gets(one, 'transfer/1', payment, settled);
      await gets(one, 'transfer/forever', { legs: [leg('a', 'b', 0)] }, settled);
      await gets(one, 'transfer/hold', hold, held);
      books.timeMs += 90 * dayMs;
      await gets(one, 'transfer/1', retire, { retired: false });
      books.timeMs++;
      for (const writer of [two, owner])
        await gets(writer, 'transfer/1', retire, { retired: false });
      for (const key of ['transfer/forever', 'transfer/hold', 'account/b'])
        await gets(one, key, retire, { retired: false });
      await gets(one, 'transfer/1', retire, { retired: true });
      await gets(one, 'transfer/1', retire, { retired: true });
      await gets(one, 'transfer/1', payment, refused('older than the lifetime'));
    },
    mutants: [
      ['controlsTransfer(from.writer, row, db) &&', ''],
      ["row.state !== 'held'", 'true'],
      ['isTooOld(row.createdMs, db, context)', 'true'],
      ['createdMs < horizonMs', 'createdMs <= horizonMs'],
      ['return isTooOld(createdMs, db, context)', 'return false'],
    ],
  },
  'a new key repeats and retires the transfers of its account': {
    run: async (books) => {
      const { gets, funds } = books;
      await gets(one, 'transfer/1', payment, settled);
      await gets(one, 'change/1', handOver('a', two), applied);
      for (const writer of [one, two]) await gets(writer, 'transfer/1', payment, settled);
      expect(funds('b')).toEqual([30, 0]);
      books.timeMs += 91 * dayMs;
      await gets(two, 'transfer/1', retire, { retired: true });
    },
    mutants: [
      ['|| controlsPayer(writer, transfer.legs, db)', ''],
      ['transfer.writer === writer ||', ''],
    ],
  },
  'null means absent except for amounts and expiry, and a memo counts characters': {
    run: async ({ gets, funds }) => {
      const { legs } = payment;
      await gets(one, 'transfer/1', { legs, memo: null, createdMs: null }, settled);
      await gets(one, 'transfer/1', { legs }, settled);
      await gets(one, 'transfer/h', { ...hold, expiresMs: null }, refused('omit it'));
      await gets(one, 'transfer/h', { ...hold, memo: '🎂'.repeat(141) }, refused('140 characters'));
      await gets(one, 'transfer/h', { ...hold, memo: '🎂'.repeat(140) }, held);
      await gets(one, 'transfer/h', { ...commit, amounts: null }, refused('omit it'));
      expect(funds('a')).toEqual([70, 70]);
    },
    mutants: [
      ['dropNulls(message);', ''],
      ['[...value].length', 'value.length'],
    ],
  },
  'a longer lifetime does not bring a retired id back': {
    run: async (books) => {
      const { gets } = books;
      await gets(one, 'transfer/1', payment, settled);
      await gets(one, 'change/1', idLife(hourMs), refused("only the table's owners"));
      await gets(owner, 'change/1', idLife(hourMs - 1), refused('idLifeMs from'));
      await gets(owner, 'change/1', idLife(hourMs), applied);
      books.timeMs += hourMs + 1;
      await gets(one, 'transfer/1', retire, { retired: true });
      for (const days of [2, 365]) {
        await gets(owner, `change/${days}`, idLife(days * dayMs), applied);
        await gets(one, 'transfer/1', payment, refused('older than the lifetime'));
      }
      books.timeMs += 364 * dayMs;
      await gets(one, 'transfer/2', { ...payment, createdMs: startMs + 1 }, settled);
      // A young transfer does not read the setting.
      books.rows['settings/ids'] = { idLifeMs: 1, createdMsMin: 0 };
      await gets(one, 'transfer/3', { ...payment, createdMs: books.timeMs - hourMs }, settled);
      await gets(one, 'transfer/2', retire, refused('settings/ids is not valid'));
    },
    mutants: [
      ['createdMsMin: horizonMs(db, context)', 'createdMsMin: 0'],
      ['Math.max(row.createdMsMin, timeMs - row.idLifeMs)', 'timeMs - row.idLifeMs'],
      ['context), writer: null', 'context), writer: context.from.writer'],
      ['isWhole(idLifeMs, idLifeMsMin)', 'true'],
    ],
  },
  "a hold reserves money, and its payer's writer commits it once": {
    run: async (books) => {
      const { gets, funds } = books;
      await gets(one, 'transfer/h', hold, held);
      await gets(one, 'transfer/h', hold, held);
      expect(['a', 'b'].flatMap(funds)).toEqual([100, 70, 0, 0]);
      await gets(one, 'transfer/1', { legs: [leg('a', 'b', 31)] }, rejected('a: not enough money'));
      await gets(one, 'transfer/2', payment, settled);
      await gets(one, 'transfer/2', cancel, refused('no such hold'));
      for (const writer of [two, owner]) {
        await gets(writer, 'transfer/h', commit, refused('another writer'));
        await gets(writer, 'transfer/h', cancel, refused("only a payer's writer"));
      }
      for (const amounts of [[61, 0], [1], [-1, 0], [0.5, 0], null])
        await gets(one, 'transfer/h', { ...commit, amounts }, refused('one amount for each leg'));
      const part = { ...commit, amounts: [45, 0] };
      for (const message of [part, part, hold, cancel])
        await gets(one, 'transfer/h', message, { state: 'settled', amounts: [45, 0] });
      await gets(one, 'transfer/h', commit, refused('committed with other amounts'));
      expect(['a', 'b', 'c'].flatMap(funds)).toEqual([25, 0, 75, 0, 100, 0]);
      expect(books.rows['transfer/h'].legs).toEqual([leg('a', 'b', 45), leg('a', 'c', 0)]);
    },
    mutants: [
      [' - (heldAmount ?? 0)', ''],
      ["post('pay', legs, db, from.writer)", "post('pay', legs, db, hold.writer)"],
      ['payer.writer === writer', 'true'],
      ['isWhole(one, 0, held[at])', 'isWhole(one)'],
      ["hold.state !== 'held'", 'false'],
    ],
  },
  'a voided or expired hold never pays, and any writer releases an expired one': {
    run: async (books) => {
      const { gets, funds } = books;
      await gets(one, 'transfer/1', hold, held);
      for (const message of [cancel, cancel, commit, hold])
        await gets(one, 'transfer/1', message, { state: 'voided' });
      for (const key of ['transfer/2', 'transfer/3'])
        await gets(one, key, { ...hold, ...payment }, held);
      books.timeMs = hold.expiresMs - 1;
      await gets(two, 'transfer/2', cancel, refused('before it expires'));
      books.timeMs++;
      await gets(one, 'transfer/4', hold, refused('expiresMs has passed'));
      await gets(two, 'transfer/2', cancel, { state: 'expired' });
      expect(funds('a')).toEqual([100, 30]);
      await gets(one, 'transfer/3', commit, { state: 'expired' });
      expect(funds('a')).toEqual([100, 0]);
    },
    mutants: [['timeMs >= hold.expiresMs', 'timeMs > hold.expiresMs']],
  },
  'only all owners together change an overdraft, and a late repeat does not restore it': {
    run: async (books) => {
      const { gets } = books;
      books.owners = [owner, coOwner];
      const grant = overdraft('b', 50);
      await gets(one, 'change/1', grant, refused("only the table's owners can"));
      await gets(owner, 'change/1', grant, { state: 'pending', missing: [coOwner] });
      await gets(owner, 'change/1', grant, { state: 'pending', missing: [coOwner] });
      await gets(coOwner, 'change/1', overdraft('b', 51), refused('used for another change'));
      books.timeMs += 7 * dayMs;
      await gets(coOwner, 'change/1', grant, { state: 'pending', missing: [owner] });
      expect(books.rows['account/b']).toEqual(account(0));
      await gets(owner, 'change/1', grant, applied);
      books.owners = [owner];
      await gets(one, 'transfer/1', { legs: [leg('b', 'a', 10)] }, settled);
      await gets(one, 'transfer/2', { legs: [leg('b', 'a', 10)], expiresMs: 1e15 }, held);
      await gets(owner, 'change/2', overdraft('b', 19), refused('in use'));
      await gets(owner, 'change/2', overdraft('b', 20), applied);
      await gets(owner, 'change/1', grant, applied);
      expect(books.rows['account/b'].overdraft).toBe(20);
    },
    mutants: [
      ['{ key, row, writer: null }', '{ key, row, writer: account.writer }'],
      ['!owners.includes(from.writer)', 'false'],
      ['missing.length === 0', 'missing.length < owners.length'],
      ['JSON.stringify(earlier.request) !== JSON.stringify(request)', 'false'],
      ['+ approvalLifeMs', '+ 2 * approvalLifeMs'],
      ["earlier?.state === 'applied'", 'false'],
      ['availableIn(row) < 0', 'false'],
    ],
  },
  'an account goes to another key with its holds, but only owners pass on an overdraft': {
    run: async ({ gets }) => {
      await gets(one, 'transfer/h', hold, held);
      await gets(two, 'change/1', handOver('a', two), refused("or the account's writer"));
      await gets(one, 'change/1', handOver('a', 'A'.repeat(64)), refused('lowercase'));
      await gets(one, 'change/1', handOver('a', two), applied);
      await gets(one, 'change/1', handOver('a', two), applied);
      await gets(one, 'transfer/1', payment, rejected('a: the account belongs to another writer'));
      for (const message of [commit, cancel])
        await gets(one, 'transfer/h', message, refused('writer'));
      await gets(two, 'transfer/h', commit, { state: 'settled', amounts: [60, 10] });
      await gets(owner, 'change/2', overdraft('a', 1), applied);
      await gets(two, 'change/3', handOver('a', one), refused("only the table's owners can"));
      await gets(owner, 'change/3', handOver('a', one), applied);
      await gets(one, 'transfer/2', payment, settled);
    },
    mutants: [
      ['account.overdraft ? null : account.writer', 'account.writer'],
      [
        'account.overdraft ? null : account.writer',
        'account.overdraft ? null : context.from.writer',
      ],
      ['controlsPayer(from.writer, hold.legs, db)', 'hold.writer === from.writer'],
    ],
  },
  'an empty account closes for good, and a hold for it can only be voided': {
    run: async ({ gets, funds }) => {
      await gets(one, 'transfer/h', hold, held);
      await gets(one, 'change/1', close('a'), refused('a balance or a hold'));
      await gets(two, 'change/1', close('c'), refused('a balance or a hold'));
      await gets(two, 'change/1', close('b'), refused("or the account's writer"));
      await gets(owner, 'change/credit', overdraft('b', 5), applied);
      await gets(one, 'transfer/b', { ...hold, legs: [leg('b', 'a', 5)] }, held);
      await gets(one, 'change/1', close('b'), refused('a balance or a hold'));
      await gets(one, 'transfer/b', cancel, { state: 'voided' });
      await gets(one, 'change/1', close('b'), applied);
      await gets(one, 'change/1', close('b'), applied);
      await gets(one, 'transfer/1', payment, rejected('b: the account is closed'));
      await gets(
        one,
        'transfer/2',
        { legs: [leg('b', 'a', 5)] },
        rejected('b: the account is closed'),
      );
      await gets(one, 'account/b', { currency: 'EUR' }, refused('closed'));
      await gets(one, 'transfer/h', commit, refused('b: the account is closed'));
      expect(funds('a')).toEqual([100, 70]);
      await gets(one, 'transfer/h', cancel, { state: 'voided' });
    },
    mutants: [
      ['timeMs }, writer: account.writer', 'timeMs }, writer: context.from.writer'],
      ['account.balance !== 0 ||', ''],
      ['|| account.heldAmount', ''],
      ['row.closedMs == null ? null', 'true ? null'],
      ['row.closedMs == null ? row', 'true ? row'],
    ],
  },
};

describe.each(Object.entries(stories))('%s', (_, { run, mutants }) => {
  test('in the built program', () => run(openBooks(built)));

  test('and not without its checks', async () => {
    const script = ledgerScript();
    await run(openBooks(scriptedLedger(script)));
    for (const [check, replacement] of mutants) {
      expect(script.split(check), check).toHaveLength(2);
      const mutant = scriptedLedger(script.replace(check, replacement));
      await expect(run(openBooks(mutant)), check).rejects.toMatchObject({ name: 'AssertionError' });
    }
  });
});

test('the largest hold fits into a row and the default fuel', async () => {
  const books = openBooks(built);
  const currency = 'C'.repeat(12);
  const legs = Array.from({ length: 32 }, (_, at) => {
    const from = `${at}`.padEnd(64, 'f');
    const to = `${at}`.padEnd(64, 't');
    books.rows[`account/${from}`] = account(1e15, one, { currency });
    books.rows[`account/${to}`] = account(0, two, { currency });
    return { from, to, amount: 1e15, currency };
  });
  await books.gets(one, 'transfer/1', { ...hold, legs, memo: '\0'.repeat(140) }, held);
  await books.gets(one, 'transfer/1', commit, { ...settled, amounts: legs.map(() => 1e15) });
  await books.gets(one, 'transfer/2', { legs: [...legs, legs[0]] }, refused('1 to 32 legs'));
});

const seeds = (count: number) => Array.from({ length: rounds(10, count) }, (_, seed) => seed);

/** Sends random messages and repeats, and follows the balances from the replies alone. */
async function checkHistory(ledger: Ledger, seed: number): Promise<void> {
  const { below } = chance(seed, 'ledger2');
  const pick = <T>(all: readonly T[]): T => all[below(all.length)]!;
  const books = openBooks(ledger);
  books.rows['account/d'] = account(0, one, { overdraft: 100 });
  books.rows['account/e'] = account(0);
  await books.gets(owner, 'change/start', idLife(hourMs), applied);
  const balances: Record<string, number> = { a: 100, b: 0, c: 100, d: 0, e: 0 };
  const names = Object.keys(balances);
  const sent: [writer: string, key: string, message: Json][] = [];
  /** The request that took each id, and the last state that was replied. */
  const transfers = new Map<string, { legs: Json[]; state: string }>();
  const idsIn = (state: string) =>
    [...transfers].filter(([, row]) => row.state === state).map(([key]) => key);
  let retiredCount = 0;
  const draw = (turn: number): (typeof sent)[number] => {
    const from = pick(names);
    const writer = below(8) === 0 ? pick([one, two]) : books.rows[`account/${from}`].writer;
    const choice = below(20);
    if (choice < 4 && turn > 0) return pick(sent);
    if (choice < 6) return [writer, pick(['transfer/none', ...transfers.keys()]), retire];
    if (choice < 9) {
      const message = pick([commit, cancel, { ...commit, amounts: [below(20)] }]);
      return [writer, pick(['transfer/none', ...idsIn('held')]), message];
    }
    if (choice < 11) {
      const changes = [overdraft(from, below(60)), handOver(from, pick([one, two])), close('e')];
      return [
        pick([writer, owner]),
        `change/${turn}`,
        pick([...changes, idLife(pick([1, 9]) * hourMs)]),
      ];
    }
    const other = (name: string) => pick(names.filter((candidate) => candidate !== name));
    const legs = [leg(from, other(from), below(40))];
    if (below(3) === 0) legs.push(leg(legs[0]!.to, other(legs[0]!.to), below(40)));
    const expiresMs = choice < 15 ? books.timeMs + 1 + below(2 * hourMs) : undefined;
    return [writer, `transfer/${turn}`, { createdMs: books.timeMs, expiresMs, legs }];
  };
  for (let turn = 0; turn < 300; turn++) {
    books.timeMs += below(hourMs / 4);
    sent.push(draw(turn));
    const [writer, key, message] = sent.at(-1)!;
    const before = books.rows;
    const { state, amounts } = await books.send(writer, key, message);
    if (key in before && !(key in books.rows)) retiredCount++;
    if (state !== undefined && key.startsWith('transfer/')) {
      const { legs, state: earlier = 'held' } = transfers.get(key) ?? message;
      if (earlier !== 'held') expect(state).toBe(earlier);
      else if (state === 'settled')
        for (const [at, { from, to, amount }] of legs.entries()) {
          expect(before[`account/${from}`].writer).toBe(writer);
          balances[from]! -= amounts?.[at] ?? amount;
          balances[to]! += amounts?.[at] ?? amount;
        }
      transfers.set(key, { legs, state });
    }
    const heldLegs = idsIn('held').flatMap((id) => transfers.get(id)!.legs);
    for (const name of names) {
      const reserved = heldLegs.reduce(
        (sum, { from, amount }) => sum + (from === name ? amount : 0),
        0,
      );
      expect(books.funds(name)).toEqual([balances[name], reserved]);
      expect(
        balances[name]! - reserved + (books.rows[`account/${name}`].overdraft ?? 0),
      ).toBeGreaterThanOrEqual(0);
    }
    expect(names.reduce((sum, name) => sum + books.funds(name)[0]!, 0)).toBe(200);
  }
  const counts = [
    retiredCount,
    ...['settled', 'rejected', 'expired'].map((state) => idsIn(state).length),
  ];
  expect(Math.min(...counts), `${counts}`).toBeGreaterThan(0);
}

test.each(seeds(2))(
  'seed %i: money is conserved, overdrafts hold, and an id applies once',
  (seed) => checkHistory(built, seed),
);

test.each([
  ['return isTooOld(createdMs, db, context)', 'return false'],
  [' - (heldAmount ?? 0)', ''],
  ['release(hold.legs, db);', ''],
])('a random history notices a ledger without `%s`', async (check, replacement) => {
  const mutant = scriptedLedger(ledgerScript().replace(check, replacement));
  const histories = async () => {
    for (const seed of [0, 1, 2]) await checkHistory(mutant, seed);
  };
  await expect(histories()).rejects.toMatchObject({ name: 'AssertionError' });
});

/** The reasons that name a limit or a field which `ledger2` has changed. */
const reworded: Record<string, string> = {
  'createdMs is more than 90 days ago': 'createdMs is older than the lifetime of ids',
  'expected only createdMs, legs and memo': 'expected only createdMs, expiresMs, legs and memo',
  'a transfer has 1 to 6 legs': 'a transfer has 1 to 32 legs',
  'an amount is a whole number from 1 to 10^15': 'an amount is a whole number from 0 to 10^15',
};

test.each(seeds(2))(
  'seed %i: a table that switches from `ledger` gets the same rows and refusals',
  async (seed) => {
    const { below } = chance(seed, 'switch');
    const pick = <T>(all: readonly T[]): T => all[below(all.length)]!;
    const old = openBooks(first);
    const switched = openBooks(built);
    Object.assign(old.rows, {
      'account/d': account(0, one, { overdraft: 500, iban: 'DE02' }),
      'account/full': account(1e15 - 20, two, { overdraft: null }),
      'account/usd': account(100, one, { currency: 'USD' }),
      'account/text': { ...account(0), balance: '20' },
      'account/odd': 7,
      'transfer/0': 'junk',
    });
    const name = () =>
      pick(below(6) > 0 ? ['a', 'b', 'c', 'd'] : ['full', 'usd', 'text', 'odd', 'new']);
    const orJunk = (value: unknown) =>
      below(40) === 0 ? pick([null, '5', -1, 0.5, 2e15, { at: 1 }, []]) : value;
    const sent: [writer: string, key: string, message: Json][] = [];
    const draw = (): (typeof sent)[number] => {
      const writer = pick([one, one, one, two]);
      const choice = sent.length === 0 ? 9 : below(10);
      if (choice < 2) return pick(sent);
      if (choice < 4) return [writer, pick(sent)[1], retire];
      if (choice < 5)
        return [writer, `account/${name()}`, orJunk({ currency: pick(['EUR', 'USD']) })];
      // No leg spends what an earlier leg brings, which only `ledger2` allows.
      const legs: Json[] = [];
      for (let count = pick([1, 1, 2, 6]); count > 0; count--) {
        const next = { ...leg(name(), name(), 0), amount: orJunk(1 + below(30)) };
        if (next.from !== next.to && legs.every(({ to }) => to !== next.from)) legs.push(next);
      }
      // The programs check the fields in another order, so only one of them is ever invalid.
      const hasJunk = legs.some(
        ({ amount }) => !Number.isInteger(amount) || amount < 1 || amount > 30,
      );
      const timeMs = pick([
        undefined,
        old.timeMs,
        old.timeMs - pick([-2, -1, 60, 90, 91, 91]) * dayMs,
      ]);
      const createdMs = hasJunk || legs.length === 0 ? old.timeMs : orJunk(timeMs);
      return [
        writer,
        `transfer/${below(300)}`,
        orJunk({ createdMs, legs, memo: pick([undefined, 'é']) }),
      ];
    };
    /** If several legs are impossible, the programs may name different ones. */
    const comparable = (rows: Rows) =>
      Object.entries(rows).map(([key, row]) => [
        key,
        row.legs?.length > 1 ? { ...row, reason: 'reason' in row } : row,
      ]);
    const seen = new Set<string>();
    for (let turn = 0; turn < 250; turn++) {
      old.timeMs += below(4 * dayMs);
      switched.timeMs = old.timeMs;
      sent.push(draw());
      const [writer, key, message] = sent.at(-1)!;
      // Only `ledger2` lets a payer's writer act on a transfer that another key has sent.
      const row = old.rows[key];
      const isPayer = row?.legs?.some(
        ({ from }: Json) => old.rows[`account/${from}`]?.writer === writer,
      );
      if (turn > 60 && isPayer && row.writer !== writer) continue;
      if (turn <= 60) switched.rows = old.rows;
      const reason = (await old.send(writer, key, message))?.refused;
      if (turn < 60) continue;
      const reply = await switched.send(writer, key, message);
      expect(reply.refused, JSON.stringify(message)).toBe(reworded[reason] ?? reason);
      expect(comparable(switched.rows)).toEqual(comparable(old.rows));
      seen.add(reply.state ?? (reply.retired ? 'retired' : reply.refused));
    }
    expect([...seen]).toEqual(
      expect.arrayContaining([
        'settled',
        'rejected',
        'retired',
        'createdMs is older than the lifetime of ids',
      ]),
    );
  },
);
