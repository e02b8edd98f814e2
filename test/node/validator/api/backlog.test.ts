// Goal: new work is held back when the backlog takes more than two seconds to drain, but never because
// of long-running jobs.
// Method: synthetic replica states, one block after another.
import { expect, test } from 'vitest';
import { createBacklog } from '../../../../node/validator/api/back-pressure.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import type { JobRecord } from '../../../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { emptyMap } from '../../../../protocol/merkle/map.ts';
import { emptyPool } from '../../../../protocol/replica/mempool.ts';
import type { ReplicaState } from '../../../../protocol/replica/state.ts';

const key = new Uint8Array(32);
const eager = new Request('http://localhost', { headers: { prefer: 'wait=0' } });
const idsFrom = (first: number, count: number) =>
  Array.from({ length: count }, (_, at) => hash('link', first + at));

const recordOf = (slowItemMs: number): JobRecord => ({
  ...{ state: 'running', reason: '', submitter: key, items: 4, subtasks: 1, slowItemMs },
  ...{ lossExponent: 9, adversary: 'max', waves: 12, fuelItem: 1n, fee: 1n, escrow: 1n },
  ...{ includedHeight: 1, parentView: 0, anchorView: 0, anchorHeight: 0, lanes: [], ended: null },
  plan: {
    ...{ seats: 4, seatSetHash: key, adversarial: 1, perLane: 2, lanesMax: 2, lanes: 1 },
    ...{ offset: 0, skippedViews: 0, drawnMs: 0 },
  },
});

function scene() {
  const pool = emptyPool();
  const state = { pool, rules: { ledger: { seats: [0, 1, 2, 3] } } } as unknown as ReplicaState;
  const backlog = createBacklog(() => state);
  const block = (timeMs: number, open: readonly Uint8Array[] = [], slowItemMs = 1): void => {
    const cursor = new StateCursor(emptyMap);
    for (const id of open) cursor.setJob(id, recordOf(slowItemMs));
    cursor.setOpen(open);
    state.final = { header: { timeMs }, map: cursor.finish() } as ReplicaState['final'];
    backlog.ms();
  };
  /** Returns how many of 120 concurrent submissions are admitted to the pool. */
  const room = async (): Promise<number> => {
    const tries = idsFrom(1_000, 120).map((id) =>
      backlog.admit(eager, async () => {
        await null;
        pool.transactions.own.add(hex(id));
      }),
    );
    await Promise.allSettled(tries);
    const { size } = pool.transactions.own;
    pool.transactions.own.clear();
    return size;
  };
  return { backlog, block, room };
}

test('limits the backlog to what drained in two seconds, but always allows a full block', async () => {
  const { backlog, block, room } = scene();
  block(0, idsFrom(0, 1));
  expect([backlog.ms(), await room()]).toEqual([0, 63]);
  block(100, idsFrom(0, 100));
  expect(await room()).toBe(0);
  block(1_000, idsFrom(100, 50));
  expect([backlog.ms(), await room()]).toEqual([1_000, 50]);
  block(3_000, idsFrom(100, 50));
  expect(await room()).toBe(14);
});

test('jobs that are declared slow or have run for long do not block new submissions', async () => {
  const [declared, aged, unseen] = [scene(), scene(), scene()];
  declared.block(0, idsFrom(0, 64), 10_000);
  aged.block(9_999, idsFrom(0, 64));
  expect(await aged.room()).toBe(0);
  for (const { block } of [aged, unseen]) block(10_000, idsFrom(0, 64));
  for (const { backlog, room } of [declared, aged, unseen])
    expect([backlog.ms(), await room()]).toEqual([0, 64]);
});

test('a submission that outbids the waiting work is admitted despite a full backlog', async () => {
  const { backlog, block } = scene();
  block(0, idsFrom(0, 100));
  const admit = (isAhead: boolean) =>
    backlog.admit(
      eager,
      () => 'taken',
      () => isAhead,
    );
  await expect(admit(false)).rejects.toMatchObject({ code: 'API_OVERLOADED' });
  expect(await admit(true)).toBe('taken');
});
