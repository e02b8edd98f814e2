// Goal: whatever a node claims, a client pays once, and reports only a proved failure as final.
// Method: a lying node in front of a chain of real blocks.
import { expect, test } from 'vitest';
import { transact, transactOn } from '../../../../node/client/accounts/transaction.ts';
import { ApiError, type Client } from '../../../../node/client/http/http.ts';
import { followBatch } from '../../../../node/client/tables/batches/follow.ts';
import type { TableSession } from '../../../../node/client/tables/session.ts';
import type { SignedTransaction } from '../../../../protocol/account/transaction.ts';
import { networkId } from '../../../../protocol/ledger/genesis.ts';
import type { SignedNonce } from '../../../../protocol/receipt/state/expiry-proof.ts';
import { devAccount } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../../protocol/receipt/trust/trust.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { digest, noProofs, problem } from '../../../support/nodes/client-answers.ts';
import { expiryChain } from '../../../support/receipt/expiry-chain.ts';

type Chain = ReturnType<typeof expiryChain>;
type Script = {
  readonly drops?: boolean;
  readonly tokens?: bigint;
  readonly prove?: (signed: SignedNonce, chain: Chain) => Uint8Array | Promise<never>;
};

const late = new ApiError(
  { ...problem, code: 'TRANSACTION_NOT_INCLUDED_IN_TIME', status: 422 },
  '',
);
const tooMany = 2n ** 60n;
const otherNetwork = { nonce: new Uint8Array(32).fill(1) };

function atDeadline(signed: SignedNonce, chain: Chain): Uint8Array {
  chain.growPast(signed.latestMs);
  return chain.prove(signed);
}

function aMinuteLater(signed: SignedNonce, chain: Chain): Uint8Array {
  chain.growPast(signed.latestMs + 60_000);
  return chain.prove(signed, chain.chains.length - 2);
}

test.each<[string, Script, string, number]>([
  ['drops it, and proves that', { drops: true }, 'ordered', 2],
  ['applies it, and proves that', {}, 'ordered', 1],
  ['applies it, and has no proofs', { prove: noProofs.expiryProof }, 'unknown', 1],
  [
    'applies it, and proves the absence of its nonce a minute later',
    { prove: aMinuteLater },
    'unknown',
    1,
  ],
  [
    'applies it, and uses another genesis',
    { prove: (signed) => atDeadline(signed, expiryChain(defaultRules, otherNetwork)) },
    'unknown',
    1,
  ],
  ['proves that it failed in a block', { tokens: tooMany, prove: noProofs.expiryProof }, 'gone', 1],
])('a node calls a transfer late, %s', async (_, script, state, signatures) => {
  const { drops, tokens = 1_000n, prove = atDeadline } = script;
  const chain = expiryChain(defaultRules);
  const nonces = new Set<bigint>();
  const node = {
    genesis: async () => chain.genesis,
    status: async () => ({
      final: chain.chains.at(-1)!.header,
      rules: chain.genesis.version,
      transactionPrice: '1',
    }),
    account: async () => ({ tokens: '1', seats: [] }),
    submitTransaction: async (signed: SignedTransaction) => {
      if (nonces.add(signed.transaction.nonce).size > 1) return { state: 'ordered' };
      chain.grow(1_000, ...(drops ? [] : [signed]));
      throw late;
    },
    stateProof: async (key: Uint8Array) => chain.stateProof(key),
    expiryProof: async (signed: SignedNonce) => prove(signed, chain),
  } as unknown as Client;
  const actions = [{ kind: 'transfer', to: devAccount(1).publicKey, tokens }] as const;
  const outcome = await transact({ node, actions });
  expect([outcome.state, nonces.size]).toEqual([state, signatures]);
  expect(outcome.unproved?.reason).toBe(state === 'unknown' ? late.code : undefined);
});

const dayBehind = { behindMs: 86_400_000, remainingMs: null };

test.each([
  ['catches up', dayBehind, true, 1, 'ordered', 2],
  ['catches up, and so do 19 further ones', dayBehind, true, 20, 'ordered', 21],
  ['catches up, and so do all further ones', dayBehind, true, Infinity, 'gone', 101],
  ['catches up, and the node has no proof', dayBehind, false, 1, 'unknown', 1],
  ['is current', undefined, true, 1, 'gone', 1],
])(
  'an accepted transfer expires while chain time %s',
  async (_, catchUp, proves, expiries, state, signatures) => {
    const chain = expiryChain(defaultRules);
    chain.grow(1_000);
    const nonces = new Set<bigint>();
    const node = {
      genesis: async () => chain.genesis,
      status: async () => ({
        final: chain.chains.at(-1)!.header,
        rules: chain.genesis.version,
        transactionPrice: '1',
        catchUp,
      }),
      account: async () => ({ tokens: '1', seats: [] }),
      submitTransaction: async ({ transaction }: SignedTransaction) => ({
        state: nonces.add(transaction.nonce).size > expiries ? 'ordered' : 'pending',
      }),
      transaction: async () => ({ state: 'gone', height: null, reason: { code: late.code } }),
      stateProof: async (key: Uint8Array) => chain.stateProof(key),
      expiryProof: async (signed: SignedNonce) =>
        proves ? atDeadline(signed, chain) : noProofs.expiryProof(),
    } as unknown as Client;
    const actions = [{ kind: 'transfer', to: devAccount(1).publicKey, tokens: 1n }] as const;
    const options = { genesis: chain.genesis, status: await node.status(), firstPauseMs: 0 };
    expect([(await transactOn({ node, actions }, options)).state, nonces.size]).toEqual([
      state,
      signatures,
    ]);
  },
);

test.each([
  ['the chain has passed its deadline', {}, null],
  ['only blocks past the end of an epoch have', { epochMs: 3_000 }, 'still waiting'],
  ['the proofs are from another network', { network: otherNetwork.nonce }, 'TABLE_ANSWER_WRONG'],
  ['the node now has another genesis', { signedFor: digest }, 'TABLE_FATE_UNKNOWN'],
])(
  'the fate of an absent batch if %s',
  async (_, script: { epochMs?: number; network?: Uint8Array; signedFor?: string }, end) => {
    const chain = expiryChain(defaultRules, { epochMs: script.epochMs ?? 0 });
    chain.growPast(9_000);
    let polls = 0;
    const view = { queue: [], run: null, timeMs: 12_000 };
    const session = {
      node: { stateProof: async (key: Uint8Array) => chain.stateProof(key) },
      ask: {
        table: async () => (polls++ === 0 ? view : Promise.reject({ code: 'still waiting' })),
        transitions: async () => ({ data: [] }),
      },
      network: script.network ?? networkId(chain.genesis),
      account: devAccount(0).publicKey,
      trust: devTrust,
      signal: new AbortController().signal,
    } as unknown as TableSession;
    const ticket = {
      network: script.signedFor,
      table: digest,
      tag: '1',
      since: 0,
      latestMs: 9_000,
    };
    expect(await followBatch(session, ticket).catch(({ code }) => code)).toBe(end);
  },
);
