// Goal: a bug that one item triggers rejects that item and does not stop the node. Other errors still
// do.
// Method: plant throws in the signature check, the genesis and the contracts, which items reach after
// they have written to the state. Blocks with and without the item must be the same.
import { describe, expect, test } from 'vitest';
import { signedTransactionCodec } from '../../../protocol/account/transaction.ts';
import { AssertionError } from '../../../protocol/assert.ts';
import { sameBytes } from '../../../protocol/bytes.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import { signedJobCodec } from '../../../protocol/job/job.ts';
import { type BlockItem, blockItemCodec, itemsRoot } from '../../../protocol/ledger/block.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { applyBlock, draftBlock } from '../../../protocol/ledger/transition.ts';
import { mapRoot } from '../../../protocol/merkle/map.ts';
import { transactionFault } from '../../../protocol/replica/transaction-pool.ts';
import { judgeGossip } from '../../../protocol/replica/validate-gossip.ts';
import { laboratory, lone } from '../../simulation/lone.ts';
import { simulatedJob } from '../../simulation/network.ts';
import { acts, changing, join, keyOf } from '../../support/ledger/changing-world.ts';
import { smallProgram } from '../../support/ledger/world.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('ledger', linesElsewhere('ledger', [[52, 52]]));

const world = changing();
world.block();
const { tip } = world;
const seal = world.seal(world.rules, tip.header.view + 1);
const transfer = (from: number): BlockItem => ({
  kind: 'transaction',
  signed: acts(world, from, { kind: 'transfer', to: keyOf(world, 50), tokens: 5n }),
});
const [before, unlucky, after] = [transfer(10), transfer(11), transfer(12)];
const joining = acts(world, 11, join(world, 11));
const clean = draftBlock(tip, seal, [before, after], world.rules);

/** Rules that throw on the signatures of account 11, and on every bond. */
function throwing(error: Error): LedgerRules {
  const { suite } = world.rules;
  const verify: typeof suite.verify = (key, ...rest) => {
    if (sameBytes(key, keyOf(world, 11))) throw error;
    return suite.verify(key, ...rest);
  };
  const genesis = Object.defineProperty({ ...world.genesis }, 'leastBond', {
    get: () => {
      throw error;
    },
  });
  return { ...world.rules, genesis, suite: { ...suite, verify } };
}

function expectRefused(item: BlockItem, rules: LedgerRules): void {
  const draft = draftBlock(tip, seal, [before, item, after], rules);
  expect(draft.left).toEqual([{ item, code: 'ITEM_FAULT' }]);
  expect(draft.header).toEqual(clean.header);
  const items = [before, item].map((one) => blockItemCodec.encode(one));
  const header = { ...clean.header, itemsRoot: itemsRoot(items) };
  expect(applyBlock(tip, header, items, rules)).toEqual({ ok: false, code: 'ITEM_FAULT' });
}

describe.each([
  ['an assertion', new AssertionError('planted')],
  ['a codec error', new CodecError({ code: 'CODEC_NOT_CANONICAL' })],
])('%s', (_, error) => {
  const rules = throwing(error);

  test("rejects its item in a block and undoes the item's writes", () => {
    expectRefused(unlucky, rules);
    expect(draftBlock(tip, seal, [unlucky], world.rules).left).toEqual([]);
  });

  test('makes gossip ignore its item without penalty, and the pool reject it', () => {
    const bytes = signedTransactionCodec.encode(joining);
    expect(judgeGossip('jobs', bytes, rules)).toEqual({ verdict: 'ignore', code: 'ITEM_FAULT' });
    expect(transactionFault(tip, joining, rules)).toBe('ITEM_FAULT');
    expect(transactionFault(tip, joining, world.rules)).toBeNull();
  });
});

test('an item whose entry cannot be encoded is identified and rejected', () => {
  const rules = { ...world.rules, contracts: { ...world.rules.contracts, escrow: () => -1n } };
  expectRefused({ kind: 'job', signed: world.job(smallProgram) }, rules);
});

test('a replica that receives a job that triggers a bug continues without it', () => {
  const lab = laboratory(4, 1);
  const bytes = signedJobCodec.encode(simulatedJob(lab.network, lab.genesis.header));
  const pooledWith = (rules: LedgerRules): number => {
    const replica = lone({ ...lab, network: { ...lab.network, rules } });
    replica.hear('jobs', bytes);
    return replica.state().pool.jobs.size;
  };
  const { rules } = lab.network;
  const escrow = (): bigint => {
    throw new AssertionError('planted');
  };
  expect(pooledWith({ ...rules, contracts: { ...rules.contracts, escrow } })).toBe(0);
  expect(pooledWith(rules)).toBe(1);
});

test.each([new RangeError('Maximum call stack size exceeded'), new TypeError('planted')])(
  '%s is not caught',
  (error) => {
    const rules = throwing(error);
    expect(() => draftBlock(tip, seal, [unlucky], rules)).toThrow(error);
    expect(() => transactionFault(tip, joining, rules)).toThrow(error);
  },
);

test('an attempt that throws leaves no entry, lane or count behind', () => {
  const cursor = new StateCursor(tip.map);
  const lane = { job: tip.hash, lane: 0 };
  cursor.touched.set('kept', lane);
  const change = (): never => {
    cursor.setTokens(keyOf(world, 1), 1n);
    cursor.touched.set('undone', lane);
    cursor.transactions++;
    throw new AssertionError('planted');
  };
  expect(() => cursor.attempt(() => cursor.attempt(change))).toThrow('planted');
  expect([[...cursor.touched.keys()], cursor.transactions]).toEqual([['kept'], 0]);
  expect(mapRoot(cursor.finish())).toEqual(mapRoot(tip.map));
});
