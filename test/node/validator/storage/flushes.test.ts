// Goal: a store recovers from a failed `open`, but never reports success after a failed flush.
// Method: real stores, in which each call of `open` and each flush of one write fails in turn.
import files from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { failedFlush, trackFlush } from '../../../../node/base/flushes.ts';
import { systemError } from '../../../../node/base/system-error.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { findingsOf } from '../../../../node/validator/operator/health-checks.ts';
import { openFolder } from '../../../../node/validator/storage/blobs/blob-files.ts';
import { openPageStore } from '../../../../node/validator/tables/page-store/page-store.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { blobCid, formatCid } from '../../../../protocol/merkle/blob.ts';
import { hiddenWorld } from '../../../support/ledger/world.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';
import { loneKeeper, loneTable, TableHistory } from '../../../support/tables/lone-keeper.ts';

const { open } = files;
const root = temporaryFolder('flushes');
afterAll(() => removeTemporaryFolder(root));
afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});
const newFolder = (): Promise<string> => files.mkdtemp(join(root, 'store-'));
const bytes = utf8('["a",1]\n');
const cid = blobCid(bytes);

/** Each `write` resolves with a truthy value once the node may vote for its data, or claim it. */
const stores = {
  tries: async (directory: string) => {
    const history = new TableHistory();
    const { keeper, hold, close } = await loneKeeper(join(directory, 'tries'), history, {});
    history.change([['a', 1]]);
    await hold();
    return { write: async () => (await keeper.claim(loneTable))!.buckets.every(Boolean), close };
  },
  pages: async (directory: string) => {
    const blobs = { claim: () => {}, release: () => {} } as never;
    const pageStore = await openPageStore({
      directory,
      blobs,
      retiredBytesMax: 0,
      damaged: () => {},
    });
    const write = async () => {
      await pageStore.put(loneTable, [{ cid, bytes }], { isHeld: true });
      return pageStore.hold(loneTable, [hex(cid)]);
    };
    return { write, close: pageStore.close };
  },
  blobs: async (directory: string) => {
    const folder = await openFolder(directory);
    return { write: () => folder.write(formatCid(cid), bytes), close: async () => {} };
  },
};
const succeeds = (write: () => Promise<unknown>) => write().then(Boolean, () => false);

/** Writes twice, while one call fails. Counts the calls of that kind, and lists what was flushed. */
async function writeTwice(store: keyof typeof stores, kind: 'open' | 'flush', failing: number) {
  const directory = await newFolder();
  const { write, close } = await stores[store](directory);
  const flushed = new Set<string>();
  let count = 0;
  vi.spyOn(files, 'open').mockImplementation(async (path, ...rest) => {
    if (kind === 'open' && count++ === failing) throw systemError('EMFILE', 'open', `${path}`);
    const sync = async (): Promise<void> => {
      if (kind === 'flush' && count++ === failing) throw systemError('EIO', 'fsync', `${path}`);
      flushed.add(`${path}`.slice(directory.length).replace(/draft.*/, 'draft'));
    };
    return Object.assign(await open(path, ...rest), { sync, datasync: sync });
  });
  syncBuiltinESMExports();
  const results = [await succeeds(write)];
  const firstCount = count;
  results.push(await succeeds(write));
  const outcome = { results, firstCount, flushed: [...flushed].sort(), directory };
  await close();
  return outcome;
}

test.each(['tries', 'pages', 'blobs'] as const)('%s retry only a failed open', async (store) => {
  const { rules, tip } = hiddenWorld(4);
  const node = viewNode({ rules, chain: tip, seat: 0 });
  for (const kind of ['open', 'flush'] as const) {
    const healthy = await writeTwice(store, kind, -1);
    expect(healthy.results).toEqual([true, true]);
    expect(healthy.firstCount).toBeGreaterThan(0);
    for (let call = 0; call < healthy.firstCount; call++) {
      const { results, flushed, directory } = await writeTwice(store, kind, call);
      expect(results, `${kind} ${call}`).toEqual([false, kind === 'open']);
      const findings = await findingsOf({ node, peers: () => [], directory });
      const states = findings.filter(({ name }) => name === 'flush').map(({ state }) => state);
      expect(states).toEqual(kind === 'open' ? [] : ['failed']);
      if (kind === 'open') expect(flushed).toEqual(healthy.flushed);
    }
  }
});

test('a seat whose trie could not be flushed votes for no group', async () => {
  const { directory } = await writeTwice('tries', 'flush', 0);
  const { write, close } = await stores.pages(directory);
  await expect(write().finally(close)).rejects.toMatchObject({ code: 'STORE_FAILED' });
});

test.each([
  ['Input/output error', false],
  ['Too many open files', true],
])('a flush of the leases fails with "%s"', async (reason, recovers) => {
  const { write, close } = await stores.pages(await newFolder());
  const batch: () => { write: (options: { sync: boolean }) => Promise<void> } =
    ClassicLevel.prototype.batch;
  const spy = vi.spyOn(ClassicLevel.prototype, 'batch').mockImplementation(function (
    this: unknown,
  ) {
    const chained = batch.call(this);
    const real = chained.write.bind(chained);
    chained.write = (options) =>
      options.sync ? Promise.reject(new Error(`IO error: 000003.log: ${reason}`)) : real(options);
    return chained as never;
  });
  expect(await succeeds(write)).toBe(false);
  spy.mockRestore();
  expect(await succeeds(write)).toBe(recovers);
  await close();
});

test('a flush fails if it has overtaken one that fails', async () => {
  const path = await newFolder();
  const slow = Promise.withResolvers<void>();
  const both = [trackFlush(path, slow.promise), trackFlush(path, Promise.resolve())];
  setImmediate(() => slow.reject(systemError('EIO', 'fsync', path)));
  const ends = await Promise.allSettled(both);
  expect(ends.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  expect(failedFlush(`${path}-other`)).toBeNull();
});
