// Goal: a sandbox process reports the changes of each call of the largest orders that the rules allow.
// Method: calls that overwrite the same rows, as many as fit into an order's limit on the bytes of rows.
import { beforeAll, expect, test } from 'vitest';
import { runGroupWithChanges } from '../../../../node/client/feed/group-changes.ts';
import { driveTable, TableBlobs } from '../../../../node/program/local-table.ts';
import { LocalTries } from '../../../../node/program/local-tries.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { largeOrderLimits } from '../../../../protocol/table/limits.ts';
import { keyBytes } from '../../../../protocol/table/transact/message.ts';
import { never, openSandbox } from '../../../support/execution/sandbox.ts';
import { groupOf } from '../../../support/spec/group-vectors.ts';
import { linesOf } from '../../../support/tables/model.ts';
import { orderOfSteps } from '../../../support/tables/parts.ts';
import { buildTableProgram } from '../../../support/tables/transactions.ts';
import { viewOf } from '../../../support/tables/trie-model.ts';

const source = `export function transact([count, length, call], db) {
  const value = 'x'.repeat(length) + (call % 10);
  for (let at = 0; at < count; at++) db.set('' + (1000 + at), value);
}`;

const { pool, file } = openSandbox();
let programPath: string;
beforeAll(async () => {
  programPath = file(await buildTableProgram(source));
}, 120_000);

test.each([
  ['the longest rows', 8, 16_381],
  ['the most rows', 1_024, 0],
])('an order that writes %s has all of its changes', async (_, count, length) => {
  const written = (call: number): string => `"${'x'.repeat(length)}${call % 10}"`;
  const callBytes = count * (keyBytes + '"1000"'.length + 2 * written(0).length);
  const callCount = Math.floor(largeOrderLimits.rowBytes / callBytes);
  const lines = linesOf(Array.from({ length: callCount }, (_, at) => ['k', [count, length, at]]));
  const empty = viewOf(new Map(), '/');
  const tries = new LocalTries();
  tries.add(empty);
  const terms = { ...groupOf('', utf8('')).terms, root: empty.root };
  const orders = [orderOfSteps([], { lines, fuel: 2n ** 28n })];
  const sandbox = { executor: pool(), programPath, signal: never };
  const { results, changes, callChanges } = await driveTable(
    runGroupWithChanges({ terms, orders }),
    { blobs: new TableBlobs(), tries, sandbox },
  );
  expect(results).toMatchObject([{ failure: null, refused: 0 }]);
  expect(changes).toHaveLength(count);
  const rightCounts = callChanges[0]!.map((some, call) => {
    const old = call === 0 ? null : written(call - 1);
    const next = written(call);
    return some.filter(({ before, after }) => before === old && after === next).length;
  });
  expect(rightCounts).toEqual(new Array(callCount).fill(count));
});
