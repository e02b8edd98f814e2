/** A network in this process with tables of accounts, for the benchmarks of tables. */
import { randomBytes } from 'node:crypto';
import { loadProgram } from '../../node/authoring/load-program.ts';
import type { Network } from '../../node/base/interfaces.ts';
import { type Embedded, startEmbedded } from '../../node/validator/runtime/dev-network.ts';
import { tableHolders } from '../../protocol/ledger/tables/storing.ts';
import {
  accountsBatch,
  applyAt,
  createTableAt,
  type PlainBatch,
  tablesAt,
} from '../../test/support/tables/owner.ts';
import { until } from '../../test/support/until.ts';

export const tableRows = Number(process.env.BENCH_ROWS ?? 1_000_000);
/** Rows of one edit that fills a table: all seats hold theirs in one heap. */
const editRowCount = 100_000;
/** All nodes share one thread: a seat that is late for that must not be replaced. */
const slowProbeMs = 600_000;
const parameters = {
  viewTimeoutMs: 10_000,
  commitWindowMs: slowProbeMs,
  revealWindowMs: slowProbeMs,
};

export const bankProgram = async (): Promise<Uint8Array> =>
  (await loadProgram('bank', (path) => `/nowhere/${path}`)).bytes;

export function startTableNetwork(
  seats: number,
  wrap = (network: Network): Network => network,
): Promise<Embedded> {
  const plain = { faulty: 0, fault: null, readable: [], nonce: randomBytes(32) };
  return startEmbedded({ ...plain, seats, rules: 4, parameters, wrap });
}

/** Returns the address of a new table of accounts. */
export async function filledTable(network: Embedded, rows: number): Promise<Uint8Array> {
  const table = await createTableAt(network.nodes[0]!, `bank-${rows}`, await bankProgram());
  for (let first = 0; first < rows; first += editRowCount) {
    const batch = accountsBatch(Math.min(editRowCount, rows - first), first);
    await applyWholly(network, table, { batch, isEdit: true });
  }
  return table;
}

export const holderCount = ({ nodes }: Embedded): number =>
  tableHolders({ adversary: 'max' }, nodes[0]!.rules)[0]!.length;

/** Until the slowest holder has the new version too, and has released the one before. */
export async function applyWholly(
  network: Embedded,
  table: Uint8Array,
  asked: PlainBatch,
): Promise<void> {
  const { nodes } = network;
  const { version } = await applyAt(nodes[0]!, table, asked, 3 * slowProbeMs);
  const hasEnded = () => nodes.every((node) => tablesAt(node).head(table).get()!.version > version);
  await until('all nodes have the record', hasEnded, slowProbeMs);
  const due = holderCount(network) * tablesAt(nodes[0]!).head(table).get()!.bytes;
  const held = () => nodes.reduce((sum, node) => sum + node.tables.bytes(table).held, 0);
  await until('all holders have their pages', () => held() === due, slowProbeMs);
}
