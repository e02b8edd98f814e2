/** Measure what the size of a table costs: for one transfer, and for a seat's disk. */
import type { Embedded } from '../../node/validator/runtime/dev-network.ts';
import { tablesAt, transfersBatch } from '../../test/support/tables/owner.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { formatNumber } from '../support/markdown-table.ts';
import { paired, processor, type Taken, take, wall } from '../support/measure.ts';
import {
  applyWholly,
  filledTable,
  holderCount,
  startTableNetwork,
  tableRows,
} from './table-network.ts';

const seats = Number(process.env.BENCH_SEATS?.split(',')[0] ?? 7);
const smallRows = Math.ceil(tableRows / 100);

async function run(effort: Effort): Promise<readonly Row[]> {
  const network = await startTableNetwork(seats);
  try {
    const [small, large] = [
      await filledTable(network, smallRows),
      await filledTable(network, tableRows),
    ];
    return [
      ...(await transferRows(network, small, large, effort.runs(15))),
      shareRow(network, large),
    ];
  } finally {
    await network.stop();
  }
}

async function transferRows(
  network: Embedded,
  small: Uint8Array,
  large: Uint8Array,
  runs: number,
): Promise<readonly Row[]> {
  const [few, many]: [Taken<void>[], Taken<void>[]] = [[], []];
  const transfer = (table: Uint8Array, rows: number, turn: number) =>
    take(() => applyWholly(network, table, { batch: transfersBatch(1, rows, 997 * turn) }));
  for (let turn = 0; turn <= runs; turn++) {
    few.push(await transfer(small, smallRows, turn));
    many.push(await transfer(large, tableRows, turn));
  }
  const what = `n = ${seats}: one transfer among ${formatNumber(tableRows)} rows`;
  const name = `among ${formatNumber(smallRows)}`;
  // The first of each has warmed up.
  const row = (unit: string, of: typeof wall) =>
    paired(what, unit, of(many.slice(1)), { name, values: of(few.slice(1)) });
  return [row('processor ms', processor), row('wall ms', wall)];
}

function shareRow(network: Embedded, table: Uint8Array): Row {
  const { bytes, pages } = tablesAt(network.nodes[0]!).head(table).get()!;
  const shares = network.nodes.map((node) => node.tables.bytes(table).held / bytes);
  const even = { name: '(2 K + 1) / n', values: shares.map(() => holderCount(network) / seats) };
  return {
    ...paired(`n = ${seats}: a node's share of the pages`, '', shares, even),
    note: `${formatNumber(bytes)} bytes in ${formatNumber(pages)} pages; without replaced versions`,
  };
}

export const tableSize: Benchmark = {
  name: 'tableSize',
  question: 'What does the size of a table cost one transfer and a seat?',
  run,
};
