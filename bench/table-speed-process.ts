import { hex } from '../protocol/bytes.ts';
import { tablesAt, transfersBatch } from '../test/support/tables/owner.ts';
import { importFrom } from './import-from.ts';
import { take } from './measure.ts';

export type TransitionCost = {
  readonly cpuMs: number;
  readonly megabytes: number;
  readonly root: string;
};

const load = (path: string) => importFrom(process.argv[2]!, path);
const [rows, ...counts] = process.argv.slice(3).map(Number) as [number, ...number[]];

(await load('node/base/heap.ts')).tuneHeap();
await (await load('node/validator/runtime/hashes.ts')).installHashes();
const checkout: typeof import('./table-network.ts') = await load('bench/table-network.ts');

let fetchedBytes = 0;
const network = await checkout.startTableNetwork(4, (inner) => ({
  ...inner,
  request: async (...request) => {
    const answer = await inner.request(...request);
    fetchedBytes += answer.length;
    return answer;
  },
}));
try {
  const table = await checkout.filledTable(network, rows);
  // Uncounted, so that each seat has compiled the program.
  await checkout.applyWholly(network, table, { batch: transfersBatch(5_000, rows) });
  const costs: TransitionCost[] = [];
  for (const [turn, count] of counts.entries()) {
    const batch = transfersBatch(count, rows, turn);
    fetchedBytes = 0;
    const { cpuMs } = await take(() => checkout.applyWholly(network, table, { batch }));
    const { root } = tablesAt(network.nodes[0]!).head(table).get()!;
    costs.push({ cpuMs, megabytes: fetchedBytes / 1e6, root: hex(root) });
  }
  console.log(JSON.stringify(costs));
} finally {
  await network.stop();
}
