// Goal: a jump of chain time postpones the expiry of earlier data by its length, and of later data not at all.
// Method: seeded histories of steps, jumps and restarts, against the running time of every block.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { JumpLog } from '../../../../node/validator/storage/chain/jump-log.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { emptyMap } from '../../../../protocol/merkle/map.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

function chainAt(runningMs: number, skippedMs: number): ChainState {
  const cursor = new StateCursor(emptyMap);
  if (skippedMs > 0) cursor.setSkippedMs(skippedMs);
  return { header: { timeMs: runningMs + skippedMs }, map: cursor.finish() } as ChainState;
}

const block = fc.record({
  stepMs: fc.integer({ min: 1, max: 20 }),
  jumpMs: fc.constantFrom(0, 0, 30, 10_000),
  restarts: fc.boolean(),
});

test('data expires after its period of running time, and no sooner', () =>
  fc.assert(
    fc.asyncProperty(fc.array(block, { maxLength: 40 }), fc.nat(100), async (blocks, periodMs) => {
      const store = openMemoryStore();
      let log = new JumpLog(store);
      const history = [{ runningMs: 0, skippedMs: 0 }];
      for (const { stepMs, jumpMs, restarts } of blocks) {
        const runningMs = history.at(-1)!.runningMs + stepMs;
        const skippedMs = history.at(-1)!.skippedMs + jumpMs;
        history.push({ runningMs, skippedMs });
        if (restarts) log = new JumpLog(store);
        await log[restarts ? 'restore' : 'follow'](chainAt(runningMs, skippedMs));
        const limitMs = runningMs + skippedMs - periodMs - log.skippedWithin(periodMs);
        expect(history.map((one) => one.runningMs + one.skippedMs <= limitMs)).toEqual(
          history.map((one) => one.runningMs + periodMs <= runningMs),
        );
      }
    }),
  ));

test('jumps that the log has forgotten count as later ones, which keeps data longer', async () => {
  const log = new JumpLog(openMemoryStore());
  for (let count = 1; count <= 300; count++) await log.follow(chainAt(count, 1_000 * count));
  expect([10, 255, 256].map(log.skippedWithin)).toEqual([10_000, 255_000, 300_000]);
});
