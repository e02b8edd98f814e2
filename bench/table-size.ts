/** Measure what the size of a table costs: for one transfer, for a seat's disk, and for a reader. */
import { wait } from '../node/async.ts';
import type { Network } from '../node/interfaces.ts';
import { isTableRequest } from '../node/network/page-requests.ts';
import type { Embedded } from '../node/runtime/dev-network.ts';
import { tableHolders } from '../protocol/ledger/tables/storing.ts';
import { bucketOf } from '../protocol/table/holders.ts';
import { pageFinder, rowInPage } from '../protocol/table/page.ts';
import { pathOf } from '../protocol/table/row.ts';
import { pagesAt, readBlobAt, tablesAt, transfersBatch } from '../test/support/tables/owner.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { paired, processor, spread, type Taken, take, wall } from './measure.ts';
import { formatNumber } from './table.ts';
import {
  applyWholly,
  filledTable,
  holderCount,
  startTableNetwork,
  tableRows,
} from './table-network.ts';

const seats = Number(process.env.BENCH_SEATS?.split(',')[0] ?? 7);
const smallRows = Math.ceil(tableRows / 100);
const readCount = 2_000;
/** Milliseconds that the slow holder takes for each answer. */
const slowMs = 500;

/** By peer, the requests for pages that it has got; and the one that is slow. */
type HolderPace = { readonly asked: Map<string, number>; slow: string | null };

function paced(inner: Network, pace: HolderPace): Network {
  return {
    ...inner,
    start: (handlers) =>
      inner.start({
        ...handlers,
        answer: async (protocol, body, from) => {
          if (protocol === 'blob' && isTableRequest(body)) {
            pace.asked.set(inner.self, (pace.asked.get(inner.self) ?? 0) + 1);
            if (pace.slow === inner.self) await wait(slowMs);
          }
          return handlers.answer(protocol, body, from);
        },
      }),
  };
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const pace: HolderPace = { asked: new Map(), slow: null };
  const network = await startTableNetwork(seats, (inner) => paced(inner, pace));
  try {
    const [small, large] = [
      await filledTable(network, smallRows),
      await filledTable(network, tableRows),
    ];
    return [
      ...(await transferRows(network, small, large, effort.runs(15))),
      shareRow(network, large),
      ...(await readRows(network, large, pace, effort.runs(3))),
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
  return [{ ...row('processor ms', processor), note: 'goal: at most 2' }, row('wall ms', wall)];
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

async function readRows(
  { nodes }: Embedded,
  table: Uint8Array,
  pace: HolderPace,
  runs: number,
): Promise<readonly Row[]> {
  const reader = nodes[0]!;
  const pages = await pagesAt(reader, table);
  const [find, holders] = [pageFinder(pages), tableHolders({ adversary: 'max' }, reader.rules)];
  const remote = Array.from({ length: Math.min(tableRows, 20 * readCount) }, (_, at) => `a${at}`)
    .map((key) => ({ key, page: pages[find(pathOf(key))]! }))
    .filter(({ page }) => !holders[bucketOf(table, page.prefix)]!.includes(reader.seat!));
  if (remote.length === 0) throw new Error('the reader holds every page: raise BENCH_ROWS');
  const readAll = async () => {
    const times: number[] = [];
    for (let at = 0; at < readCount; at++) {
      const { key, page } = remote[at % remote.length]!;
      const beganMs = performance.now();
      if (rowInPage((await readBlobAt(reader, table, page))!, key) === null)
        throw new Error(`no row ${key}`);
      times.push(performance.now() - beganMs);
    }
    return {
      median: spread(times).median,
      high: times.sort((a, b) => a - b)[Math.floor(0.99 * readCount)]!,
    };
  };
  await readAll();
  const [plain, slowed]: Awaited<ReturnType<typeof readAll>>[][] = [[], []];
  for (let run = 0; run < runs; run++) {
    pace.asked.clear();
    pace.slow = null;
    plain!.push(await readAll());
    pace.slow = [...pace.asked].sort(([, a], [, b]) => b - a)[0]![0];
    slowed!.push(await readAll());
  }
  const row = (what: string, taken: NonNullable<typeof plain>) =>
    paired(
      `n = ${seats}: 99th percentile of reading a row, ${what}`,
      'ms',
      taken.map(({ high }) => high),
      {
        name: 'the median',
        values: taken.map(({ median }) => median),
      },
    );
  return [
    {
      ...row('one slow holder', slowed!),
      note: `goal: at most 3; the holder that was asked most takes ${slowMs} ms`,
    },
    row('none slow', plain!),
  ];
}

export const tableSize: Benchmark = {
  name: 'tableSize',
  question: 'What does the size of a table cost one transfer, a seat, and a reader?',
  run,
};
