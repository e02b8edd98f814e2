// Goal: a quiet network spends no block, message or wait on a write that the rules do not need, also
// with a validator down.
// Method: real replicas in virtual time, with fixed delays. Their blocks and messages are counted.
import { describe, expect, test } from 'vitest';
import { readGossip } from '../../protocol/replica/validate-gossip.ts';
import { someOf } from '../support/effort.ts';
import { reachEveryLine } from '../support/spec/lines.ts';
import { linesBut } from './lone.ts';
import { quietParameters, quietWorld } from './quiet.ts';
import type { World } from './world.ts';

reachEveryLine('replica', linesBut(96, 97));

const hopMs = 5;

function publishedCertificates(world: World): string[] {
  const kinds: string[] = [];
  world.watchers.push((_, effect) => {
    const message = effect.kind === 'publish' ? readGossip(effect.topic, effect.bytes) : null;
    if (message?.topic === 'votes' && message.ballot.kind === 'certificate')
      kinds.push(message.ballot.certificate.kind);
  });
  return kinds;
}

describe.each(someOf([1, 2]))('seed %i', (seed) => {
  const start = (workMs = 5) => quietWorld({ seed, hopMs, workMs });

  test('a lone write takes two blocks, no timer and no certificate', () => {
    const { world, height, writeEvery, pass } = start();
    for (const { state } of world.nodes) state!.paceMs = 100;
    const certificates = publishedCertificates(world);
    const before = height();
    expect(writeEvery(0, 1)[0]!.endedMs).toBeLessThanOrEqual(12 * hopMs);
    pass(1_000);
    expect([height() - before, certificates]).toEqual([2, []]);
  });

  test('under steady writes, chain time keeps up, and observers still get some certificates', () => {
    const { world, writeEvery } = quietWorld({ seed, hopMs: 10, workMs: 5 });
    const certificates = publishedCertificates(world);
    writeEvery(40, 30);
    expect(world.now - world.nodes[0]!.state!.final.header.timeMs).toBeLessThanOrEqual(50);
    expect(certificates).toContain('final');
  });

  test.each([60, 200])(
    'chain time keeps up with hops of %i ms, and catches up after an outage',
    (hopMs) => {
      const { world, write, pass } = quietWorld({ seed, hopMs, workMs: 5 });
      const lagMs = (): number => world.now - world.nodes[0]!.state!.final.header.timeMs;
      const lagsOver = (count: number): number[] =>
        Array.from({ length: count }, () => {
          write();
          pass(200);
          return lagMs();
        });
      // A block is final after three hops, and the next one takes two more and a leader's wait.
      const steadyMs = 5 * hopMs + quietParameters.commitWindowMs / 5;
      expect(Math.max(...lagsOver(40).slice(10))).toBeLessThanOrEqual(steadyMs);
      for (const node of world.nodes) node.isolatedUntil = world.elapsedMs + 6_000;
      pass(6_000);
      expect(lagsOver(120).at(-1)).toBeLessThanOrEqual(steadyMs);
    },
  );

  test('certificates are relayed if a vote is missing', () => {
    const { world, create, pass, stopOne } = start();
    stopOne();
    const certificates = publishedCertificates(world);
    create('other');
    pass(200);
    expect(certificates).toEqual(expect.arrayContaining(['notar', 'final']));
  });

  test.each([false, true])('an idle network makes only heartbeats (one down: %s)', (isDown) => {
    const { height, pass, stopOne } = start();
    if (isDown) stopOne();
    const before = height();
    pass(10 * quietParameters.heartbeatMs);
    expect(height() - before).toBe(10);
  });

  test('orders for a busy table share the block that frees it', () => {
    const { height, write, writeEvery, pass } = start(100);
    const before = height();
    write();
    pass(30);
    writeEvery(20, 4);
    expect(height() - before).toBe(3);
  });

  test('a slow group delays an order only briefly, and other transactions not at all', () => {
    const { create, write, pass } = start(1_000);
    write();
    pass(40);
    const order = write();
    pass(220);
    const other = create('other');
    pass(100);
    expect(order.orderedMs).toBeGreaterThan(100);
    expect(order.orderedMs).toBeLessThan(220);
    expect(other.orderedMs).toBeLessThanOrEqual(4 * hopMs);
  });

  test('a dead validator costs neither a commit window nor a view timeout', () => {
    const { world, writeEvery, stopOne } = start();
    stopOne();
    const times = writeEvery(1_900, 10).map(({ endedMs }) => endedMs);
    expect(Math.max(...times)).toBeLessThanOrEqual(17 * hopMs);
    expect(world.checker.violations).toEqual([]);
  });

  test('a validator that returns leads again', () => {
    const { world, pass, writeEvery, stopOne } = start();
    stopOne();
    world.raise(world.nodes[3]!);
    pass(5_000);
    const skipped = () =>
      world.nodes[0]!.state!.finalRef.view - world.nodes[0]!.state!.finalRef.height;
    writeEvery(200, 1);
    const before = skipped();
    writeEvery(200, 4);
    expect(skipped()).toBe(before);
  });
});
