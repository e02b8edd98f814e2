// Goal: messages that are sent together share requests, fail independently, and never arrive twice.
// Method: an account with a fake node that echoes each message, or rejects it as the test specifies.
import { expect, test } from 'vitest';
import { abortable, immediate } from '../../../../node/base/async.ts';
import { ApiError } from '../../../../node/client/http/error.ts';
import type { Repeating } from '../../../../node/client/http/transport.ts';
import { type Client, openAccount } from '../../../../node/client/index.ts';
import {
  type SignedTransaction,
  transactionCodec,
} from '../../../../protocol/account/transaction.ts';
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { taskKeys } from '../../../../protocol/ledger/tasks/store.ts';
import { madeBy } from '../../../../protocol/machine/capability.ts';
import { jsonValue, type Message, ownedEntryCodec } from '../../../../protocol/machine/value.ts';
import { ledgerValueBytesMax } from '../../../../protocol/params.ts';
import type { SignedNonce } from '../../../../protocol/receipt/state/expiry-proof.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { noProofs } from '../../../support/nodes/client-answers.ts';
import { expiryChain } from '../../../support/receipt/expiry-chain.ts';

const chain = expiryChain(defaultRules);
const { genesis } = chain;
chain.growPast(31_000);
const refusal = (code: string) =>
  new ApiError({ code, status: 422, title: code, remedy: '', retryable: false }, code);
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const has = (messages: readonly Message[], text: string): boolean =>
  messages.some(({ value }) => value.text === text);

/** Handles a transaction: optionally delivers it, then returns its state or throws. */
type Ruling = (messages: readonly Message[], deliver: () => void, asking: Repeating) => object;

const taken: Ruling = (_, deliver) => {
  deliver();
  return { state: 'pending' };
};

async function scene(rule: Ruling = taken, signal?: AbortSignal, proves = true) {
  const held = { capability: madeBy(new Uint8Array(32).fill(1), 'owner', 'owner') };
  const delivered: Message[] = [];
  const groups: number[] = [];
  const asked = { state: 0, inbox: 0, open: 0 };
  let wake = (): void => undefined;
  const answerAt = (serial: number) => {
    const { value, reply, to } = delivered[serial]!;
    const envelope = { from: to.to, method: 'answer', context: reply!.context, tokens: 0n };
    const entry = { value, deposit: 0n, envelope: { ...envelope, reply: null } };
    return { key: `inbox/${serial}`, envelope, bytes: hex(ownedEntryCodec.encode(entry)) };
  };
  const node = {
    ...noProofs,
    ...(proves && { expiryProof: async (signed: SignedNonce) => chain.prove(signed) }),
    genesis: async () => genesis,
    status: async () => ({
      final: { timeMs: 1, height: 1 },
      rules: genesis.version,
      transactionPrice: '1',
    }),
    state: async (key: Uint8Array) => {
      asked.state++;
      const entry = { value: jsonValue(0, [held.capability]), deposit: 0n, envelope: null };
      const isName = !sameBytes(key, taskKeys.counters());
      return { value: isName ? hex(ownedEntryCodec.encode(entry)) : null };
    },
    submitTransaction: async ({ transaction }: SignedTransaction, asking: Repeating) => {
      const messages = transaction.actions.flatMap((one) => ('sends' in one ? one.sends : []));
      groups.push(messages.length);
      if (transactionCodec.encode(transaction).length > ledgerValueBytesMax)
        throw new Error('too long');
      if (messages.some(({ to }) => !sameBytes(to.to, held.capability.to)))
        throw refusal('CAPABILITY_NOT_HELD');
      const deliver = (): void => {
        delivered.push(...messages);
        wake();
      };
      return { height: null, reason: null, ...rule(messages, deliver, asking) };
    },
    inbox: async (_: unknown, options: { cursor: string; signal: AbortSignal }) => {
      const least = Number(options.cursor);
      asked.inbox++;
      asked.open++;
      const arrival = new Promise<void>((resolve) => {
        wake = resolve;
        if (delivered.length > least) resolve();
      });
      await abortable(arrival.then(immediate), options.signal).finally(() => asked.open--);
      return { data: upTo(delivered.length).slice(least).map(answerAt) };
    },
  } as unknown as Client;
  const account = await openAccount({ node, signal });
  const sendAll = (values: readonly unknown[]) =>
    Promise.all(
      values.map((value) => account.send('echo', 'say', value).catch(({ code }) => `${code}`)),
    );
  const arrived = () => delivered.map(({ value }) => JSON.parse(value.text));
  return { held, groups, asked, delivered, sendAll, arrived };
}

test('concurrent messages share transactions, a name lookup and an inbox poll, in order', async () => {
  const { groups, asked, sendAll, arrived } = await scene();
  expect(await sendAll(upTo(20))).toEqual(upTo(20));
  expect([groups, arrived(), asked]).toEqual([[15, 5], upTo(20), { state: 2, inbox: 1, open: 0 }]);
  expect(await sendAll(['later'])).toEqual(['later']);
  expect(asked).toEqual({ state: 2, inbox: 2, open: 0 });
});

test('long messages fill several transactions, and one that is too long fails alone', async () => {
  const { groups, sendAll } = await scene();
  const long = upTo(3).map((at) => `${at}`.repeat(16_382));
  expect(await sendAll([...long, 'x'.repeat(16_383), 0])).toEqual([...long, 'MESSAGE_INVALID', 0]);
  expect(groups).toEqual([2, 2]);
});

test.each([
  [
    'refused',
    (): object => {
      throw refusal('UPDATE_TOKENS');
    },
  ],
  ['gone', (): object => ({ state: 'gone', reason: { code: 'UPDATE_TOKENS' } })],
])('a message that is %s does not fail the others', async (_, fail) => {
  const { groups, sendAll, arrived } = await scene((messages, ...rest) =>
    has(messages, '1') ? fail() : taken(messages, ...rest),
  );
  expect(await sendAll(upTo(3))).toEqual([0, 'UPDATE_TOKENS', 2]);
  expect([groups, arrived()]).toEqual([
    [3, 1, 1, 1],
    [0, 2],
  ]);
});

test('messages are not sent again if a repeated submission is rejected', async () => {
  const { groups, sendAll, arrived } = await scene((_, deliver, { repeating }) => {
    repeating!();
    setTimeout(deliver, 5);
    throw refusal('UPDATE_TOKENS');
  });
  expect(await sendAll(upTo(3))).toEqual(upTo(3));
  expect([groups, arrived()]).toEqual([[3], upTo(3)]);
});

test('an expired transaction is signed again only with a proof', async () => {
  for (const isInDoubt of [true, false]) {
    let tries = 0;
    const { groups, asked, sendAll } = await scene(
      (messages, deliver, asking) => {
        if (tries++ > 0) return taken(messages, deliver, asking);
        throw refusal('TRANSACTION_NOT_INCLUDED_IN_TIME');
      },
      undefined,
      !isInDoubt,
    );
    const unknown = 'TRANSACTION_FATE_UNKNOWN';
    expect(await sendAll([0, 1])).toEqual(isInDoubt ? [unknown, unknown] : [0, 1]);
    expect([groups, asked.open]).toEqual([isInDoubt ? [2] : [2, 2], 0]);
  }
});

test.each([
  ['UPDATE_TOKENS', [1, 2]],
  ['CAPABILITY_NOT_HELD', [1]],
])('messages are not signed again after %s without a proof', async (code, values) => {
  const rule: Ruling = (messages, ...rest) => {
    if (has(messages, '1')) throw refusal(code);
    return taken(messages, ...rest);
  };
  const { groups, sendAll } = await scene(rule, undefined, false);
  await sendAll([0]);
  expect(await sendAll(values)).toEqual(values.map(() => 'TRANSACTION_FATE_UNKNOWN'));
  expect(groups).toEqual([1, values.length]);
});

test('a name is looked up again if it now refers to another machine', async () => {
  const { held, delivered, sendAll } = await scene();
  await sendAll([0]);
  held.capability = madeBy(new Uint8Array(32).fill(2), 'owner', 'owner');
  expect(await sendAll([1, 2])).toEqual([1, 2]);
  expect(delivered.map(({ to }) => to.to[0])).toEqual([1, 2, 2]);
});

test("sends no more than a machine's inbox holds, and an abort ends all waits", async () => {
  const stop = new AbortController();
  const { groups, asked, sendAll } = await scene(() => ({ state: 'pending' }), stop.signal);
  // An inbox has 768 places for one sender.
  const answers = sendAll(upTo(769));
  await expect.poll(() => groups.length, { interval: 5 }).toBeGreaterThan(0);
  stop.abort({ code: 'enough' });
  expect(new Set(await answers)).toEqual(new Set(['enough']));
  expect([groups.reduce((sum, count) => sum + count), asked.open]).toEqual([512, 0]);
});
