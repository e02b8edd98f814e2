// Goal: a start never signs with a key whose votes may be lost, a new network still starts, and a snapshot
// does not confirm a trust file.
// Method: real data directories in each state; scripted peers that report what they have.
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import type { Network } from '../../../../node/base/interfaces.ts';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { addressBook } from '../../../../node/validator/network/peers/address-book.ts';
import { peerIdOf } from '../../../../node/validator/network/peers/dial-peers.ts';
import { seatProof } from '../../../../node/validator/network/peers/seat-peers.ts';
import { makeKeys, readKey } from '../../../../node/validator/operator/keys.ts';
import { openLog } from '../../../../node/validator/operator/log.ts';
import { isNewNetwork } from '../../../../node/validator/operator/new-network.ts';
import {
  beginRestore,
  finishRestore,
  mayHaveLostVotes,
} from '../../../../node/validator/operator/restore.ts';
import { openSavedPeers } from '../../../../node/validator/operator/saved-peers.ts';
import { keepTrustRenewed } from '../../../../node/validator/operator/trust-renewal.ts';
import type { AnwansiNode } from '../../../../node/validator/runtime/node-interface.ts';
import { storeDirectoryOf } from '../../../../node/validator/runtime/resources.ts';
import { snapshotServer } from '../../../../node/validator/runtime/snapshots/serve.ts';
import { openLevelStore } from '../../../../node/validator/storage/level.ts';
import { genesisCodec } from '../../../../protocol/ledger/genesis.ts';
import { parseStateProof, stateProofCodec } from '../../../../protocol/receipt/state/proof.ts';
import {
  checkpointOf,
  devPolicy,
  formatTrust,
  parseTrust,
} from '../../../../protocol/receipt/trust/trust.ts';
import { changing } from '../../../support/ledger/changing-world.ts';
import { hiddenWorld } from '../../../support/ledger/world.ts';
import { renewalScene } from '../../../support/receipt/renewal-scene.ts';
import { proofOf } from '../../../support/receipt/state-proof-scene.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';
import { storeBlocks } from '../../../support/storage/stored-chain.ts';

reachEveryLine('sync', linesElsewhere('sync', [[21, 22]]));

const world = hiddenWorld(4);
world.block();
const { rules, genesis } = world;
const { network } = rules;
const log = openLog('silent', process.stderr);

async function initialized() {
  const root = await mkdtemp(join(tmpdir(), 'anwansi-restarts-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const paths = await operatorPaths(root);
  await makeKeys(paths);
  const { publicKey } = nativeKeys(await readKey(paths, paths.seatKey));
  const waits = () => mayHaveLostVotes(paths, network, publicKey, log);
  return { paths, publicKey, waits, directory: storeDirectoryOf(root) };
}

test('a key signs from its first start until its database is lost, and again after a restore', async () => {
  const { paths, publicKey, waits, directory } = await initialized();
  expect([await waits(), await waits()]).toEqual([false, false]);
  await rm(directory, { recursive: true });
  await makeKeys(paths);
  expect([await waits(), await waits()]).toEqual([true, true]);
  await finishRestore(paths, network, publicKey);
  expect(await waits()).toBe(false);
  await beginRestore(paths, network, log);
  expect(await waits()).toBe(true);
});

test('stored votes end the wait, but imported blocks and the marks of another key do not', async () => {
  const { paths, waits, directory } = await initialized();
  const other = await initialized();
  await copyFile(other.paths.unused, paths.unused);
  await finishRestore(paths, network, other.publicKey);
  const imported = await openLevelStore({ directory, network });
  await storeBlocks(world, imported, 0).finally(imported.close);
  expect(await waits()).toBe(true);
  const voted = await openLevelStore({ directory, network });
  await voted
    .batch([{ bucket: 'vote', key: network, value: network }], { durable: false })
    .finally(voted.close);
  expect(await waits()).toBe(false);
});

test.each([
  [['1 empty', '2 empty'], true],
  [['1 empty', '2 empty', '3 down', '9 full'], true],
  [['1 empty', '2 empty', '3 full'], false],
  [['1 empty', '2 down'], 'waits'],
  [['0 empty', '1 empty', '1 empty twin', '9 empty'], 'waits'],
])('whether the network is new for seat 0 with the peers %j: %s', async (peers, expected) => {
  const request: Network['request'] = async (peer, protocol, body) => {
    const [index, state] = peer.split(' ');
    const seat = genesis.seats[Number(index)];
    if (protocol === 'blob') return seatProof(network, peer, seat ? world.holder(seat) : null);
    if (state === 'down') throw new Error('no answer');
    const store = openMemoryStore();
    if (state === 'full') await storeBlocks(world, store, 0);
    return snapshotServer(store).answer(body);
  };
  const own = genesis.seats[0]!.publicKey;
  const outcome = isNewNetwork(
    { peers: () => peers, request },
    rules,
    own,
    AbortSignal.abort('waits'),
  );
  expect(await outcome.catch((reason: unknown) => reason)).toBe(expected);
});

test('saved addresses are read back, and damaged lines are skipped', async () => {
  const { paths } = await initialized();
  const peer = await peerIdOf(network);
  const address = `/ip4/127.0.0.1/tcp/9/p2p/${peer}`;
  const saved = await openSavedPeers(paths.peers, log);
  saved.save(['nonsense', address.replace('ip4', 'ip5'), address]);
  await saved.flush();
  const book = addressBook(() => false, await openSavedPeers(paths.peers, log));
  expect(book.peers().flatMap(book.of).map(String)).toEqual([address]);
});

test.each([
  { firstEpoch: 0, confirmedEpoch: undefined },
  { firstEpoch: 1, confirmedEpoch: 0 },
])(
  'an old trust file is confirmed only without a gap: blocks from epoch $firstEpoch',
  async ({ firstEpoch, confirmedEpoch }) => {
    const { paths } = await initialized();
    const { first, honest } = renewalScene();
    const { final: header, genesis } = parseStateProof(honest.lateProof);
    await writeFile(paths.trust, formatTrust(first));
    const node = {
      rules: { network: first.network, genesis: genesisCodec.decode(genesis) },
      history: { start: () => 1 },
      block: async () => ({ block: { header: { epoch: firstEpoch } } }),
      stateProof: async () => honest.lateProof,
      watch: (listener: (event: unknown) => void) => {
        listener({ kind: 'final', chain: { header } });
        return () => undefined;
      },
    } as unknown as AnwansiNode;
    await keepTrustRenewed(node, paths.trust, log)();
    const { renewed } = parseTrust(await readFile(paths.trust, 'utf8'));
    expect([renewed?.epoch, renewed?.confirmed?.epoch]).toEqual([header.epoch, confirmedEpoch]);
  },
);

test.each([
  { stepMs: 4_000, isRenewed: false },
  { stepMs: 86_400_000, isRenewed: true },
])('a trust file is renewed within its epoch only after a jump: $stepMs ms', async (one) => {
  const { paths } = await initialized();
  const world = changing(4, 3);
  world.block([], { stepMs: one.stepMs });
  await writeFile(paths.trust, formatTrust(checkpointOf(world.genesis, devPolicy)));
  const node = {
    rules: world.rules,
    history: { start: () => 1 },
    block: async () => ({ block: world.tip }),
    stateProof: async (key: Uint8Array) => stateProofCodec.encode(proofOf(world, key)),
    watch: (listener: (event: unknown) => void) => {
      listener({ kind: 'final', chain: world.tip });
      return () => undefined;
    },
  } as unknown as AnwansiNode;
  await keepTrustRenewed(node, paths.trust, log)();
  const { renewed } = parseTrust(await readFile(paths.trust, 'utf8'));
  const current = { epoch: 0, timeMs: world.tip.header.timeMs, changes: [] };
  expect(renewed).toEqual(one.isRenewed ? current : undefined);
});
