// Goal: a driver whose store fails, at the start or later, accepts no more input. State that is read for
// peers is already on disk.
// Method: a real replica, and a store that becomes full or slow at a given write.

import { expect, test } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import type { StoreChange } from '../../../../node/base/interfaces.ts';
import { drive } from '../../../../node/validator/runtime/driver.ts';
import { suite } from '../../../../node/validator/runtime/resources.ts';
import { StorageError } from '../../../../node/validator/storage/error.ts';
import { ledgerRules } from '../../../../protocol/ledger/chain.ts';
import { contractsOf } from '../../../../protocol/ledger/contract-calls.ts';
import { devGenesis, devSeatSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { boot, nothingKept } from '../../../../protocol/replica/boot.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

const change: StoreChange = { bucket: 'meta', key: Uint8Array.of(1), value: Uint8Array.of(1) };

const paces = { repeatMs: 1_000, retryMs: 200, standstillMs: 3_000 };

function seatOne() {
  const genesis = devGenesis({
    seats: 4,
    nonce: new Uint8Array(32),
    timeMs: 1_000_000,
    version: defaultRules,
  });
  const ledger = ledgerRules(genesis, suite, contractsOf(genesis));
  return { ledger, keys: nativeKeys(devSeatSeed(0)) };
}

async function driven(failingFrom: number) {
  const { ledger, keys } = seatOne();
  const booted = boot({ ledger, seat: 0, keys, ...paces }, nothingKept, 1_000_000);
  let writes = 0;
  let performed = 0;
  const store = openMemoryStore();
  const driver = drive(booted, {
    store: {
      ...store,
      batch: (changes, options) =>
        ++writes > failingFrom
          ? Promise.reject(new StorageError({ code: 'STORE_NO_SPACE', directory: 'full' }))
          : store.batch(changes, options),
    },
    keeper: { changes: () => [change] },
    clock: { now: () => 1_000_000, wake: () => undefined, stop: () => undefined },
    perform: () => {
      performed += 1;
    },
  });
  driver.take({ kind: 'tick' });
  const reason = await Promise.race([
    driver.failed.catch((error: unknown) => error),
    new Promise((resolve) => setTimeout(resolve, 200, 'it goes on')),
  ]);
  const before = performed;
  const isTaken = driver.take({ kind: 'tick' });
  await driver.stop();
  return { reason, isTaken, more: performed - before, writes };
}

test.each([0, 1])('a store that fails after %i writes stops the driver', async (failingFrom) => {
  const { reason, isTaken, more, writes } = await driven(failingFrom);
  expect(reason).toBeInstanceOf(StorageError);
  expect([isTaken, more, writes]).toEqual([false, 0, failingFrom + 1]);
});

test('the driver keeps running with a working store', async () => {
  const { reason, isTaken } = await driven(100);
  expect([reason, isTaken]).toEqual(['it goes on', true]);
});

test('a read for peers waits for the disk, and never sees a later step', async () => {
  const { ledger, keys } = seatOne();
  const booted = boot({ ledger, seat: 0, keys, ...paces }, nothingKept, 1_000_000);
  const store = openMemoryStore();
  const gates: (() => void)[] = [];
  let written = 0;
  let now = 1_000_000;
  const driver = drive(booted, {
    store: {
      ...store,
      batch: async (changes, options) => {
        await new Promise<void>((resolve) => gates.push(resolve));
        await store.batch(changes, options);
        written += 1;
      },
    },
    keeper: { changes: () => [change] },
    clock: { now: () => now, wake: () => undefined, stop: () => undefined },
    perform: () => undefined,
  });
  // Each input has its own time, so the replica's clock shows which step a state belongs to.
  const tick = (): void => {
    now += 1;
    driver.take({ kind: 'tick' });
  };
  const seen: [written: number, steps: number][] = [];
  const look = (): Promise<unknown> =>
    driver.whenWritten((state) => void seen.push([written, state.now - 1_000_000]));
  // The boot's batch is still being written, so the read sees nothing yet.
  const first = look();
  await immediate();
  expect([seen, driver.state().now]).toEqual([[], 1_000_000]);
  for (let step = 1; step <= 6; step++) {
    // Queued inputs share one batch.
    for (let count = 0; step < 6 && count < 3; count++) driver.take({ kind: 'tick' });
    const waiting = look();
    const gate = gates.shift()!;
    now = 1_000_000 + step;
    gate();
    await waiting;
    await immediate();
    // The next step has already run, but is not on disk yet.
    if (step < 6) expect(driver.state().now).toBe(1_000_000 + step);
  }
  await first;
  // The boot state and each step were read when exactly their batches had been written.
  expect(seen.length).toBe(7);
  for (const [batches, steps] of seen) expect(steps).toBe(batches - 1);
  tick();
  gates.shift()?.();
  await driver.stop();
});

test('a read for peers fails once the store has failed', async () => {
  const { ledger, keys } = seatOne();
  const booted = boot({ ledger, seat: 0, keys, ...paces }, nothingKept, 1_000_000);
  const full = new StorageError({ code: 'STORE_NO_SPACE', directory: 'full' });
  const driver = drive(booted, {
    store: { ...openMemoryStore(), batch: () => Promise.reject(full) },
    keeper: { changes: () => [change] },
    clock: { now: () => 1_000_000, wake: () => undefined, stop: () => undefined },
    perform: () => undefined,
  });
  for (let time = 0; time < 2; time++)
    await expect(driver.whenWritten(() => 'told')).rejects.toBe(full);
  await driver.stop();
});

test('long messages fill the queue of gossip sooner than short ones', async () => {
  const { ledger, keys } = seatOne();
  const booted = boot({ ledger, seat: 0, keys, ...paces }, nothingKept, 1_000_000);
  const driver = drive(booted, {
    store: openMemoryStore(),
    keeper: { changes: () => [] },
    clock: { now: () => 1_000_000, wake: () => undefined, stop: () => undefined },
    perform: () => undefined,
  });
  const takenOf = (from: string, bytes: Uint8Array): number =>
    Array.from({ length: 9_000 }).filter(() =>
      driver.take({ kind: 'heard', topic: 'jobs', bytes, from }),
    ).length;
  expect(takenOf('a', new Uint8Array(4_096)), 'the twin').toBe(8_192);
  expect(takenOf('b', new Uint8Array(65_536))).toBe(512);
  await driver.stop();
});
