/** Creates, changes and reads a table through an in-process node, without a client. */

import { randomBytes } from 'node:crypto';
import { wait } from '../../../node/base/async.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import type { AnwansiNode } from '../../../node/validator/runtime/node.ts';
import { sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { type TransitionRecord, tableStore } from '../../../protocol/ledger/tables/store.ts';
import { listBlobBytesMax } from '../../../protocol/merkle/blob.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { type TableChange, tableAddress } from '../../../protocol/table/encoding/change.ts';
import { pageLimits, type TablePage } from '../../../protocol/table/encoding/page.ts';
import { pagesOfList } from '../../../protocol/table/legacy/page.ts';
import { signedTransfer } from '../ledger/transactions.ts';
import { until } from '../until.ts';

export const tableOwner = nativeKeys(devAccountSeed(0));

export const tablesAt = (node: AnwansiNode) => tableStore(new StateCursor(node.state().final.map));

const batchOf = (count: number, line: (at: number) => readonly unknown[]): Uint8Array =>
  utf8(Array.from({ length: count }, (_, at) => `${JSON.stringify(line(at))}\n`).join(''));

/** An edit that creates accounts with 1,000 cents each. */
export const accountsBatch = (count: number, first = 0): Uint8Array =>
  batchOf(count, (at) => [`a${first + at}`, { cents: 1_000 }]);

/** Transfers of a cent between accounts that are spread over the table. */
export const transfersBatch = (count: number, rows: number, turn = 0): Uint8Array =>
  batchOf(count, (at) => [
    `a${(7 * at + turn) % rows}`,
    { to: `a${(13 * at + 31 * turn + 1) % rows}`, cents: 1 },
  ]);

export const workBatch = (count: number, rows: number, turns: number): Uint8Array =>
  batchOf(count, (at) => [`a${(7 * at) % rows}`, { kind: 'work', turns }]);

/** Sends the changes in one transaction. @throws if the node refuses it. */
export function changeTableAt(node: AnwansiNode, ...changes: readonly TableChange[]): void {
  const signed = signedTransfer(tableOwner, tableOwner.publicKey, node.state().final, {
    ...{ nonce: randomBytes(8).readBigUInt64BE(), price: 1n, priceMax: 1_000_000n },
    actions: changes.map((change) => ({ kind: 'table', change }) as const),
  });
  const verdict = node.submitTransaction(signed);
  if (verdict.verdict !== 'accept') throw new Error(`${changes[0]!.kind}: ${verdict.code}`);
}

/** Creates a table and returns its address. */
export async function createTableAt(
  node: AnwansiNode,
  name: string,
  program: Uint8Array | null,
  lossExponent = 9,
  format: { readonly separator?: string | null } = {},
): Promise<Uint8Array> {
  await until('there are final blocks', () => node.state().final.header.height > 0);
  const cid = program && (await node.blobs.put(program));
  const settings = { program: cid, writers: null, lossExponent, adversary: 'max' } as const;
  changeTableAt(node, { kind: 'create', name, ...settings, ...format });
  const table = tableAddress(node.rules.network, tableOwner.publicKey, name);
  const isListed = () => node.tables.list().some(({ address }) => sameBytes(address, table));
  await until('the table exists', isListed);
  return table;
}

export type PlainBatch = {
  readonly batch?: Uint8Array;
  readonly each?: string;
  readonly isEdit?: boolean;
  readonly fuel?: bigint;
};

/** Sends a batch. Returns the number that its record will have, if no other batch is waiting. */
export async function sendBatch(
  node: AnwansiNode,
  table: Uint8Array,
  { batch, each, isEdit = false, fuel = 2n ** 20n }: PlainBatch,
): Promise<number> {
  const { transitions: number, program } = tablesAt(node).head(table).get()!;
  changeTableAt(node, {
    ...{ kind: 'apply', table, tag: BigInt(number), each: each ?? null, isEdit, fuel, rounds: 4 },
    batch: batch === undefined ? null : { cid: await node.blobs.put(batch), bytes: batch.length },
    program: isEdit ? null : program,
    expected: null,
    budget: new StateCursor(node.state().final.map).tokens(tableOwner.publicKey) / 2n,
  });
  return number;
}

export async function recordAt(
  node: AnwansiNode,
  table: Uint8Array,
  number: number,
  msMax = 60_000,
): Promise<TransitionRecord> {
  const find = () => tablesAt(node).transition(table, number).get();
  await until(`transition ${number} ends`, () => find() !== null, msMax);
  return find()!;
}

/** @throws if the transition fails. */
export async function applyAt(
  node: AnwansiNode,
  table: Uint8Array,
  asked: PlainBatch,
  msMax?: number,
): Promise<TransitionRecord> {
  const record = await recordAt(node, table, await sendBatch(node, table, asked), msMax);
  if (record.outcome.kind === 'failed') throw new Error(JSON.stringify(record.outcome.failure));
  return record;
}

export function readBlobAt(
  node: AnwansiNode,
  table: Uint8Array,
  { cid, prefix = null }: { readonly cid: Uint8Array; readonly prefix?: string | null },
): Promise<Uint8Array | null> {
  const signal = AbortSignal.timeout(30_000);
  return prefix === null
    ? node.tables.read(table, { cid, bytesMax: listBlobBytesMax }, signal)
    : node.tables.readPage(table, { cid, prefix, bytes: pageLimits.bytes }, signal);
}

export async function pagesAt(
  node: AnwansiNode,
  table: Uint8Array,
  root = tablesAt(node).head(table).get()!.root,
): Promise<readonly TablePage[]> {
  return pagesOfList(root, (await readBlobAt(node, table, { cid: root }))!);
}

/** Resolves when each node's seat has all pages of its buckets, for the first node's table version. */
export async function untilHeld(nodes: readonly AnwansiNode[], table: Uint8Array): Promise<void> {
  const { root } = tablesAt(nodes[0]!).head(table).get()!;
  const isThere = (node: AnwansiNode) =>
    sameBytes(tablesAt(node).head(table).get()?.root ?? new Uint8Array(0), root);
  await until('all have the version', () => nodes.every(isThere));
  for (let tries = 0; tries < 300; tries++) {
    const holdings = await nodes[0]!.tables.holdings(table, AbortSignal.timeout(30_000));
    const own = holdings?.filter(({ seat }) => nodes.some((node) => node.seat === seat));
    if (own?.every(({ due, held }) => held === due)) return;
    await wait(100);
  }
  throw new Error('some seats lack pages');
}
