// Goal: a node finds its damaged pages, releases a page only when all its holders have it, and accepts
// only lost, genuine pages from clients.
// Method: the real page store on the state of a bare ledger, with holders that answer from memory.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { pageKeeping, restorePage } from '../../../../node/validator/tables/legacy/keeping.ts';
import {
  type MaintenanceDeps,
  scrubTable,
  takeCensus,
} from '../../../../node/validator/tables/maintenance.ts';
import { openPageStore } from '../../../../node/validator/tables/page-store/page-store.ts';
import { answerTableRequest } from '../../../../node/validator/tables/page-store/requests.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { tableHolders } from '../../../../protocol/ledger/tables/storing.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { bucketOf } from '../../../../protocol/table/holders.ts';
import { TableWorld } from '../../../support/tables/world.ts';

const world = new TableWorld();
const table = world.create();
const bytes = utf8('["a",1]\n');
const page = { cid: blobCid(bytes), name: hex(blobCid(bytes)), prefix: '', bytes };
const holders = tableHolders(world.head(table), world.rules)[bucketOf(table, '')]!.map((seat) =>
  hex(world.rules.seats[seat]!.publicKey),
);

/** A node that has left its seat and still holds the page. `roles` describes the three new holders. */
async function formerHolder(roles: readonly string[] = []) {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-maintenance-'));
  const damaged: Uint8Array[] = [];
  const pageStore = await openPageStore({
    directory,
    blobs: { claim: () => {}, release: () => {} },
    retiredBytesMax: 0,
    damaged: (address) => damaged.push(address),
  });
  onTestFinished(() => pageStore.close().then(() => rmSync(directory, { recursive: true })));
  await pageStore.put(table, [page], { isHeld: true });
  const versions = { own: new Set([]), all: new Set([page.name]) };
  await pageStore.settle(table, { versions, runMs: 0, epoch: 0, timeMs: 0 });
  let { rules } = world;
  const final = () => ({ chain: world.tip, rules });
  const supply = { blob: async () => null, list: async () => ({ pages: [page] }) };
  const pages = pageKeeping({ pageStore, supply, final, released: () => {} } as never);
  const deps: MaintenanceDeps = {
    keepings: { 1: pages, 2: { has: () => false } as never },
    index: { list: () => [{ ...world.head(table), address: table }], store: () => world.store },
    keys: null,
    final,
    ask: async (key, body) => {
      const role = roles[holders.indexOf(key)];
      if (role === 'silent') return null;
      if (role === 'leaves') rules = { ...rules, seatSet: hash('dev', 'other seats') };
      const disk = {
        has: () => role !== 'lacks',
        read: async (_: Uint8Array, cids: readonly Uint8Array[]) =>
          cids.map(() => (role === 'lies' ? utf8('other') : bytes)),
      };
      return answerTableRequest(disk, () => bytes, body);
    },
    failed: (reason) => expect.unreachable(`${reason}`),
    signal: new AbortController().signal,
  };
  return { deps, pageStore, damaged, directory };
}

test.each([
  ['has has has', 0, 0, 0],
  ['has has lacks', 1, 0, 1],
  ['has silent has', 1, 0, 1],
  ['lies has has', 0, 0, 1],
  ['has has leaves', 0, 0, 1],
  ['lacks silent lacks', 1, 1, 1],
])('the census with the holders: %s', async (roles, underreplicated, unavailable, handingOver) => {
  const { deps, pageStore } = await formerHolder(roles.split(' '));
  expect(await takeCensus(deps)).toEqual({ underreplicated, unavailable, handingOver });
  await pageStore.expire(0);
  expect(pageStore.has(table, page.cid)).toBe(handingOver === 1);
});

test('the scrub keeps an intact page and reports a damaged one', async () => {
  const { deps, pageStore, damaged, directory } = await formerHolder();
  await scrubTable(deps, table);
  writeFileSync(join(directory, 'pages/0000000001.pages'), '["a",2]\n');
  expect([damaged, pageStore.has(table, page.cid)]).toEqual([[], true]);
  await scrubTable(deps, table);
  expect([damaged, pageStore.has(table, page.cid)]).toEqual([[table], false]);
});

test.each([
  ['restored', null, bytes],
  ['available', bytes, bytes],
  ['lost', null, utf8('["a",2]\n')],
])('an offered page is stored only if it is lost and genuine: %s', async (state, atPeers, sent) => {
  const { deps, pageStore } = await formerHolder();
  await pageStore.drop(table);
  const node = { ...deps, pageStore, supply: { pages: async () => [atPeers] } } as never;
  const offered = { ...page, bytes: sent };
  expect(await restorePage(node, { table, adversary: 'max' }, offered, deps.signal)).toBe(state);
  expect(pageStore.has(table, page.cid)).toBe(state === 'restored');
});
