// Goal: unchanged tables cost a node nothing, and a holder stores no more than the size recorded in the
// state.
// Method: the real holder on the state of a bare ledger, with counted reads, a fake disk and fake peers.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import { startHolder } from '../../../../node/validator/tables/holder.ts';
import { pageKeeping } from '../../../../node/validator/tables/legacy/keeping.ts';
import type {
  ListedPage,
  PageSupply,
} from '../../../../node/validator/tables/legacy/page-supply.ts';
import type { NamedPage } from '../../../../node/validator/tables/page-store/page-store.ts';
import { openTables } from '../../../../node/validator/tables/tables.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { machineLedger } from '../../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { tableHolders } from '../../../../protocol/ledger/tables/storing.ts';
import { changeTable } from '../../../../protocol/ledger/tables/tables.ts';
import { mapEntries } from '../../../../protocol/merkle/map.ts';
import { bucketOf } from '../../../../protocol/table/holders.ts';
import { TableWorld } from '../../../support/tables/world.ts';

const fail = (reason: unknown): never => {
  throw reason;
};

/** Waits until a count no longer grows, and returns it. */
async function whenQuiet(count: () => number): Promise<number> {
  for (let before = -1; before !== count(); ) {
    before = count();
    for (let turn = 0; turn < 5; turn++) await immediate();
  }
  return count();
}

test('a start or a change of seats reads each table a few times; an idle epoch reads none', async () => {
  const count = 300;
  const world = new TableWorld();
  const ledger = machineLedger(new StateCursor(world.tip.map), world.tip.header, world.rules);
  for (let at = 0; at < count; at++)
    changeTable(ledger, world.address(0), world.creation({ name: `t${at}`, program: null }));
  const map = ledger.cursor.finish();
  let reads = 0;
  const chain = {
    ...world.tip,
    get map() {
      reads++;
      return map;
    },
  };
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-holder-'));
  const tables = await openTables({
    directory: join(folder, 'tables'),
    journal: { directory: join(folder, 'journal') },
    rules: world.rules,
    keys: world.keys.seat(0),
    network: {},
    programs: { replace: () => {} },
    skippedWithin: () => 0,
    failed: fail,
  } as never);
  const readsOf = (act: () => void): Promise<number> => {
    reads = 0;
    act();
    return whenQuiet(() => reads);
  };
  for (const { key } of mapEntries(map)) tables.noteKey(key);
  tables.restore(chain);
  const driver = { state: () => ({ rules: { ledger: world.rules } }) };
  const atStart = await readsOf(() => tables.start(driver as never, () => Promise.reject()));
  const idle = await readsOf(() => tables.follow({ chain, rules: { ...world.rules, epoch: 1 } }));
  const otherSeats = { ...world.rules, epoch: 2, seatSet: hash('dev', 'other seats') };
  const changed = await readsOf(() => tables.follow({ chain, rules: otherSeats }));
  await tables.stop();
  await tables.close();
  rmSync(folder, { recursive: true });
  // One read finds the changed tables, and one the drawn lanes.
  expect(idle).toBe(2);
  for (const all of [atStart, changed]) {
    expect(all).toBeGreaterThan(count);
    expect(all).toBeLessThan(5 * count);
  }
  const listed = [...tables.queries.addresses('')];
  expect(listed).toEqual(
    tables.queries
      .list()
      .map(({ address }) => hex(address))
      .sort(),
  );
  expect([...tables.queries.addresses(listed[298]!, hex(world.address(0)))]).toEqual(
    listed.slice(298),
  );
  expect([...tables.queries.addresses('', hex(world.address(1)))]).toEqual([]);
});

type Forgery = { readonly listed?: Partial<ListedPage>; readonly extraBytes?: number };

test.each<[string, Forgery, number]>([
  ['as the state says', {}, 1],
  ['with more bytes in its list', { listed: { bytes: 60_000 } }, 0],
  ['with more rows in its list', { listed: { rows: 2 } }, 0],
  ['with a page that is longer than listed', { extraBytes: 1 }, 0],
])(
  'a holder stores and confirms only a version of the stated size: %s',
  async (_, forgery, count) => {
    const world = new TableWorld();
    const table = world.create();
    world.step([0, world.request(table, [['a', 1]], { isEdit: true })]);
    world.settle(table, 'storing');
    const [page] = world.host.pages(world.store.run(table).get()!.stage.root);
    const listed = { ...page!, name: hex(page!.cid), ...forgery.listed };
    const bytes = new Uint8Array(listed.bytes + (forgery.extraBytes ?? 0));
    const supply: Partial<PageSupply> = {
      setBases: () => {},
      list: async () => ({ pages: [listed], bytes: 100, count: 1 }),
      fetch: async (_of, wanted, _limits, take) => take(wanted.map(({ cid }) => ({ cid, bytes }))),
    };
    const stored: NamedPage[] = [];
    let settled = 0;
    let confirmations = 0;
    const seat = tableHolders(world.head(table), world.rules)[bucketOf(table, page!.prefix)]![0]!;
    const parts = {
      pageStore: {
        pin: async () => {},
        lacking: (_table: Uint8Array, pages: readonly ListedPage[]) => pages,
        put: async (_table: Uint8Array, pages: readonly NamedPage[]) => stored.push(...pages),
        hold: async () => stored.length > 0,
        settle: async () => void settled++,
      },
      supply,
      keys: world.keys.seat(seat),
      final: () => ({ chain: world.tip, rules: world.rules }),
      submit: () => confirmations++,
      failed: fail,
    };
    const keepings = { 1: pageKeeping(parts as never) };
    const holder = startHolder({ ...parts, keepings, followConversion: async () => {} } as never);
    holder.look(table);
    expect(await whenQuiet(() => settled)).toBeGreaterThan(0);
    await holder.stop();
    expect([stored.length, confirmations]).toEqual([count, count]);
  },
);
