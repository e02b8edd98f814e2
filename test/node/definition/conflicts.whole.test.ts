// Goal: the removal of expired ids and markers makes under 1% of calls depend on another call of their group.
// Method: record the reads and writes of calls that share no row of their own. A call conflicts if an earlier
// one of its group has written a key that it read, or a key in a range that it read. Runtime 2 is the twin.

import { expect, test } from 'vitest';
import {
  builtProgram,
  emptyState,
  memoryAccess,
} from '../../../node/authoring/memory-table/memory-access.ts';
import { testSigner } from '../../../node/authoring/test-signers.ts';
import { signRequest } from '../../../node/client/requests/request.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';

const groupSize = 500;
const input = { reply: 1, times: 0 };
const signer = testSigner('ama');

/** The rows of each group expire two groups later. */
async function conflictShare(runtime: 2 | 3, kind: string, groupCount: number): Promise<number> {
  const { sandbox } = await builtProgram(
    await buildDefinition('costs.ts', runtime === 2 ? { build: withOldRuntime(2) } : {}),
  );
  const written = new Set<string>();
  let conflictCount = 0;
  const transact: typeof sandbox.executor.transact = async ({ rows, ...call }, signal) => {
    let hasConflict = false;
    const own: string[] = [];
    const readKeys: typeof rows.rows = (keys) => {
      hasConflict ||= keys.some((key) => written.has(key));
      return rows.rows(keys);
    };
    const range: typeof rows.range = (query, changes) => {
      own.push(...changes.map(([key]) => key));
      hasConflict ||= [...written].some((key) => key.startsWith(query.prefix));
      return rows.range(query, changes);
    };
    const rangeInSlices: typeof rows.rangeInSlices = async (...asked) => range(...asked);
    const write: typeof rows.write = (changes) => {
      own.push(...changes.map(([key]) => key));
      rows.write(changes);
    };
    const watched = { ...rows, write, rows: readKeys, range, rangeInSlices };
    const outcome = await sandbox.executor.transact!({ ...call, rows: watched }, signal);
    if (outcome.kind !== 'transacted' || outcome.result.end !== 'done') throw new Error('not run');
    for (const key of [...own, ...outcome.result.changes.map(([key]) => key)]) written.add(key);
    conflictCount += Number(hasConflict);
    return outcome;
  };
  const program = { runtime, sandbox: { ...sandbox, executor: { ...sandbox.executor, transact } } };
  const state = emptyState(new Uint8Array(32), program, 1_800_000_000_000);
  const access = memoryAccess(state, state.owners[0]!);
  const { scope } = await access.latest({});
  for (let at = 0; at < groupCount * groupSize; at++) {
    if (at % groupSize === 0) {
      written.clear();
      state.clock.timeMs += 13 * 3_600_000;
    }
    const { timeMs } = state.clock;
    const request = { key: 'signedNote', body: input, deadlineMs: timeMs, nonce: `${at}` };
    const line =
      kind === 'ids'
        ? { key: 'note', message: { input, id: `call-${at}`, createdMs: timeMs } }
        : await signRequest(signer, scope, request);
    expect(await access.send(line, {})).toMatchObject({ reply: { reply: 1 } });
  }
  const removedCount = groupCount * groupSize - state.view.top!.rows;
  if (groupCount > 1) expect(removedCount).toBeGreaterThan(2 * groupSize);
  return conflictCount / (groupCount * groupSize);
}

test.each(['ids', 'markers'])('calls that leave %s rarely conflict', async (kind) => {
  expect(await conflictShare(3, kind, 8)).toBeLessThan(0.01);
  expect(await conflictShare(2, kind, 1)).toBeGreaterThan(0.03);
});
