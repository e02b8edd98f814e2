// Goal: no write waits for other writes, unless that makes it faster.
// Method: real replicas of rules 7 in virtual time, with orders of transactions, as the typed client sends them.
import { expect, test } from 'vitest';
import { separateLines } from '../support/tables/parts.ts';
import { weathers } from './weather.ts';
import { Writes, workMs } from './writes.ts';

const hopMs = 5;
/** An order travels to the leader, and its block and its votes take a hop each. Its result needs the same, and a last vote. */
const promptMs = workMs + 8 * hopMs;

function start(...names: string[]) {
  const writes = new Writes({ weather: { ...weathers.calm, delayMinMs: hopMs, delaySpreadMs: 0 } });
  const senders = names.map((name) => writes.transactionSender(name));
  // The least wait that a real node's load gives (R81).
  for (const { state } of writes.world.nodes) state!.paceMs = 40;
  const send = (table = 0): bigint => senders[table]!(separateLines(1));
  const slowestOf = (...tags: bigint[]): number => {
    writes.until(() => tags.every((tag) => writes.tookMs.has(tag)));
    expect(writes.world.checker.violations).toEqual([]);
    return Math.max(...tags.map((tag) => writes.tookMs.get(tag)!));
  };
  return { writes, send, slowestOf };
}

test('a writer that awaits each outcome never waits, even after a burst', () => {
  const { send, slowestOf } = start('shop');
  slowestOf(send(), send(), send(), send());
  const times = Array.from({ length: 8 }, () => slowestOf(send()));
  expect(Math.max(...times)).toBeLessThanOrEqual(promptMs);
});

test('ten writes a second never wait', () => {
  const { writes, send, slowestOf } = start('shop');
  const tags = Array.from({ length: 12 }, () => {
    const tag = send();
    writes.pass(100);
    return tag;
  });
  expect(slowestOf(...tags)).toBeLessThanOrEqual(promptMs);
});

test('a write does not wait for the transition of another table', () => {
  const { writes, send, slowestOf } = start('slow', 'shop');
  writes.workMs = () => 1_000;
  send(0);
  writes.until(() => writes.effects('execute').length >= 2);
  writes.workMs = () => workMs;
  expect(slowestOf(send(1))).toBeLessThanOrEqual(promptMs + hopMs);
});

test('writes that arrive during a transition share the next group, and the block that begins it', () => {
  const { writes, send, slowestOf } = start('shop');
  writes.workMs = () => 100;
  const startMs = writes.world.now;
  const tags = Array.from({ length: 4 }, () => {
    const tag = send();
    writes.pass(20);
    return tag;
  });
  slowestOf(...tags);
  const blocks = writes.effects('log-proposal').filter(({ ms }) => ms > startMs);
  // The first order; its certificate and the other orders; their certificate.
  expect(blocks.map(({ block }) => block.items.length).filter(Boolean)).toEqual([1, 4, 1]);
});
