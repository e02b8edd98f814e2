// Goal: a prefetch saves the later request for a page, and one that fails or hangs delays no reader.
// Method: a supply with an empty page store, whose peers are a function that counts its requests.
import { expect, test } from 'vitest';
import { wait } from '../../../../node/base/async.ts';
import type { PageFetcher } from '../../../../node/validator/tables/page-store/fetch.ts';
import { type TableSupplyDeps, tableSupply } from '../../../../node/validator/tables/supply.ts';
import { sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { TableWorld } from '../../../support/tables/world.ts';

const { rules } = new TableWorld();
const pages = ['log', 'patch'].map(utf8);
const cids = pages.map((page) => blobCid(page));
const of = { table: new Uint8Array(32), adversary: '1/5' } as const;
const { signal } = new AbortController();

const answer: PageFetcher = async (fetch) =>
  fetch.cids.map((cid) => pages.find((page) => sameBytes(blobCid(page), cid)) ?? null);

test.each<[string, PageFetcher, number]>([
  ['succeeds', answer, 1],
  ['finds nothing', async (fetch) => fetch.cids.map(() => null), 3],
  ['fails', () => Promise.reject(new Error('closed')), 3],
  ['hangs', () => new Promise(() => {}), 3],
])('two pages are read after a prefetch that %s', async (_, first, expectedCount) => {
  let count = 0;
  const pageStore = {
    has: () => false,
    read: async (_: unknown, asked: unknown[]) => asked.map(() => null),
  };
  const fetchPages: PageFetcher = (fetch) => (count++ === 0 ? first : answer)(fetch);
  const supply = tableSupply({
    pageStore,
    fetchPages,
    rules: () => rules,
  } as unknown as TableSupplyDeps);
  supply.prefetch(of, cids, signal);
  await wait(0);
  for (const [at, cid] of cids.entries()) {
    const read = supply.pages(of, [{ cid, prefix: null }], { signal, fetchTimeoutMs: 0 });
    expect(await read).toEqual([pages[at]]);
  }
  expect(count).toBe(expectedCount);
});

test('a node that catches up has few prefetches at once, and starts more when those have ended', async () => {
  const answers: (() => void)[] = [];
  const fetchPages: PageFetcher = ({ cids: asked }) =>
    new Promise((resolve) => answers.push(() => resolve(asked.map(() => null))));
  const supply = tableSupply({
    pageStore: { has: () => false },
    fetchPages,
    rules: () => rules,
  } as unknown as TableSupplyDeps);
  for (const _ of [0, 1]) {
    for (let group = 0; group < 500; group++)
      supply.prefetch(of, [blobCid(utf8(`${group}`))], signal);
    await wait(0);
    expect(answers.length).toBe(8);
    for (const end of answers.splice(0)) end();
    await wait(0);
  }
});
