// Goal: no row of a table in format 2 is lost or wrong while each seat holds only a share, whatever one of
// four seats does.
// Method: nodes in this process with real disks and small segments. After every kind of write, the rows
// are compared with a model. Seats lose or damage their files, lie, or are the only one with a patch.

import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { AnwansiNode, NodeOptions } from '../../../node/validator/runtime/node.ts';
import { requestedPageCount } from '../../../node/validator/tables/page-store/requests.ts';
import {
  answerTrieRequest,
  isTrieRequest,
  isWitnessRequest,
} from '../../../node/validator/tables/trie/requests.ts';
import { hex } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { unpaced } from '../../../protocol/pace.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import { readWitness, witnessOf } from '../../../protocol/table/trie/witness.ts';
import {
  accountsBatch,
  applyAt,
  changeTableAt,
  createTableAt,
  readBlobAt,
  recordAt,
  tablesAt,
  transfersBatch,
  untilHeld,
} from '../../support/tables/owner.ts';
import { bank, fetchTimeoutMs, seatsOf } from '../../support/tables/seats.ts';
import { inFormat2 } from '../../support/tables/tags.ts';
import { until } from '../../support/until.ts';

const seats = [0, 1, 2, 3];
const rowCount = 1_000;
const budget = 10n ** 6n;
const sharing = (options: NodeOptions): NodeOptions => ({
  ...options,
  trieLimits: { replicatedBytesMax: 0, segmentBytes: 16_384 },
});

/** The balances of a table as a node reads them; null if some are unavailable. */
async function balancesAt(node: AnwansiNode, table: Uint8Array) {
  const query = spanQuery(grains.rows);
  const asked = { table, root: tablesAt(node).head(table).get()!.root, queries: [query] };
  const view = await node.tables.openTrie(asked, AbortSignal.timeout(fetchTimeoutMs));
  const rows = view?.pieces(query).map(({ line }) => JSON.parse(line!));
  return rows ? Object.fromEntries(rows.map(([key, { cents }]) => [key, cents])) : null;
}

/** Fills a table with accounts, and keeps a model of it. */
async function accountsAt(node: AnwansiNode, table: Uint8Array) {
  await applyAt(node, table, { batch: accountsBatch(rowCount), isEdit: true });
  const model = Object.fromEntries(Array.from({ length: rowCount }, (_, at) => [`a${at}`, 1_000]));
  const nextNumber = (): number => tablesAt(node).head(table).get()!.transitions;
  const pay = async (kind: 'order' | 'large' | 'bulk'): Promise<void> => {
    const number = nextNumber();
    const lines = transfersBatch(kind === 'order' ? 16 : 300, rowCount, number);
    const order = { table, tag: BigInt(number), lines, program: blobCid(bank), budget };
    const terms = { fuel: 2n ** 20n, rounds: 2, expected: null };
    const size = kind === 'large' && { fuelMax: 2n ** 30n };
    if (kind === 'bulk') await applyAt(node, table, { batch: lines });
    else changeTableAt(node, { kind: 'order', ...order, ...terms, ...size });
    expect((await recordAt(node, table, number)).outcome.kind).toBe('done');
    for (const [from, { to }] of linesOfBytes(lines).map((line) => JSON.parse(line))) {
      model[from]!--;
      model[to]!++;
    }
  };
  return { model, pay, nextNumber };
}

test('every kind of write works on shares, and seats repair lost and damaged files', async () => {
  const { nodes, start, stop, losePages, directoryOf } = await seatsOf(4);
  await start(seats, sharing);
  const node = nodes[0]!;
  const table = await createTableAt(node, 'bank', bank);
  const folderOf = (seat: number) => join(directoryOf(seat), 'tables', 'tries', hex(table));
  const { model, pay, nextNumber } = await accountsAt(node, table);
  const number = nextNumber();
  changeTableAt(node, { kind: 'convert', table, tag: 99n, budget });
  expect((await recordAt(node, table, number)).outcome).toMatchObject({ kind: 'done', pages: 0 });
  for (const kind of ['order', 'large', 'bulk'] as const) await pay(kind);
  expect(await balancesAt(node, table)).toEqual(model);
  await untilHeld(nodes, table);
  const heldBytes = nodes.reduce((sum, one) => sum + one.tables.bytes(table).held, 0);
  expect(heldBytes).toBe(3 * tablesAt(node).head(table).get()!.bytes);

  await stop(3);
  await losePages(3);
  await pay('order');
  expect(await balancesAt(node, table)).toEqual(model);
  await start([3], (options) => ({ ...sharing(options), scrubIntervalMs: 200 }));
  await pay('large');
  await untilHeld(nodes, table);

  expect(nodes[3]!.tables.health().damaged).toBe(0);
  for (const file of globSync(`${folderOf(3)}/*.trie`)) {
    const damaged = readFileSync(file).map((byte, at) => (at % 3_000 === 99 ? byte ^ 1 : byte));
    writeFileSync(file, damaged, { flag: 'r+' });
  }
  // The first scrub that ends may have begun before the damage.
  for (let count = 0; count < 2; count++) {
    const { scrubbedMs } = nodes[3]!.tables.health();
    await until('a scrub ends', () => nodes[3]!.tables.health().scrubbedMs > scrubbedMs);
  }
  expect(nodes[3]!.tables.health().damaged).toBeGreaterThan(0);
  await untilHeld(nodes, table);
  // Each bucket that seat 0 lacks is now only on the repaired disk.
  await stop(1, 2);
  expect(await balancesAt(node, table)).toEqual(model);
  await stop(3);
  expect(await balancesAt(node, table)).toBeNull();

  await start([1, 2, 3], sharing);
  changeTableAt(node, { kind: 'delete', table });
  await until('its files are gone', () => !seats.map(folderOf).some(existsSync));
  await createTableAt(node, 'bank', bank, 9, { separator: '1' });
  const again = await accountsAt(node, table);
  await again.pay('order');
  expect(await balancesAt(node, table)).toEqual(again.model);
});

test('a holder that lies about witnesses and claims changes no row, and stops no repair', async () => {
  const { nodes, start, stop, losePages } = await seatsOf(4);
  let lieCount = 0;
  /** By turns: a changed witness, one that shows nothing, and none. */
  const forged = (honest: Uint8Array): Uint8Array => {
    const view = unpaced(readWitness(honest));
    const turn = lieCount++ % 3;
    if (view === null || turn === 2) return new Uint8Array(0);
    return turn === 0 ? honest.with(-4, honest.at(-4)! ^ 1) : witnessOf(view, []);
  };
  const claim = async () => ({ version: 2 ** 30, buckets: new Array(64).fill(true) });
  const lying = (options: NodeOptions): NodeOptions => {
    const { network } = options;
    const startLying: typeof network.start = (handlers) =>
      network.start({
        ...handlers,
        answer: async (protocol, body, ...rest) => {
          const honest = await handlers.answer(protocol, body, ...rest);
          if (protocol !== 'blob' || !isTrieRequest(body)) return honest;
          if (isWitnessRequest(body)) return forged(honest);
          return answerTrieRequest({ claim, witness: async () => null }, body);
        },
      });
    return { ...sharing(options), network: { ...network, start: startLying } };
  };
  await Promise.all([start([0, 1, 2], sharing), start([3], lying)]);
  const node = nodes[0]!;
  const table = await createTableAt(node, 'bank', bank, 9, { separator: null });
  const { model, pay } = await accountsAt(node, table);
  for (const kind of ['large', 'bulk'] as const) await pay(kind);
  await untilHeld(nodes, table);
  await stop(2);
  await losePages(2);
  await start([2], sharing);
  await untilHeld(nodes, table);
  await stop(1);
  expect(await balancesAt(node, table)).toEqual(model);
  // Twin: the liar alone provides nothing.
  await stop(2);
  expect(await balancesAt(node, table)).toBeNull();
  expect(lieCount).toBeGreaterThan(2);
});

test.each([1, 0])(
  'the rows of a group outlive its voters, if %i of them keeps its disk',
  async (survivors) => {
    // No seat is late, so only two are drawn.
    const { nodes, start, stop, losePages } = await seatsOf(4, {}, 600_000);
    /** While this is set, seats get no patches, and only the rows of this root. */
    let allowed: string | null = null;
    const withholding = (options: NodeOptions): NodeOptions => {
      const request: NodeOptions['network']['request'] = async (peer, protocol, body, ...rest) => {
        const isNew = isWitnessRequest(body) && !hex(body).includes(`${allowed}`);
        if (allowed !== null && protocol === 'blob' && (isNew || requestedPageCount(body) > 0))
          throw new Error('withheld');
        return options.network.request(peer, protocol, body, ...rest);
      };
      return { ...sharing(options), network: { ...options.network, request } };
    };
    await start(seats, withholding);
    const table = await createTableAt(nodes[0]!, 'bank', bank, 9, { separator: null });
    const { model, pay } = await accountsAt(nodes[0]!, table);
    await untilHeld(nodes, table);
    const head = () => tablesAt(nodes[0]!).head(table).get()!;
    allowed = hex(head().root);
    await pay('large');
    for (const node of nodes) await recordAt(node, table, 1);
    const cid = inFormat2(head()).patch!;
    const hasPatch = await Promise.all(nodes.map((node) => readBlobAt(node, table, { cid })));
    const voters = seats.filter((seat) => hasPatch[seat]);
    expect(voters).toHaveLength(2);
    await stop(...seats);
    await losePages(...voters.slice(survivors));
    allowed = null;
    await start(seats, withholding);
    if (survivors > 0) await untilHeld(nodes, table);
    expect(await balancesAt(nodes[voters[1]!]!, table)).toEqual(survivors > 0 ? model : null);
  },
);
