// Goal: the signer lists follow the operators' settings and the seats' keys, with or without epochs.
// Method: put the transactions that the validators send into a real ledger, and derive its lists.
import { expect, test, vi } from 'vitest';
import { addressKeeper } from '../../../../node/validator/attest/address.ts';
import type { SignedTransaction } from '../../../../protocol/account/transaction.ts';
import { signerListAt } from '../../../../protocol/attest/signer-list.ts';
import { acts, changing, nextEpoch, order, rekey } from '../../../support/ledger/changing-world.ts';
import { fakeWorld, type LedgerWorld } from '../../../support/ledger/world.ts';

/** Every byte of a seat's address is 10 more than its index. */
function validator(world: LedgerWorld, seat: number, accounts = ['anybody']) {
  const submitTransaction = vi.fn((signed: SignedTransaction) => {
    const [code] = order(world, signed);
    return code === undefined ? { verdict: 'accept' } : { verdict: 'ignore', code };
  });
  const node = {
    rules: world.rules,
    state: () => ({ final: world.tip }),
    chainLag: () => null,
    submitTransaction,
  };
  const signer = {
    keys: world.keys.seat(seat),
    evm: () => ({ address: new Uint8Array(20).fill(10 + seat) }),
  };
  const warn = vi.fn();
  return {
    tick: addressKeeper({ node, signer, accounts, warn } as never),
    submitTransaction,
    warn,
  };
}

function turnOn(world: LedgerWorld, ...seats: number[]): void {
  for (const seat of seats) validator(world, seat).tick();
}

const listAtTip = ({ chains, tip, genesis }: LedgerWorld) =>
  signerListAt(chains.at(-2)!.header, tip, genesis, () => null);

function nextSigners(world: LedgerWorld) {
  nextEpoch(world);
  return listAtTip(world)?.signers.map(([byte]) => byte) ?? null;
}

test('there is a list only while more than two thirds have the setting turned on', () => {
  const world = changing();
  turnOn(world, 0, 1);
  expect(nextSigners(world)).toBeNull();
  turnOn(world, 3);
  expect(listAtTip(world)).toBeNull();
  expect(nextSigners(world)).toEqual([10, 11, 0, 13]);
  validator(world, 1, []).tick();
  expect(nextSigners(world)).toBeNull();
});

test('replaced keys leave the list, and the new keys must publish their own address', () => {
  const world = changing();
  turnOn(world, 0, 1, 2, 3);
  expect(order(world, acts(world, 1, rekey(world, 1, 7)))).toEqual([]);
  expect(nextSigners(world)).toEqual([10, 0, 12, 13]);
  turnOn(world, 7);
  expect(nextSigners(world)).toEqual([10, 17, 12, 13]);
});

test('without epochs, the first block of each day starts a list', () => {
  const world = fakeWorld(4, 3, { accounts: changing().genesis.accounts });
  turnOn(world, 0, 1, 2);
  const { tip, genesis } = world;
  const at = (hour: number) => ({ ...tip.header, timeMs: genesis.timeMs + hour * 3_600_000 });
  const epochs = [23, 24, 25, 48].map(
    (hour) =>
      signerListAt(at(hour - 1), { ...tip, header: at(hour) }, genesis, () => null)?.epoch ?? null,
  );
  expect(epochs).toEqual([null, 1, null, 2]);
});

test('a lost transaction is repeated only after its deadline, and a successful one never', () => {
  const world = changing();
  const { tick, submitTransaction } = validator(world, 0);
  submitTransaction.mockReturnValueOnce({ verdict: 'accept' });
  const counts = [1, 29, 2, 70].map((seconds) => {
    for (let second = 0; second < seconds; second++) world.block();
    tick();
    return submitTransaction.mock.calls.length;
  });
  expect(counts).toEqual([1, 1, 2, 2]);
});

test('a validator without tokens warns once', () => {
  const { tick, warn } = validator(fakeWorld(4), 0);
  tick();
  tick();
  expect(warn).toHaveBeenCalledExactlyOnceWith(
    expect.stringContaining('attest_for cannot take effect'),
  );
});
