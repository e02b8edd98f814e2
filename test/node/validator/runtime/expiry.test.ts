// Goal: a node keeps the states for expiry proofs long enough for a client to ask, and not for longer.
// Method: finalize blocks with the longest step of chain time, at chosen times of the node's clock.
import { expect, test } from 'vitest';
import {
  type KeptSecondEnd,
  keepSecondEnds,
  secondEndCountMax,
  secondEndCountMin,
  secondEndKeptMs,
} from '../../../../node/validator/runtime/expiry.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import { devParameters } from '../../../../protocol/ledger/genesis.ts';
import { decides } from '../../../../protocol/receipt/state/expiry-proof.ts';

const timeAt = (height: number): number => height * devParameters.stepMaxMs;
const chainAt = (height: number) => ({ header: { height, timeMs: timeAt(height) } }) as ChainState;

function newNode() {
  const ends: KeptSecondEnd[] = [];
  let height = 0;
  const finalize = (count: number, nowMs: number): void => {
    const chains = Array.from({ length: count + 1 }, (_, at) => chainAt(height + at));
    keepSecondEnds(ends, chains, nowMs);
    height += count;
  };
  const canProve = (latestMs: number): boolean => ends.some((end) => decides(end, latestMs));
  return { ends, finalize, canProve };
}

test('a deadline stays provable while the chain races past it', () => {
  const { ends, finalize, canProve } = newNode();
  finalize(1, 0);
  finalize(2 * secondEndCountMin, secondEndKeptMs - 1);
  expect(canProve(timeAt(0))).toBe(true);
  finalize(1, secondEndKeptMs);
  expect([canProve(timeAt(0)), canProve(timeAt(1))]).toEqual([false, true]);
  finalize(1, 2 * secondEndKeptMs);
  expect(ends).toHaveLength(secondEndCountMin);
});

test('the latest states stay however long ago they became final', () => {
  const { finalize, canProve } = newNode();
  for (let at = 0; at < secondEndCountMin; at++) finalize(1, at * secondEndKeptMs);
  expect(canProve(timeAt(0))).toBe(true);
  finalize(1, secondEndCountMin * secondEndKeptMs);
  expect([canProve(timeAt(0)), canProve(timeAt(1))]).toEqual([false, true]);
});

test('a fast replay keeps a limited number of states', () => {
  const { finalize, canProve } = newNode();
  finalize(secondEndCountMax + 1, 0);
  expect([canProve(timeAt(0)), canProve(timeAt(1))]).toEqual([false, true]);
});
