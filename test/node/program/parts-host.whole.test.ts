// Goal: a mirror or an audit runs an expensive group in parts on its own sandboxes, with the result of the serial run.
// Method: a real program in two sandbox processes, on a host that has to fetch its rows.
import { beforeAll, expect, test } from 'vitest';
import type { Executor } from '../../../node/base/interfaces.ts';
import { driveTable, TableBlobs } from '../../../node/program/local-table.ts';
import { LocalTries } from '../../../node/program/local-tries.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import { TrieNode } from '../../../protocol/table/trie/node.ts';
import { TrieView } from '../../../protocol/table/trie/view.ts';
import { witnessOf } from '../../../protocol/table/trie/witness.ts';
import { never, openSandbox } from '../../support/execution/sandbox.ts';
import { groupOf } from '../../support/spec/group-vectors.ts';
import { linesOf } from '../../support/tables/model.ts';
import { orderOfSteps } from '../../support/tables/parts.ts';
import { buildTableProgram, slowCounterSource } from '../../support/tables/transactions.ts';
import { numberedRows, viewOf } from '../../support/tables/trie-model.ts';

const { pool, file } = openSandbox();
let programPath: string;
beforeAll(async () => {
  programPath = file(await buildTableProgram(slowCounterSource));
}, 120_000);

const rows = numberedRows(32, 1, 'k/');
const whole = viewOf(rows, '/');
const lines = linesOf([...rows.keys()].map((key) => [key, 20_000]));
const orders = [orderOfSteps([], { lines, fuel: 2n ** 26n })];

/** @param failsParts - Whether the node fails to provide rows until the serial run has begun. */
async function run(table: number, width: number, failsParts = false) {
  const tries = new LocalTries();
  tries.add(new TrieView('/', TrieNode.stub(whole.top!)));
  let phase = 'opening';
  let reused = 0;
  const executor: Executor = {
    ...pool(),
    width: () => width,
    recordPart: (part, signal) => {
      phase = 'parts';
      return pool().recordPart!(part, signal);
    },
    transact: (order, signal) => {
      phase = 'merge';
      reused += (order.task.records ?? []).filter((line) => line !== '').length;
      return pool().transact!(order, signal);
    },
  };
  const terms = {
    ...groupOf('', utf8('')).terms,
    table: new Uint8Array(32).fill(table),
    root: whole.root,
  };
  const result = await driveTable(runGroup({ terms, orders }), {
    blobs: new TableBlobs(),
    tries,
    sandbox: { executor, programPath, signal: never },
    witness: async (queries) => {
      if (failsParts && phase === 'parts') throw new Error('the node is down');
      return witnessOf(whole, queries);
    },
  });
  return { result, reused };
}

test('splits from the second group of a table on, and only with several sandboxes', async () => {
  const first = await run(1, 2);
  expect([first.reused, first.result.results[0]!.failure]).toEqual([0, null]);
  expect(await run(1, 2)).toEqual({ result: first.result, reused: rows.size });
  expect(await run(1, 1)).toEqual(first);
});

test('runs the group serially if its parts cannot get their rows', async () => {
  const first = await run(2, 2);
  expect(await run(2, 2, true)).toEqual(first);
});
