// Goal: load does not amplify itself: repeats back off, a busy leader lets work accumulate, and
// expensive transactions take a bounded share of each block and of each pruning pass.
// Method: use a single replica, and a real ledger with machines whose work is counted, not timed.

import { describe, expect, test } from 'vitest';
import { devParameters } from '../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { draftBlock } from '../../../protocol/ledger/transition.ts';
import { emptyUpdate, type Message, plainMessage } from '../../../protocol/machine/value.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import {
  draftedWorkMax,
  eligible,
  emptyTransactions,
  insertTransaction,
  offeredTransactions,
  pruneTransactions,
  retriedWorkMax,
  tryTransaction,
} from '../../../protocol/replica/transaction-pool.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { laboratory, linesBut, lone, only } from '../../simulation/lone.ts';
import { simulatedJob } from '../../simulation/network.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import { builtIn, MachineWorld } from '../../support/machines/world.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('replica', linesBut(81, 81));

const lab = laboratory(4, 1, defaultRules, { parameters: devParameters });
const { network, genesis } = lab;
const signed = simulatedJob(network, genesis.header, {});
const saysJob = (effects: readonly Effect[]): boolean =>
  only(effects, 'publish').some(({ topic }) => topic === 'jobs');

describe('a pending job', () => {
  test('is rebroadcast with backoff, but never abandoned', () => {
    const one = lone(lab, { seat: null });
    one.feed({ kind: 'submitted', signed });
    const seconds = Array.from({ length: 17 }, (_, at) => at + 1);
    expect(seconds.filter(() => saysJob(one.tick(1_000)))).toEqual([1, 2, 4, 8, 12, 16]);
  });

  test.each([
    [true, false],
    [false, true],
  ])('in a notarized block (%s) is rebroadcast: %s', (isIn, isSaid) => {
    const one = lone(lab, { seat: null });
    one.feed({ kind: 'submitted', signed });
    const made = lab.block(genesis, 1, { items: isIn ? [{ kind: 'job', signed }] : [] });
    one.tick(100);
    one.shown(made);
    one.certified(lab.certificate('notar', 1, made.hash));
    expect(saysJob(one.tick(1_000))).toBe(isSaid);
  });
});

test('a leader with several jobs waits twice the time of a block, but at most a fifth of a timeout', () => {
  const { stepMinMs, viewTimeoutMs, commitWindowMs } = network.rules.genesis.parameters;
  const waitedMs = (blockMs: number): number => {
    const one = lone(lab, { seat: lab.leader(1) });
    one.feed({ kind: 'loaded', blockMs });
    one.feed({ kind: 'submitted', signed: simulatedJob(network, genesis.header, { nonce: 77n }) });
    one.feed({ kind: 'submitted', signed });
    let ms = 10;
    while (ms < 5_000 && only(one.tick(10), 'log-proposal').length === 0) ms += 10;
    return ms;
  };
  const mostMs = Math.min(viewTimeoutMs, commitWindowMs) / 5;
  expect([1, 140, 10_000].map(waitedMs)).toEqual([stepMinMs, 280, mostMs]);
});

describe('transactions that are expensive to apply', () => {
  const world = new MachineWorld(4, 1, { version: 3, leastFee: 1n });
  const { tip, rules } = world;
  const nothing = { text: '', capabilities: [] };
  const message: Message = { ...plainMessage(builtIn('null'), 'a', nothing), budget: 4n };
  const update = { kind: 'update', ...emptyUpdate, sends: Array(64).fill(message) } as const;
  const transfer = (tokens: bigint) =>
    ({ kind: 'transfer', to: world.address(0), tokens }) as const;
  let nonce = 0n;
  const sign = (account: number, ...actions: (typeof update | ReturnType<typeof transfer>)[]) =>
    signedTransfer(world.keys.account(account), world.address(0), tip, {
      ...{ nonce: nonce++, price: 1n, actions },
    });
  const dear = Array.from({ length: 24 }, () => sign(1, update, update, update));
  const { work, bid } = tryTransaction(tip, dear[0]!, rules);
  const seal = world.seal(rules, tip.header.view + 1);
  const poolOf = (all: typeof dear) => {
    const pool = emptyTransactions();
    for (const one of all)
      insertTransaction(pool, one, false, { code: null, work, height: -2, bid: bid! });
    return pool;
  };

  test('fill only part of a block, and alternate with those of other accounts', () => {
    const [pool, cheap] = [poolOf(dear), sign(2, transfer(1n))];
    insertTransaction(pool, cheap, false, tryTransaction(tip, cheap, rules));
    const offered = offeredTransactions(pool, tip);
    expect(offered.map((one) => one.signed)).toEqual([dear[0], cheap, ...dear.slice(1)]);
    const { items } = draftBlock(tip, seal, offered, rules, draftedWorkMax);
    expect(items.length - 1).toBe(Math.ceil(draftedWorkMax / work));
    expect(draftBlock(tip, seal, offered, rules).items.length).toBe(offered.length);
    expect(items.length).toBeLessThan(offered.length);
  });

  const failing = Array.from({ length: 24 }, () =>
    sign(1, update, update, update, transfer(2n ** 63n)),
  );

  test("count toward a block's work even if they fail, at no cost to their account", () => {
    const offered = offeredTransactions(poolOf(failing), tip);
    const { left, chain } = draftBlock(tip, seal, offered, rules, draftedWorkMax);
    const tried = left.filter(({ code }) => code === 'TRANSACTION_TOKENS');
    expect(tried.length).toBe(Math.ceil(draftedWorkMax / work));
    const tokensAt = ({ map }: typeof tip) => new StateCursor(map).tokens(world.address(1));
    expect(tokensAt(chain)).toBe(tokensAt(tip));
  });

  test("are rechecked a few per final block, and a failure drops the account's untried ones", () => {
    const others = [2, 3, 4, 5, 6, 7].map((account) =>
      sign(account, update, update, update, transfer(2n ** 63n)),
    );
    const pool = poolOf([...failing, ...others]);
    const each = Math.ceil(retriedWorkMax / work);
    expect(each).toBeLessThan(others.length);
    pruneTransactions(pool, tip, rules);
    expect([...pool.waiting.values()]).toEqual(others);
    for (let left = others.length; left > 0; left -= each) {
      expect([pool.waiting.size, [...eligible(pool, tip)].length > 0]).toEqual([left, true]);
      pruneTransactions(pool, tip, rules);
    }
    expect([pool.trials.size, [...eligible(pool, tip)]]).toEqual([0, []]);
  });

  test('are tried only once per chain state', () => {
    const { chain } = draftBlock(tip, seal, [], rules);
    const first = tryTransaction(tip, dear[1]!, rules);
    expect(tryTransaction(tip, dear[1]!, rules)).toBe(first);
    expect(tryTransaction(chain, dear[1]!, rules)).not.toBe(first);
  });
});
