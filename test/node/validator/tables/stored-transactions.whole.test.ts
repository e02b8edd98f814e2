// Goal: a table's sandbox reads a group's rows from the validator's files, and the validator answers no read.
// The result is the reference's, even if chunks are damaged, moved or deleted meanwhile. Each kind of sandbox
// can read only its own folders.
// Method: real programs in sandbox processes on a real store, against the same group in this thread.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Executor } from '../../../../node/base/interfaces.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { driveTable, TableBlobs } from '../../../../node/program/local-table.ts';
import { LocalTries } from '../../../../node/program/local-tries.ts';
import { assertOrderOutcome, transactInSandbox } from '../../../../node/program/transact-host.ts';
import { createExecutor } from '../../../../node/sandbox/executor/pool.ts';
import { childCommand, probeHardening } from '../../../../node/sandbox/executor/sandbox.ts';
import { threadExecutor } from '../../../../node/sandbox/executor/thread.ts';
import { blobDirectoryOf, tableReadableOf } from '../../../../node/validator/runtime/node.ts';
import { storedTransactions } from '../../../../node/validator/tables/stored-transactions.ts';
import { updateBuckets } from '../../../../node/validator/tables/trie/store/versions.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { stream } from '../../../../protocol/crypto/stream.ts';
import type { GroupLog } from '../../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../../protocol/table/group.ts';
import type { TableReply, TableRequest, TableWork } from '../../../../protocol/table/host.ts';
import { LostSubtree } from '../../../../protocol/table/trie/view.ts';
import { withOldRuntime } from '../../../support/definition/old-runtimes.ts';
import { rounds, seedsUpTo } from '../../../support/effort.ts';
import { never } from '../../../support/execution/sandbox.ts';
import { groupOf } from '../../../support/spec/group-vectors.ts';
import { loneKeeper, TableHistory } from '../../../support/tables/lone-keeper.ts';
import { TableHost } from '../../../support/tables/model.ts';
import {
  buildTableProgram,
  drawScriptedKey,
  drawScriptedLine,
  type ScriptedLine,
  scriptedSource,
} from '../../../support/tables/transactions.ts';
import { numberedRows } from '../../../support/tables/trie-model.ts';

const evaluatingSource = `export const transact = (body, db) => new Function('db', body)(db);`;
const programs = {} as Record<'scripted' | 'evaluating', Uint8Array>;
beforeAll(async () => {
  programs.scripted = await buildTableProgram(scriptedSource);
  programs.evaluating = await buildTableProgram(evaluatingSource, withOldRuntime(1));
}, 120_000);

function* asking(request: TableRequest): TableWork<TableReply> {
  return yield request;
}

type Rows = Iterable<readonly [string, unknown]>;

/** A validator's store with these rows, and its two kinds of sandbox. */
async function openSeat(rows: Rows, program: Uint8Array, recycleTaskCount = 1_000) {
  const directory = temporaryFolder('stored-transactions');
  const tableReadable = await tableReadableOf(directory);
  const readable = [blobDirectoryOf(directory)];
  const programPath = join(readable[0]!, 'program');
  writeFileSync(programPath, program);
  const executor = await createExecutor({ children: 1, readable, tableReadable, recycleTaskCount });
  const history = new TableHistory('/');
  const tries = join(directory, 'tables', 'tries');
  const seat = await loneKeeper(tries, history, {});
  onTestFinished(async () => {
    await Promise.all([executor.close(), seat.close()]);
    await removeTemporaryFolder(directory);
  });
  history.change(rows);
  await seat.hold();

  const groupOfLines = (
    orders: readonly (readonly unknown[])[],
    limitsOf = (_place: number) => ({ fuel: 2n ** 28n, fuelMax: 2n ** 30n }),
  ): GroupLog => {
    const drafts = orders.map((lines) => ({ lines: lines.map((line) => JSON.stringify(line)) }));
    const group = groupOf('', utf8(''), drafts);
    return {
      terms: { ...group.terms, root: history.head.root, rate: 0n, price: 0n, room: 2 ** 40 },
      orders: group.orders.map((order, at) => ({ ...order, ...limitsOf(at) })),
    };
  };
  const reference = async (group: GroupLog) => {
    const thread = threadExecutor();
    const sandbox = {
      executor: thread,
      programPath: await thread.files.write(program),
      signal: never,
    };
    const known = new LocalTries();
    known.add(history.view);
    return driveTable(runGroup(group), { blobs: new TableBlobs(), tries: known, sandbox });
  };
  /** Runs a group as a lane does. Returns its result, and the orders whose reads the validator has answered. */
  const run = async (
    group: GroupLog,
    beforeOrder: (place: number) => unknown = () => {},
    sandboxes: Executor = executor,
  ) => {
    const transactStored = storedTransactions(sandboxes, never).transact;
    const host = new TableHost();
    const answered: number[] = [];
    const read = { ...seat.read(history), isLane: true } as const;
    const answer = async (request: TableRequest): Promise<TableReply> => {
      if (request.kind === 'trie')
        return (await seat.keeper.open(read, request.queries, request.view))!;
      if (request.kind === 'update') return updateBuckets(request, never);
      if (request.kind !== 'transact')
        return request.kind === 'made' ? undefined : host.run(asking(request));
      await beforeOrder(request.place);
      let outcome = await transactStored(request, programPath);
      if (outcome === null) answered.push(request.place);
      outcome ??= await transactInSandbox(
        request,
        { executor, programPath, signal: never },
        answer,
      );
      assertOrderOutcome(outcome);
      if (outcome.kind === 'local') throw new Error(outcome.reason);
      return outcome.result;
    };
    const work = runGroup(group);
    let next = work.next();
    while (!next.done) next = work.next(await answer(next.value));
    return { result: next.value, answered };
  };
  const segmentPaths = (): string[] =>
    readdirSync(tries, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.trie'))
      .map((name) => join(tries, name));
  return { ...seat, directory, executor, history, groupOfLines, reference, run, segmentPaths };
}

test.for(seedsUpTo(rounds(60, 3)))(
  'random orders have the result of the reference, and the validator answers no read (seed %i)',
  async (seed) => {
    const random = stream(hash('machine', 'stored transactions', seed));
    const rows = Array.from({ length: 30 * (seed % 3) }, (_, seen) => {
      return [drawScriptedKey(random), { next: drawScriptedKey(random), seen }] as const;
    });
    // A new sandbox must ask for all earlier changes of the group.
    const seat = await openSeat(rows, programs.scripted, 5);
    const looping: ScriptedLine = ['p/', [['loop', '', 0]]];
    const orders = Array.from({ length: 12 }, (_, at) => [
      ...Array.from({ length: 1 + random.below(8) }, () => drawScriptedLine(random)),
      // This order fails after it has written rows, and must leave no trace.
      ...(at === 3 ? [looping] : []),
    ]);
    const limits = (at: number) => ({ fuel: 2n ** 25n, fuelMax: 2n ** (at === 3 ? 25n : 30n) });
    const group = seat.groupOfLines(orders, limits);
    const result = await seat.reference(group);
    expect(result.results.map(({ failure }) => failure !== null)).toEqual(
      orders.map((_, at) => at === 3),
    );
    expect(await seat.run(group)).toEqual({ result, answered: [] });
  },
);

const manyRows = [...numberedRows(600, 1), ...numberedRows(600, 1, 'p/')];
/** Each order reads rows that no earlier one has read, and also what the one before it has written. */
const summing = [0, 1, 2].map((place) => [
  [
    'k',
    `let sum = db.get('sum') + db.range('p/', { from: 'p/${2 * place + 1}', limit: 100 }).length;
    for (let at = 0; at < 200; at++) sum += db.get('k' + (${200 * place} + at));
    db.set('sum', sum);
    return sum`,
  ],
]);

test('background work has the same result, and only its own sandbox has a lower priority', async () => {
  const seat = await openSeat(manyRows, programs.evaluating);
  const { executor } = seat;
  const group = seat.groupOfLines(summing);
  const yielding = () => executor.pids().filter((pid) => getPriority(pid) > getPriority());
  const usual = await seat.run(group);
  expect(yielding()).toEqual([]);
  const background: Executor = {
    ...executor,
    transact: (run, signal) => executor.transact!({ ...run, isBackground: true }, signal),
  };
  expect(await seat.run(group, undefined, background)).toEqual(usual);
  expect(yielding()).toHaveLength(1);
});

test('an order can write more rows than one result carries, and the next one reads them', async () => {
  const seat = await openSeat(manyRows, programs.evaluating, 1);
  const writing = (from: number) => [
    'k',
    `for (let at = 0; at < 1000; at++) db.set('k' + (${from} + at), at)`,
  ];
  const writes = Array.from({ length: 17 }, (_, at) => writing(1_000 * at));
  const reading = ['k', "return [db.get('k7'), db.get('k16999')]"];
  const group = seat.groupOfLines([writes, [reading]], () => ({
    fuel: 2n ** 30n,
    fuelMax: 2n ** 33n,
  }));
  const result = await seat.reference(group);
  expect(result).toMatchObject({ rows: 17_600, results: [{ refused: 0 }, { refused: 0 }] });
  expect(await seat.run(group)).toEqual({ result, answered: [] });
});

test.each([
  [
    'damaged',
    (path: string) =>
      writeFileSync(
        path,
        readFileSync(path).map((byte, at) => (at % 999 ? byte : ~byte)),
      ),
  ],
  ['cut short', (path: string) => writeFileSync(path, '')],
  ['deleted', (path: string) => rmSync(path)],
])('if the files are %s during a group, the validator fetches the rows', async (_, spoil) => {
  const seat = await openSeat(manyRows, programs.evaluating);
  const group = seat.groupOfLines(summing);
  const { segments } = await seat.versions();
  const spoilAll = (): void => {
    segments.reopen();
    seat.segmentPaths().forEach(spoil);
  };
  const result = await seat.reference(group);
  expect(await seat.run(group, (place) => place === 1 && spoilAll())).toEqual({
    result,
    answered: [1, 2],
  });
  expect(seat.counts.damaged).toBeGreaterThan(0);
  expect(seat.history.witnessBytes).toBeGreaterThan(0);
});

test('the lane ends if a range finds a changed row lost, so that its seat abstains', async () => {
  const seat = await openSeat(manyRows, programs.evaluating);
  const group = seat.groupOfLines([
    [['k', "db.delete('p/3')"]],
    [['k', "db.range('p/', { limit: 1 })"]],
  ]);
  const removeAll = async (): Promise<void> => {
    (await seat.versions()).segments.reopen();
    for (const path of seat.segmentPaths()) rmSync(path);
  };
  await expect(seat.run(group, (place) => place === 1 && removeAll())).rejects.toThrow(LostSubtree);
});

test('a read with an almost full stack has the same result', async () => {
  const seat = await openSeat(manyRows, programs.evaluating);
  const names = Array.from({ length: 400 }, (_, at) => `v${at}`).join();
  const deepReads = `let sum = 0, at = 0;
    const deeper = () => { let ${names}; sum += db.get('k' + (at++ % 600)); deeper(); };
    try { deeper(); } catch {}
    db.set('sum', sum);`;
  const group = seat.groupOfLines([[['k', deepReads]], ...summing]);
  expect((await seat.run(group)).result).toEqual(await seat.reference(group));
});

test('compaction and pruning during a group do not change its result, and lose no chunk', async () => {
  const seat = await openSeat(manyRows, programs.evaluating);
  const group = seat.groupOfLines(summing);
  const { segments } = await seat.versions();
  const { end } = segments;
  const compact = async (): Promise<void> => {
    segments.append(new Uint8Array(20 * end));
    for (let pass = 0; pass < 20 && (await seat.keeper.compact(seat.table)); ) pass++;
    await seat.flush();
    expect(segments.start).toBeGreaterThanOrEqual(end);
  };
  const { result } = await seat.run(group, (place) => place === 1 && compact());
  expect(result).toEqual(await seat.reference(group));
  expect([seat.counts.damaged, seat.history.witnessBytes]).toEqual([0, 0]);
  expect((await seat.run(group)).answered).toEqual([]);
});

test('the validator answers the reads if it lacks a bucket', async () => {
  const seat = await openSeat(manyRows, programs.evaluating);
  const versions = await seat.versions();
  versions.release(versions.get(seat.history.head.root), [0]);
  seat.history.servesPatches = false;
  const group = seat.groupOfLines(summing);
  expect(await seat.run(group)).toEqual({
    result: await seat.reference(group),
    answered: [0, 1, 2],
  });
});

test("only a table's sandbox can open the files of tables, and it can open little else", async () => {
  const { directory, executor, segmentPaths } = await openSeat(manyRows, programs.evaluating);
  const segment = segmentPaths()[0]!;
  const none = new Uint8Array(0);
  expect(await executor.render(segment, none, none, 1n, never)).toMatchObject({
    reason: expect.stringContaining('cannot read'),
  });
  const others = ['keys/seat.key', 'store/CURRENT', 'scratch/item', 'journal/log', 'tables/other'];
  const paths = [segment, ...['blobs/program', ...others].map((name) => join(directory, name))];
  for (const path of paths.slice(2)) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, 'private');
  }
  const entry = join(directory, 'probe.mjs');
  writeFileSync(
    entry,
    `import { openSync } from 'node:fs';
    const opens = (flags) => (path) => { try { return openSync(path, flags) > 0; } catch { return false; } };
    console.log(JSON.stringify(['r', 'r+'].map((flags) => ${JSON.stringify(paths)}.filter(opens(flags)))));`,
  );
  const { command, args } = childCommand(
    await probeHardening(),
    await tableReadableOf(directory),
    entry,
  );
  expect(JSON.parse(execFileSync(command, args, { encoding: 'utf8' }))).toEqual([
    paths.slice(0, 2),
    [],
  ]);
});
