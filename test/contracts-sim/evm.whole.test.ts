// Goal: the contracts accept exactly what a quorum has signed, within their limits of gas.
// Method: run them on an in-process EVM, with made-up keys and rows. integration/attest uses real ones.
import { expect, test } from 'vitest';
import { startEvm } from '../../contracts-sim/simulation/evm.ts';
import { deploy } from '../../contracts-sim/simulation/solidity.ts';
import { merkleTree } from '../../node/base/merkle-tree.ts';
import { abiWord, evmHex } from '../../protocol/attest/abi.ts';
import {
  paramsHash,
  signersDigest,
  statementDigest,
  statementJson,
  updateCall,
} from '../../protocol/attest/messages.ts';
import { type EvmSigner, evmSigner, packSignatures } from '../../protocol/attest/signatures.ts';
import { concatBytes, utf8 } from '../../protocol/bytes.ts';
import { sha256 } from '../../protocol/crypto/hash.ts';
import { devSeatSeed } from '../../protocol/receipt/trust/dev-keys.ts';

const id = (text: string | number) => sha256(utf8(`${text}`));
const time = 1_800_000_000;
const day = 86_400;
const month = '2026-05';
const network = id('network');
const keys = Array.from({ length: 16 }, (_, at) => evmSigner(id(at)));
const four = keys.slice(0, 4);
const addresses = (seats: EvmSigner[]) => seats.map(({ address }) => address);
const statement = {
  question: id('q'),
  params: paramsHash({ month }),
  data: id('d'),
  rows: id('r') as Uint8Array,
  count: 9,
  time,
  source: id('s'),
};
const result = statementJson(statement);
const digest = statementDigest(network, statement);
const quorum = (seats: EvmSigner[], message = digest) =>
  packSignatures(
    addresses(seats),
    seats.map(({ sign }) => sign(message)),
  )!;
/** The entries of all seats, of which the first `count` sign. */
const entries = (seats: EvmSigner[], count: number, message = digest) =>
  concatBytes(
    ...seats.map(({ address, sign }, at) =>
      at < count ? sign(message).signature : Uint8Array.of(0, ...address),
    ),
  );

async function deployed(seats = four, chainId = 1) {
  const chain = await startEvm(chainId, time);
  const anwansi = await deploy(chain, 'Anwansi', [
    evmHex(network),
    5,
    time,
    addresses(seats).map(evmHex),
    14 * day,
  ]);
  const verify = (packed: Uint8Array, given = result, { question, params, data, time } = given) =>
    anwansi.call('verify', [given, evmHex(packed), question, params, data, time]);
  return { chain, anwansi, verify };
}

async function settled(count: number, value = 10n ** 24n) {
  const { chain, anwansi } = await deployed();
  const amount = 123_456_789_123_456_789n;
  const wallets = Array.from({ length: count }, (_, at) => id(at).subarray(12));
  const tree = merkleTree(wallets.map((wallet) => concatBytes(abiWord(wallet), abiWord(amount))));
  const own = { ...statement, rows: tree.root, count };
  const payouts = await deploy(chain, 'Payouts', [anwansi.address, result.question]);
  await payouts.call('open', [month, result.data], { value });
  await payouts.call('settle', [
    month,
    statementJson(own),
    evmHex(quorum(four, statementDigest(network, own))),
  ]);
  const claim = (row: number, index = row, proof = tree.proof(row)) =>
    payouts.call('claim', [month, index, evmHex(wallets[row]!), amount, proof.map(evmHex)]);
  return { chain, payouts, claim, tree, amount, wallet: (row: number) => evmHex(wallets[row]!) };
}

test.each([
  [4, 50_000],
  [16, 100_000],
])('verifying with %i validators costs at most %i gas', async (count, limit) => {
  const seats = keys.slice(0, count);
  const gas = await (await deployed(seats)).verify(quorum(seats));
  console.info({ count, gas });
  expect(gas).toBeLessThanOrEqual(limit);
});

test('a claim among 100,000 rows costs at most 90,000 gas, besides the creation of a wallet', async () => {
  const { chain, claim, wallet } = await settled(100_000);
  for (const row of [0, 1]) await chain.send({ to: wallet(row), value: 1n });
  const gas = {
    first: await claim(0),
    later: await claim(1),
    newWallet: await claim(2),
    both: await claim(256),
  };
  console.info(gas);
  expect(
    Math.max(gas.first, gas.later, gas.newWallet - 25_000, gas.both - 25_000),
  ).toBeLessThanOrEqual(90_000);
});

test.each([
  [4, 3],
  [5, 4],
  [6, 5],
  [7, 5],
])('%i seats need %i signatures', async (count, needed) => {
  const seats = keys.slice(0, count);
  const { verify } = await deployed(seats);
  expect(quorum(seats)).toEqual(entries(seats, needed));
  await verify(quorum(seats));
  await expect(verify(entries(seats, needed - 1))).rejects.toThrow('NoQuorum');
});

test('every field is signed, and every pin is compared', async () => {
  const { verify } = await deployed();
  const changed = (name: string) => ({
    ...result,
    [name]: /count|time/.test(name) ? time + 1 : evmHex(id('other')),
  });
  for (const name of Object.keys(result))
    await expect(verify(quorum(four), changed(name))).rejects.toThrow('WrongSigners');
  const errors = {
    question: 'WrongQuestion',
    params: 'WrongParams',
    data: 'WrongData',
    time: 'Stale',
  };
  for (const [name, error] of Object.entries(errors))
    await expect(verify(quorum(four), result, changed(name))).rejects.toThrow(error);
});

test.each([
  ['one signature four times', entries(Array(4).fill(keys[0]), 4)],
  ['strangers', quorum(keys.slice(4, 8))],
  ['another order', quorum(four.toReversed())],
  ['another network', quorum(four, statementDigest(id('other'), statement))],
  ['a missing entry', quorum(four).subarray(0, -21)],
  ['an extra byte', Uint8Array.of(...quorum(four), 0)],
])('signatures are refused: %s', async (_, packed) => {
  await expect((await deployed()).verify(packed)).rejects.toThrow('WrongSigners');
});

test('an invalid signature does not count for a seat without an address', async () => {
  const address = new Uint8Array(20);
  const seats = four.with(0, {
    address,
    sign: () => ({ address, signature: new Uint8Array(65).with(0, 27) }),
  });
  await expect((await deployed(seats)).verify(entries(seats, 3))).rejects.toThrow('WrongSigners');
});

test('only the current signers replace the list, and only until it expires', async () => {
  const { chain, anwansi, verify } = await deployed();
  const next = keys.slice(4, 9);
  const update = (epoch: number, days: number, by: EvmSigner[], count = by.length) => {
    const list = { epoch, time: time + days * day, signers: addresses(next) };
    return anwansi.send(evmHex(updateCall(list, entries(by, count, signersDigest(network, list)))));
  };
  await chain.skip(day);
  await expect(update(6, 1, next)).rejects.toThrow('WrongSigners');
  await expect(update(6, 1, four, 2)).rejects.toThrow('NoQuorum');
  await expect(update(5, 1, four)).rejects.toThrow('Stale');
  await update(6, 1, four, 3);
  await expect(update(7, 1, four)).rejects.toThrow('WrongSigners');
  await expect(verify(quorum(four))).rejects.toThrow('WrongSigners');
  await chain.skip(14 * day);
  await verify(quorum(next));
  await chain.skip(1);
  await expect(verify(quorum(next))).rejects.toThrow('SignersExpired');
  await expect(update(7, 15, next)).rejects.toThrow('SignersExpired');
});

test('development keys work only on a local chain', async () => {
  const seats = [0, 1, 2, 3].map((seat) => evmSigner(devSeatSeed(seat)));
  await expect(deployed(seats)).rejects.toThrow('DevelopmentNetwork');
  await (await deployed(seats, 31_337)).verify(quorum(seats));
});

test.each([1, 2, 3, 5, 6])('each of %i rows is paid once, and only at its index', async (count) => {
  const { chain, claim, tree, wallet, amount } = await settled(count);
  for (let row = 0; row < count; row++) {
    for (const index of [row ^ 1, row ^ 2, row + 8])
      await expect(claim(row, index)).rejects.toThrow('WrongRow');
    await expect(claim(row, row, [...tree.proof(row), network])).rejects.toThrow('WrongRow');
    await claim(row);
    await expect(claim(row)).rejects.toThrow('AlreadyPaid');
    expect(await chain.balance(wallet(row))).toBe(amount);
  }
});

test('each month has its own funds, which only the funder gets back, and not early', async () => {
  const { chain, payouts, claim } = await settled(1, 5n);
  await expect(payouts.call('open', ['other', result.data], { from: 1 })).rejects.toThrow(
    'NotFunder',
  );
  await expect(payouts.call('open', [month, result.rows])).rejects.toThrow('AlreadyOpen');
  await payouts.call('open', ['other', result.data], { value: 10n ** 20n });
  await expect(claim(0)).rejects.toThrow('NoFunds');
  await expect(payouts.call('refund', [month])).rejects.toThrow('TooEarly');
  await chain.skip(91 * day);
  await expect(payouts.call('refund', [month], { from: 1 })).rejects.toThrow('NotFunder');
  for (const _ of [1, 2]) await payouts.call('refund', [month]);
  expect(await chain.balance(payouts.address)).toBe(10n ** 20n);
});
