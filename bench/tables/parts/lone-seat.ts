/**
 * Runs groups of TPC-C as one seat does, on one core and on two: with a validator's store and sandboxes, and
 * up to the new root. A network has at least four seats, so there is none here.
 *
 * All groups start from the same version, and both settings get the same groups.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Executor } from '../../../node/base/interfaces.ts';
import { answerParts } from '../../../node/program/parts-host.ts';
import { assertOrderOutcome } from '../../../node/program/transact-host.ts';
import { createExecutor } from '../../../node/sandbox/executor/pool.ts';
import { blobDirectoryOf, tableReadableOf } from '../../../node/validator/runtime/node.ts';
import { storedTransactions } from '../../../node/validator/tables/stored-transactions.ts';
import { updateBuckets } from '../../../node/validator/tables/trie/store/versions.ts';
import { present } from '../../../protocol/assert.ts';
import { sameBytes } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import type { GroupLog, GroupResult } from '../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import type {
  PartRun,
  TableReply,
  TableRequest,
  TransactRequest,
} from '../../../protocol/table/host.ts';
import {
  type LoneKeeper,
  linesIn,
  loneKeeper,
  TableHistory,
} from '../../../test/support/tables/lone-keeper.ts';
import type { Row } from '../../support/benchmark.ts';
import { processesBelow } from '../../support/measure.ts';
import { buildDefinition } from '../definition-site.ts';
import { alternate, roundMs } from '../large-tables.ts';
import { withCleanup } from '../mirror.ts';
import definition from '../tpcc/source/program.ts';
import { hasId, isInvalid, loadTpcc, tpccFolder } from '../tpcc/tpcc.ts';
import { mix } from '../tpcc/workload.ts';
import { checkGroup, groupOfCalls, openInMemory } from './memory-groups.ts';
import { versions } from './probed-network.ts';
import { setSplitting } from './splitting.ts';
import { tpccScale } from './workloads.ts';

export const loneGroupCalls = 500;
/** A run has this many groups for each second of `BENCH_ROUND_MS`. */
const groupsPerSecond = 0.5;
const { signal } = new AbortController();

type Seat = {
  readonly store: LoneKeeper;
  readonly history: TableHistory;
  readonly executor: Executor;
  readonly programPath: string;
};

function pin(cores: string): void {
  for (const pid of [process.pid, ...processesBelow(process.pid)])
    execFileSync('taskset', ['-a', '-p', '-c', cores, `${pid}`]);
}

async function runOnSeat(
  { store, history, executor, programPath }: Seat,
  log: GroupLog,
): Promise<GroupResult> {
  const stored = storedTransactions(executor, signal);
  const read = { ...store.read(history), isLane: true } as const;
  const transact = async (run: TransactRequest | PartRun) =>
    present(await stored.transact(run, programPath), 'a sandbox that reads the rows');
  const answer = async (request: TableRequest): Promise<TableReply> => {
    switch (request.kind) {
      case 'trie':
        return (await store.keeper.open(read, request.queries, request.view))!;
      case 'update':
        return updateBuckets(request, signal);
      case 'write':
        return request.blobs.map((blob) => blobCid(blob));
      case 'parts':
        return answerParts(request, {
          width: executor.width!(),
          readsRows: true,
          signal,
          answer,
          transact,
        });
      case 'transact': {
        const outcome = await transact(request);
        assertOrderOutcome(outcome);
        if (outcome.kind === 'local') throw new Error(outcome.reason);
        return outcome.result;
      }
      case 'made':
      case 'pause':
        return undefined;
      default:
        throw new Error(`a group has asked for ${request.kind}`);
    }
  };
  const work = runGroup(log);
  let next = work.next();
  while (!next.done) next = work.next(await answer(next.value));
  return next.value;
}

export function loneSeatRow(runs: number): Promise<Row> {
  return withCleanup(async (cleanup, { directory }) => {
    const { state, table } = await openInMemory(definition);
    await loadTpcc(table, tpccScale);
    const history = new TableHistory(state.view.separator);
    history.change(linesIn(state.view).map((line) => JSON.parse(line)));
    const tableReadable = await tableReadableOf(directory);
    const readable = [blobDirectoryOf(directory)];
    const programPath = join(readable[0]!, 'program');
    writeFileSync(programPath, await buildDefinition(versions, 'tpcc', tpccFolder));
    const limits = { segmentBytes: 64 * 1024 * 1024 };
    const store = await loneKeeper(join(directory, 'tables', 'tries'), history, limits);
    cleanup.push(store.close);
    await store.hold();
    const allowed = /Cpus_allowed_list:\s*(\S+)/.exec(
      readFileSync('/proc/self/status', 'utf8'),
    )![1]!;
    cleanup.push(() => pin(allowed));
    setSplitting('forced');
    cleanup.push(() => setSplitting('on'));
    const next = mix(tpccScale, 1);
    const groups = Array.from({ length: Math.ceil((groupsPerSecond * roundMs) / 1_000) }, () => {
      const calls = Array.from({ length: loneGroupCalls }, next);
      const log = groupOfCalls(
        state,
        calls.map((call, at) => ({
          operation: call.type,
          input: call.input,
          id: hasId(call) ? `call-${at}` : undefined,
          hint: call.input.w,
        })),
      );
      return { log, refused: calls.filter((call) => isInvalid(tpccScale, call)).length };
    });
    const roots: Uint8Array[] = [];
    const open = async (name: string, cores: readonly number[]) => {
      const executor = await createExecutor({ children: cores.length, readable, tableReadable });
      cleanup.push(executor.close);
      const measure = async (): Promise<number> => {
        pin(cores.join());
        const startMs = performance.now();
        for (const [at, { log, refused }] of groups.entries()) {
          const result = await runOnSeat({ store, history, executor, programPath }, log);
          checkGroup(log, result, refused);
          roots[at] ??= result.root;
          if (!sameBytes(roots[at], result.root)) throw new Error('the parts have changed a root');
        }
        return (1_000 * groups.length * loneGroupCalls) / (performance.now() - startMs);
      };
      await measure();
      return { name, measure };
    };
    const one = await open('one core', [0]);
    const two = await open('two cores', [0, 1]);
    return (
      await alternate('one seat alone on two cores, TPC-C, forced', '/s', runs, [two, one])
    )[0]!;
  });
}
