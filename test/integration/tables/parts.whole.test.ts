// Goal: on real nodes, heavy groups run in parts on other validators.
// False records of one validator are never used.
// Method: nodes with real disks and sandboxes. Each seat's executor notes what it runs, and one can forge records.
import { beforeAll, expect, test } from 'vitest';
import type { Executor } from '../../../node/base/interfaces.ts';
import type { NodeOptions } from '../../../node/validator/runtime/node.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { linesOf } from '../../support/tables/model.ts';
import { changeTableAt, createTableAt, recordAt, tablesAt } from '../../support/tables/owner.ts';
import { seatsOf } from '../../support/tables/seats.ts';
import { buildTableProgram, slowCounterSource } from '../../support/tables/transactions.ts';
import { viewOf } from '../../support/tables/trie-model.ts';

const callCount = 48;
const keys = Array.from({ length: callCount }, (_, at) => `k/${at}`);
/** A part can be late on a busy computer, so a test writes until it has seen what it looks for. */
const groupCountMax = 30;

let program: Uint8Array;
beforeAll(async () => {
  program = await buildTableProgram(slowCounterSource);
}, 120_000);

async function begin(seats: number, forger: number | null = null) {
  const { nodes, start } = await seatsOf(seats, {}, 20_000);
  const seen = { recorded: new Array(seats).fill(0), merges: [] as Merge[] };
  const watched = (options: NodeOptions): NodeOptions => {
    const { executor, seat } = options;
    const recordPart: Executor['recordPart'] = async (run, signal) => {
      const outcome = await executor.recordPart!(run, signal);
      if (outcome.kind === 'local' || outcome.result.end !== 'recorded') return outcome;
      const { records } = outcome.result;
      seen.recorded[seat!] += records.length;
      if (seat !== forger) return outcome;
      const forged = records.map(() => JSON.stringify([1, '=["forged",1]\n<0\n', []]));
      return { ...outcome, result: { end: 'recorded', records: forged } };
    };
    const transact: Executor['transact'] = (run, signal) => {
      const records = (run.task.records ?? []).filter((line) => line !== '');
      seen.merges.push({ seat: seat!, records, own: seen.recorded[seat!] });
      return executor.transact!(run, signal);
    };
    const width = () => 1;
    return { ...options, executor: { ...executor, width, recordPart, transact } };
  };
  await start([...Array(seats).keys()], watched);
  const node = nodes[0]!;
  const table = await createTableAt(node, 'sums', program, 9, { separator: '/' });
  let count = 0;
  /** Runs one group, checks its root, and returns its merges. */
  const write = async (): Promise<readonly Merge[]> => {
    expect(count).toBeLessThan(groupCountMax);
    seen.recorded.fill(0);
    const { transitions } = tablesAt(node).head(table).existing();
    changeTableAt(node, {
      kind: 'order',
      table,
      tag: BigInt(++count),
      lines: linesOf(keys.map((key) => [key, 20_000])),
      program: blobCid(program),
      entry: 'transact',
      fuel: 2n ** 26n,
      fuelMax: 2n ** 31n,
      rounds: 1,
      expected: null,
      budget: 10n ** 6n,
    });
    const { root } = viewOf(new Map(keys.map((key) => [key, count])), '/');
    expect((await recordAt(node, table, transitions)).outcome).toMatchObject({ root });
    return seen.merges.splice(0);
  };
  return { write };
}

/** The records that a seat has merged, and how many it had made by itself. */
type Merge = { readonly seat: number; readonly records: readonly string[]; readonly own: number };

test('a seat merges all calls after running a third of them', async () => {
  const { write } = await begin(6);
  expect((await write()).flatMap(({ records }) => records)).toEqual([]);
  const isHelped = ({ records, own }: Merge) =>
    records.length === callCount && 3 * own === callCount;
  while (!(await write()).some(isHelped));
});

test('no other seat merges the false records of a validator', async () => {
  const forger = 2;
  const { write } = await begin(4, forger);
  const merges: Merge[] = [];
  while (merges.length < 16) merges.push(...(await write()));
  const misled = merges.filter(({ records }) => records.some((line) => line.includes('forged')));
  expect(misled.filter(({ seat }) => seat !== forger)).toEqual([]);
  expect(merges.some(({ seat, records }) => seat !== forger && records.length > 0)).toBe(true);
});
