// Goal: a snapshot never replaces a final block of the node, whether it is downloaded or imported.
// Method: two chains from one genesis that share their first blocks; honest, lying and pruned peers.
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Store } from '../../../../../node/base/interfaces.ts';
import { NetworkError } from '../../../../../node/validator/network/error.ts';
import {
  acceptAncestry,
  askAncestry,
} from '../../../../../node/validator/runtime/snapshots/ancestry.ts';
import type { AskSnapshot } from '../../../../../node/validator/runtime/snapshots/assemble.ts';
import {
  type SnapshotEvent,
  snapshotCatchUp,
} from '../../../../../node/validator/runtime/snapshots/catch-up.ts';
import {
  exportSnapshot,
  importSnapshot,
} from '../../../../../node/validator/runtime/snapshots/file.ts';
import { installStaged } from '../../../../../node/validator/runtime/snapshots/install.ts';
import type { SnapshotNetwork } from '../../../../../node/validator/runtime/snapshots/peers.ts';
import { readFinalHeight } from '../../../../../node/validator/storage/chain/recovery.ts';
import { snapshotRequestCodec } from '../../../../../protocol/snapshot/wire.ts';
import { hiddenWorld } from '../../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../../support/spec/lines.ts';
import { openMemoryStore } from '../../../../support/storage/memory-store.ts';
import {
  copySnapshot,
  genesisTrust,
  manifestOf,
  serving,
  storeBlocks,
} from '../../../../support/storage/stored-chain.ts';

reachEveryLine('sync', linesElsewhere('sync', [[20, 20]]));

const lastShared = 20;
const ours = hiddenWorld(4);
const theirs = hiddenWorld(4);
const { rules } = ours;
for (let height = 1; height <= 300; height++) {
  ours.block([], { stepMs: 2_000 });
  theirs.block([], { stepMs: height <= lastShared ? 2_000 : 1_999 });
}

async function storeUpTo(height: number, world = ours): Promise<Store> {
  const store = openMemoryStore();
  await storeBlocks(world, store, 0, height);
  return store;
}
const same = serving(await storeUpTo(300), ours.tip);
const other = serving(await storeUpTo(300, theirs), theirs.tip);

async function pruned(ask: AskSnapshot, world = ours): Promise<AskSnapshot> {
  const store = openMemoryStore();
  await copySnapshot(ask, store, rules);
  return serving(store, world.tip);
}

/** The event that ends a search. `reason` is the peer's answer to a request for blocks. */
async function download(store: Store, ask: AskSnapshot, reason = 'NETWORK_BUSY') {
  const { promise, resolve } = Promise.withResolvers<SnapshotEvent>();
  const network: SnapshotNetwork = {
    peers: () => ['peer'],
    request: (peer, protocol, body) =>
      protocol === 'sync'
        ? Promise.reject(new NetworkError({ code: 'NETWORK_REFUSED', peer, reason }))
        : ask(snapshotRequestCodec.decode(body)),
  };
  const catchUp = snapshotCatchUp(
    { store, rules, network },
    {
      trust: async () => genesisTrust(rules),
      takeDownloaded: () => null,
      report: (event) => event.kind === 'downloading' || resolve(event),
    },
  );
  await catchUp.beforeReplay(ours.chains[await readFinalHeight(store)]!.header);
  const event = await promise.finally(catchUp.stop);
  expect(catchUp.isFinishing()).toBe(event.kind === 'complete');
  return event;
}
const otherChain = { code: 'SNAPSHOT_OTHER_CHAIN' };

test('a peer proves descent or a fork at any height, and cannot mix the two chains', async () => {
  const store = openMemoryStore();
  const mixing: AskSnapshot = (request) =>
    (request.kind === 'history' && request.height === 300 ? other : same)(request);
  for (const height of [1, 2, 3, 15, 16, 20, 21, 22, 31, 32, 100, 255, 256, 298, 299]) {
    await storeBlocks(ours, store, await readFinalHeight(store), height);
    const found = (ask: AskSnapshot, { tip } = theirs) =>
      askAncestry(ask, { store, rules }, height, tip.header);
    expect(await found(same, ours)).toBe('descends');
    expect(await found(other)).toBe(height <= lastShared ? 'descends' : 'forked');
    if (height > lastShared) expect(await found(mixing)).not.toBe('descends');
  }
});

test('a download of another chain is refused, even if the fork appears during or after it', async () => {
  expect(await download(await storeUpTo(21), other)).toMatchObject({
    kind: 'forked',
    reason: otherChain,
  });

  const during = await storeUpTo(20);
  const slow: AskSnapshot = async (request) => {
    if (request.kind === 'state') await storeBlocks(ours, during, 20, 21);
    return other(request);
  };
  expect(await download(during, slow)).toMatchObject({ kind: 'failed', reason: otherChain });

  const after = await storeUpTo(20);
  expect(await download(after, other)).toMatchObject({ kind: 'complete' });
  await storeBlocks(ours, after, 20, 21);
  expect(await installStaged(after, rules, null)).toBeNull();
  expect(await download(after, same)).toMatchObject({ kind: 'complete', warning: null });
  await installStaged(after, rules, null);
  expect(await readFinalHeight(after)).toBe(300);
});

test('a download without a proof needs peers that have pruned, and signers with bonds', async () => {
  const ask = await pruned(same);
  const store = await storeUpTo(40);
  expect(await download(store, ask)).toMatchObject({ kind: 'refused' });
  expect(await download(store, await pruned(other, theirs), 'HISTORY_NOT_KEPT')).toMatchObject({
    kind: 'forked',
  });
  expect(await download(store, ask, 'HISTORY_NOT_KEPT')).toMatchObject({
    kind: 'complete',
    warning: expect.stringContaining('could not be checked'),
  });
  const manifest = await manifestOf(same, rules);
  const former = { ...manifest, signers: { ...manifest.signers, mayHaveLeft: true } };
  expect(() => acceptAncestry('unknown', former, 40, 'peer')).toThrow(/nothing links/);
  expect(acceptAncestry('unknown', former, 40, 'file')).toContain('could not be checked');
  expect(acceptAncestry('descends', former, 40, 'peer')).toBeNull();
});

test.each([
  { height: 40, warning: expect.any(String) },
  { height: 290, warning: null },
])('a node at height $height imports only a file of its own chain', async ({ height, warning }) => {
  const folder = await mkdtemp(join(tmpdir(), 'anwansi-ancestry-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const store = await storeUpTo(height);
  const load = async (ask: AskSnapshot) => {
    const output = await open(join(folder, 'file'), 'w');
    await exportSnapshot(ask, rules, output).finally(() => output.close());
    const input = await open(join(folder, 'file'));
    return importSnapshot(input, store, rules, genesisTrust(rules)).finally(() => input.close());
  };
  await expect(load(other)).rejects.toMatchObject(otherChain);
  expect([await readFinalHeight(store), await store.range('snapshot', {})]).toEqual([height, []]);
  expect(await load(same)).toMatchObject({ warning });
});
