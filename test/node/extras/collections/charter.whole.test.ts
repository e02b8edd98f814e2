// Goal: forgetting frees space on disk and in IndexedDB, and survives a crash at any point. A peer with
// a memory cap sheds load where an uncapped one runs out of memory. A peer of the last release is told
// what it does not support.
// Method: real stores, a store that fails after some commits, Chromium, and processes with a small heap.
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, statSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import {
  type Collection,
  latest,
  memoryStore,
  type PeerStore,
  putBlob,
} from '../../../../node/extras/collections/index.ts';
import { folderStore, servePeer } from '../../../../node/extras/collections/node.ts';
import {
  forget,
  readCharter,
  revoke,
  setQuota,
} from '../../../../node/extras/collections/owner.ts';
import { makeCut, readCuts } from '../../../../node/extras/collections/react.ts';
import { randomBytes } from '../../../../node/extras/collections/store.ts';
import { swept } from '../../../../node/extras/collections/sweep.ts';
import { grantKey } from '../../../../protocol/collections/entry.ts';
import { charterListMax } from '../../../../protocol/collections/records.ts';
import { keepDraft } from '../../../../protocol/collections/verbs.ts';
import { chromiumPath, startChromium } from '../../../fixtures/browser/chromium.ts';
import { packageRoot } from '../../../support/cli/anwansi-process.ts';
import {
  converged,
  hand,
  heldBy,
  link,
  meet,
  testFolder,
  testPeer,
  valuesIn,
} from '../../../support/network/collection-peers.ts';

const timeLimit = { timeout: 120_000 };
const range = (count: number): number[] => [...Array(count).keys()];
const noise = (bytes: number): string => Buffer.from(randomBytes(bytes / 2)).toString('hex');

/** Writes `count` readings, makes a cut, waits until `copy` has both, and removes all but ten readings. */
async function age(
  collection: Collection,
  count: number,
  bytes: number,
  copy = collection,
): Promise<void> {
  await Promise.all(range(count).map((n) => collection.put(`${n}`, noise(bytes))));
  await makeCut(collection);
  await converged(collection, copy);
  await Promise.all(range(count - 10).map((n) => collection.remove(`${n}`)));
}

test('forgetting frees disk space for the owner and for a connected peer', async () => {
  const folders = [testFolder(), testFolder()];
  const peers = folders.map((folder) =>
    testPeer({ store: folderStore(folder), warn: expect.unreachable as never }),
  );
  const order = await peers[0]!.publicKey();
  const [owner, other, fresh] = [...peers, testPeer()].map((peer) =>
    peer.collection('c', latest, { order }),
  );
  const sizes = (): number[] =>
    folders.map((folder) =>
      readdirSync(join(folder, 'store')).reduce(
        // LevelDB may delete a log in the background.
        (sum, name) =>
          sum + (statSync(join(folder, 'store', name), { throwIfNoEntry: false })?.size ?? 0),
        0,
      ),
    );
  link(peers[0]!, peers[1]!);
  await owner!.put('file', { blob: await putBlob(owner!, Buffer.from(noise(60_000))) });
  await owner!.remove('file');
  await age(owner!, 500, 4_000, other);
  await converged(owner!, other!);
  const [before, values] = [sizes(), await valuesIn(owner!)];
  await forget(owner!, { blobs: true });
  await converged(owner!, other!);
  await swept(other!.replicator);
  for (const [at, bytes] of sizes().entries()) expect(bytes).toBeLessThan(before[at]! / 25);
  await hand(other!, fresh!);
  expect(await valuesIn(fresh!)).toEqual(values);
  expect((await readCuts(fresh!)).map(({ entries }) => entries.length)).toEqual([10, 0]);
});

test('a crash at any commit of forgetting loses nothing, and the next start completes it', async () => {
  const outcomes = new Set<string>();
  for (let commits = 0, hasCrashed = true; hasCrashed; commits++) {
    const disk = memoryStore();
    let left = Infinity;
    const store: PeerStore = {
      ...disk,
      exclusive: (work) =>
        disk.exclusive((records) =>
          work((id) => ({
            ...records(id),
            commit: (changes) =>
              left-- > 0 ? records(id).commit(changes) : Promise.reject('crash'),
          })),
        ),
    };
    const peer = testPeer({ store, warn: () => {} });
    const terms = { order: await peer.publicKey() };
    const first = peer.collection('c', latest, terms);
    await age(first, 600, 8);
    const values = await valuesIn(first);
    left = commits;
    hasCrashed = await forget(first).then(
      () => false,
      () => true,
    );
    await peer.close();
    const removals = async (one: Collection) =>
      (await heldBy(one)).filter(({ value }) => value === null).length;
    const again = testPeer({ store: disk }).collection('c', latest, terms);
    expect(await valuesIn(again)).toEqual(values);
    await expect.poll(() => removals(again)).toBe(commits === 0 ? 590 : 0);
    expect(await readCuts(again)).toHaveLength(commits === 0 ? 1 : 2);
    outcomes.add(`${commits}`);
  }
  expect(outcomes.size).toBeGreaterThan(5);
});

test('the list of forgotten keys is dropped on request, and the keys still stay forgotten', async () => {
  const peers = [testPeer(), testPeer(), testPeer()];
  const order = await peers[0]!.publicKey();
  const [owner, apart, fresh] = peers.map((peer) => peer.collection('c', latest, { order }));
  await Promise.all(range(20).map((n) => apart!.put(`${n}`, n)));
  await hand(apart!, owner!);
  await Promise.all(range(1_000).map((n) => n < 20 || owner!.put(`${n}`, n)));
  await Promise.all(range(1_000).map((n) => n < 10 || owner!.remove(`${n}`)));
  const bytes = (keys: boolean) =>
    forget(owner!, { keys }).then(async () => (await owner!.status()).bytes);
  for (const _ of range(2)) expect(await bytes(false)).toBeGreaterThan(16 * 990);
  expect(await bytes(true)).toBeLessThan(8_000);
  await apart!.put('new', 1);
  expect(await hand(apart!, owner!)).toHaveLength(10);
  await hand(owner!, fresh!);
  await hand(fresh!, apart!);
  for (const one of [apart!, fresh!]) expect(Object.keys(await valuesIn(one))).toHaveLength(11);
});

test('forgetting deletes the records in IndexedDB', async (context) => {
  if (chromiumPath === null) return context.skip('Chromium is not installed');
  const contents = `
    import { browserStore, latest, openPeer } from 'anwansi/replicate';
    import { forget } from 'anwansi/replicate/owner';
    import { makeCut } from 'anwansi/react';
    import { openDB } from 'idb';
    const bytes = async () =>
      (await (await openDB('anwansi/t')).getAll('records')).reduce((sum, one) => sum + one.length, 0);
    globalThis.run = async () => {
      const peer = openPeer({ store: browserStore('t') });
      const all = peer.collection('c', latest, { order: await peer.publicKey() });
      const keys = [...Array(300).keys()].map(String);
      await Promise.all(keys.map((key) => all.put(key, key.repeat(500))));
      await makeCut(all);
      await Promise.all(keys.slice(1).map(all.remove));
      const before = await bytes();
      await forget(all);
      return [before, await bytes(), (await all.get('0')).value.length];
    };`;
  const [script] = buildSync({
    stdin: { contents, resolveDir: packageRoot },
    bundle: true,
    write: false,
  }).outputFiles;
  const server = createServer((_request, response) => response.end()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const browser = await startChromium(chromiumPath);
  onTestFinished(() => browser.close().finally(() => server.close()));
  const page = await browser.context.newPage();
  await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  await page.evaluate(script!.text);
  const [before, after, length] = await page.evaluate<number[]>('run()');
  expect(after).toBeLessThan(before! / 40);
  expect(length).toBe(500);
});

test('with a cap of 64 MiB a flood of readings is shed; without one the process dies', () => {
  const flood = (cap: number) =>
    spawnSync(
      process.execPath,
      [
        '--max-old-space-size=64',
        join(packageRoot, 'test/fixtures/collections/sensors-flood.ts'),
        `${cap}`,
      ],
      { encoding: 'utf8', timeout: 100_000, cwd: testFolder() },
    );
  const capped = flood(2 ** 26);
  expect(capped.status, capped.stderr).toBe(0);
  const { stored, COLLECTION_BUSY: busy, COLLECTION_FULL: full, sum } = JSON.parse(capped.stdout);
  expect(stored + busy + full).toBe(100_000);
  expect(stored).toBeGreaterThan(8_000);
  expect(sum).toEqual({ S: 21 * stored, N: stored, T: 0 });
  expect(flood(Infinity).stderr).toContain('out of memory');
});

test('a peer of the second release syncs a charter, and is told what it does not support', async (context) => {
  const folder = testFolder();
  const unpack = 'git archive 4a8ff12 package.json node protocol contracts-sim | tar -xC "$0"';
  if (spawnSync('sh', ['-c', unpack, folder], { cwd: packageRoot }).status !== 0)
    return context.skip('this copy has no history');
  symlinkSync(join(packageRoot, 'node_modules'), join(folder, 'node_modules'));
  const file = join(folder, 'old.mjs');
  buildSync({
    entryPoints: [join(folder, 'node/replicate/index.ts')],
    bundle: true,
    format: 'esm',
    outfile: file,
  });
  const released: typeof import('../../../../node/extras/collections/index.ts') = await import(
    file
  );
  const peer = testPeer();
  const oldPeer = released.openPeer();
  onTestFinished(oldPeer.close);
  const terms = { order: await peer.publicKey() };
  const [owner, old] = [peer, oldPeer].map((one) => one.collection('c', latest, terms));
  const server = await servePeer(peer, { port: 0 });
  onTestFinished(server.close);
  oldPeer.connect(released.webSocket(server.url));
  const refusal = async () => (await old!.status()).peers[0]?.refusal?.reason;
  await setQuota(owner!, 9_999);
  await old!.put('k', 1);
  await converged(owner!, old!);
  await owner!.remove('k');
  await converged(owner!, old!);
  expect(await refusal()).toBeUndefined();
  await forget(owner!);
  await expect.poll(refusal, timeLimit).toMatch(/update any peer/);
  await old!.put('later', 2);
  await expect.poll(() => valuesIn(owner!), timeLimit).toEqual({ later: 2 });
  await revoke(owner!, await oldPeer.publicKey());
  const told: unknown[] = [];
  old!.watchStatus(({ peers }) => told.push(peers[0]?.refusal?.code));
  await old!.put('last', 3);
  await expect.poll(() => told, timeLimit).toContain('COLLECTION_NOT_WRITER');
  expect(await valuesIn(owner!)).toEqual({ later: 2 });
});

test('a restored backup may forget only if it takes over', async () => {
  const original = testFolder();
  const backup = testFolder();
  const forgetIn = async (folder: string, options = {}): Promise<number> => {
    const peer = testPeer({ store: folderStore(folder) });
    const one = peer.collection('c', latest, { order: await peer.publicKey() });
    await one.put(folder, 1);
    return forget(one, options).finally(peer.close);
  };
  expect(await forgetIn(original)).toBe(1);
  execFileSync('cp', ['-a', `${original}/.`, backup]);
  await expect(forgetIn(backup)).rejects.toMatchObject({ code: 'COLLECTION_OTHER_STORE' });
  expect(await forgetIn(original)).toBe(1);
  expect(await forgetIn(backup, { takeOver: true })).toBe(2);
});

test('a writer that has granted more keys than a charter can list can still be revoked', async () => {
  const peers = range(5).map(() => testPeer());
  const keys = await Promise.all(peers.map((peer) => peer.publicKey()));
  const terms = { order: keys[0]!, writers: keys.slice(0, 3) };
  const [owner, honest, flooder, guest, puppet] = peers.map((peer) =>
    peer.collection('c', latest, terms),
  ) as [Collection, Collection, Collection, Collection, Collection];
  await honest.grant(keys[3]!);
  await flooder.grant(keys[4]!);
  for (const [from, to] of [
    [honest, guest],
    [flooder, puppet],
  ] as const) {
    await hand(from, to);
    await to.put(to === guest ? 'guest' : 'puppet', 1);
    // The grant has to arrive before the entry, which may have the same timestamp.
    await hand(from, owner);
    await hand(to, owner);
    if (to === puppet) await makeCut(owner);
  }
  const madeUp = range(charterListMax).map((n) => n.toString(16).padStart(64, '0'));
  await Promise.all(
    madeUp.map((key) => flooder.replicator.write(keepDraft(grantKey(key), 'true'))),
  );
  await meet([peers[0]!, peers[2]!], owner, flooder);

  await revoke(owner, keys[2]!);
  const { revoked, writers } = await readCharter(owner);
  expect(revoked).toEqual([keys[2]]);
  expect(Object.keys(writers).sort()).toEqual(keys.toSorted());
  await meet(peers, owner, honest);
  expect(await valuesIn(honest)).toEqual({ guest: 1, puppet: 1 });
  expect((await readCuts(honest)).map(({ entries }) => entries.length)).toEqual([2]);
  await hand(owner, guest);
  await guest.put('guest', 2);
  expect(await hand(guest, owner)).toEqual([]);
});
