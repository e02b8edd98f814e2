// Goal: a node reports chain time that catches up, and clients wait for it without ever hanging.
// Method: feed the meter with blocks on a virtual clock, and give the client scripted statuses.

import { afterEach, describe, expect, test, vi } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { transact } from '../../../../node/client/accounts/transaction.ts';
import { awaitChainTime } from '../../../../node/client/http/catch-up.ts';
import type { Client, Status } from '../../../../node/client/http/http.ts';
import { remoteGateway } from '../../../../node/client/jobs/gateway.ts';
import { statusOf } from '../../../../node/validator/api/status-view.ts';
import {
  type ChainLag,
  createLagMeter,
} from '../../../../node/validator/runtime/stats/chain-lag.ts';
import type { SignedTransaction } from '../../../../protocol/account/transaction.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { networkId } from '../../../../protocol/ledger/genesis.ts';
import { devGenesis, devSeatSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { busy } from '../../../support/ledger/steps.ts';
import { devWorld } from '../../../support/ledger/world.ts';
import { type NodeSetup, viewNode } from '../../../support/nodes/view-node.ts';

const hourMs = 3_600_000;
const idle = devWorld(4);

function statusWith(lag: ChainLag | null, setup: Partial<NodeSetup> = {}): Status {
  const node = viewNode({ rules: idle.rules, chain: idle.tip, lag, ...setup });
  const nowMs = node.state().final.header.timeMs + (lag?.behindMs ?? 0);
  return statusOf(node, { software: 'test', peers: 3, addresses: [] }, nowMs);
}

/** The lag after some blocks, which each take `eachMs` and advance chain time by `stepMs`. */
function lagAfter(
  behindMs: number,
  blocks: number,
  eachMs: number,
  stepMs = 4_000,
  busyBlocks = 0,
) {
  let nowMs = behindMs;
  const meter = createLagMeter(0, 2_000, () => nowMs);
  for (let block = 1; block <= blocks; block++) {
    nowMs += eachMs;
    meter.note(Math.min(block * stepMs, nowMs), () => block <= busyBlocks);
  }
  return meter.lag();
}

describe('a node', () => {
  test.each([20, 250, 1_000])('predicts the time left with a block every %i ms', (eachMs) => {
    const blocksLeft = Math.ceil(lagAfter(hourMs, 100, eachMs)!.remainingMs! / eachMs);
    expect(lagAfter(hourMs, 100 + blocksLeft, eachMs)).toBeNull();
    expect(lagAfter(hourMs, 95 + blocksLeft, eachMs)).not.toBeNull();
  });

  test('reports a late start before the first block, but not a short outage', () => {
    expect(statusWith(lagAfter(hourMs, 0, 0)).catchUp).toEqual({
      behindMs: hourMs,
      remainingMs: null,
    });
    expect(statusWith(lagAfter(50_000, 2, 100))).not.toHaveProperty('catchUp');
  });

  test('keeps reporting a lag that was constant only because jobs were open', () => {
    expect(statusWith(lagAfter(hourMs, 10, 2_000, 2_000, 9)).catchUp).toBeDefined();
    expect(statusWith(lagAfter(hourMs, 20, 2_000, 2_000, 9)).catchUp).toBeUndefined();
  });

  test('does not mistake its own fast clock or a stalled network for catching up', () => {
    const constant = lagAfter(hourMs, 10, 2_000, 2_000);
    expect(statusWith(constant).catchUp).toBeUndefined();
    const { rules, tip: chain } = busy(1).world;
    expect(statusWith(constant, { rules, chain }).catchUp).toBeDefined();
    const clocks = [1, 2, 3].map((seat) => [seat, -hourMs] as const);
    expect(statusWith(constant, { rules, chain, clocks }).catchUp).toBeUndefined();
    expect(statusWith(lagAfter(hourMs, 0, 0), { heard: [0] }).catchUp).toBeUndefined();
  });
});

describe('a client', () => {
  afterEach(() => void vi.useRealTimers());
  const real: typeof idle.genesis = { ...idle.genesis, seats: idle.genesis.seats.toReversed() };
  const current = statusWith(null);
  const stalled = statusWith(lagAfter(hourMs, 0, 0), { heard: [0] });
  const behind = (behindMs: number): Status => ({
    ...current,
    catchUp: { behindMs, remainingMs: 5_000 },
  });

  async function submit(statusAt: (poll: number) => Status, genesis = real, isWrite = false) {
    vi.useFakeTimers({ now: new Date('2099-01-01') });
    let polls = 0;
    const notes: string[] = [];
    const waiting = awaitChainTime(
      { status: async () => statusAt(++polls) },
      { genesis, status: statusAt(0), isWrite },
      { signal: new AbortController().signal, catchingUp: (text) => notes.push(text) },
    ).catch(({ code }) => code);
    await vi.runAllTimersAsync();
    return { end: await waiting, polls, notes };
  }

  test('waits as long as the gap closes, and says why', async () => {
    const { end, polls, notes } = await submit((poll) =>
      poll < 90 ? behind(hourMs - poll * 9_000) : current,
    );
    expect([end, polls, notes.length]).toEqual([current, 90, 3]);
    expect(notes[0]).toMatch(/60 min behind .*about 5 s left/);
  });

  test('does not wait for its own wrong clock, a stalled network or a development network', async () => {
    expect(await submit(() => current)).toMatchObject({ polls: 0 });
    expect(await submit(() => stalled)).toMatchObject({ polls: 0, end: stalled });
    expect(await submit(() => behind(hourMs), idle.genesis)).toMatchObject({ polls: 0 });
  });

  test('holds a write back while the last block is old, even without a quorum', async () => {
    const resumed = await submit(
      (poll) => (poll < 50 ? stalled : poll < 150 ? behind(2 * hourMs - poll) : current),
      real,
      true,
    );
    expect([resumed.end, resumed.polls]).toEqual([current, 150]);
    expect(resumed.notes[0]).toMatch(/waiting to submit: .*a quorum/);
    expect(await submit(() => stalled, real, true)).toMatchObject({ end: 'NETWORK_NO_QUORUM' });
    const timeMs = Date.parse('2099-01-01') - 30_000;
    const brief = { ...stalled, final: { ...stalled.final, timeMs } };
    expect(await submit(() => brief, real, true)).toMatchObject({ polls: 0 });
  });

  test('fails if the gap stays, or the network loses its quorum', async () => {
    expect(await submit(() => behind(hourMs))).toMatchObject({ end: 'NETWORK_TIME_BEHIND' });
    const lost = await submit((poll) => (poll < 3 ? behind(hourMs) : stalled));
    expect(lost).toMatchObject({ end: 'NETWORK_NO_QUORUM', polls: 3 });
  });
});

describe.concurrent('while chain time catches up', () => {
  const dev = devGenesis({ seats: 4, nonce: new Uint8Array(32), timeMs: 0, version: defaultRules });
  const genesis = { ...dev, seats: dev.seats.toReversed() };
  const note = expect.stringContaining('waiting to submit: chain time is 60 min behind');

  /** A node whose chain time is behind until the client has said that it waits. */
  function lateNode() {
    const notes: string[] = [];
    const sent: SignedTransaction[] = [];
    const current = { ...statusWith(null), network: hex(networkId(genesis)), rules: defaultRules };
    const at = (timeMs: number): Status => ({ ...current, final: { ...current.final, timeMs } });
    const late = { ...at(hourMs), catchUp: { behindMs: hourMs, remainingMs: 5_000 } };
    const node = {
      genesis: async () => genesis,
      status: async () => (notes.length === 0 ? late : at(2 * hourMs)),
      account: async () => ({ tokens: '1', seats: [] }),
      submitTransaction: async (signed: SignedTransaction) => {
        sent.push(signed);
        return { state: 'ordered' };
      },
    } as unknown as Client;
    return { node, notes, sent, retryPolicy: { catchingUp: (text: string) => notes.push(text) } };
  }

  test('a transaction is signed only when chain time is current', async () => {
    const { node, notes, sent, retryPolicy } = lateNode();
    const to = genesis.seats[0]!.publicKey;
    const actions = [{ kind: 'transfer', to, tokens: 1n }] as const;
    await transact({ node, keys: nativeKeys(devSeatSeed(0)), actions, retryPolicy });
    expect(notes).toEqual([note]);
    expect(sent[0]!.transaction.latestMs).toBeGreaterThan(2 * hourMs);
  });

  test('a job is anchored only when chain time is current', async () => {
    const { node, notes, retryPolicy } = lateNode();
    const { signal } = new AbortController();
    const gateway = await remoteGateway(node, { files: {} as never, signal, retryPolicy });
    expect([(await gateway.anchor(signal)).timeMs, notes]).toEqual([2 * hourMs, [note]]);
  });
});

describe('a resubmission on a development network', () => {
  afterEach(() => void vi.useRealTimers());

  /** Returns the seconds spent waiting for a chain that is `lagMs` behind and advances at `pace`. */
  async function waited({ lagMs = 0, pace = 1, wrongMs = 0 }): Promise<number> {
    vi.useFakeTimers();
    const begun = Date.now();
    const nodeNow = () => Date.now() + wrongMs;
    const meter = createLagMeter(0, 2_000, nodeNow);
    const status = async () => {
      meter.note(wrongMs + Math.min(begun - lagMs + pace * (Date.now() - begun), Date.now()));
      return statusWith(meter.lag());
    };
    const waiting = awaitChainTime(
      { status },
      { genesis: idle.genesis, status: await status(), isResubmission: true },
      { signal: new AbortController().signal },
    );
    await vi.runAllTimersAsync();
    await waiting;
    return (Date.now() - begun) / 1_000;
  }

  test('waits until chain time reaches the clock, even if it is slow', async () => {
    expect(await waited({ lagMs: 600_000, pace: 16 })).toBe(Math.ceil(590 / 15));
    expect(await waited({ lagMs: 600_000, pace: 4 })).toBe(Math.ceil(590 / 3));
    expect(await waited({ lagMs: 5_000 })).toBe(0);
  });

  test('ignores a wrong clock, waits only briefly if the gap stays, and never indefinitely', async () => {
    for (const wrongMs of [-hourMs, hourMs]) expect(await waited({ wrongMs })).toBe(0);
    expect(await waited({ lagMs: hourMs })).toBe(8);
    expect(await waited({ lagMs: 9e8, pace: 4 })).toBe(300);
  });
});
