// Goal: a store without its implied certificates still lets a peer sync from any height, or take a snapshot.
// Method: a chain of rules 7 in a memory store for the answers, and made-up blocks for the limits.
import { expect, test } from 'vitest';
import { answerSync } from '../../../../node/validator/runtime/sync.ts';
import {
  delayedCount,
  impliedCertificates,
  stretchBytesMin,
} from '../../../../node/validator/storage/chain/implied-certificates.ts';
import {
  readBlock,
  readCertificate,
  readUint64,
} from '../../../../node/validator/storage/chain/records.ts';
import type { Header } from '../../../../protocol/ledger/header.ts';
import type { ReplicaState } from '../../../../protocol/replica/state.ts';
import {
  type SealedBlock,
  sealedBlockCodec,
  syncRequestCodec,
  syncResponseCodec,
} from '../../../../protocol/replica/wire.ts';
import { fakeWorld } from '../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';
import { manifestOf, serving, storeBlocks } from '../../../support/storage/stored-chain.ts';

reachEveryLine('storage', linesElsewhere('storage', [[47, 47]]));

const top = 100;
const heights = Array.from({ length: top }, (_, at) => at + 1);
const world = fakeWorld(4, 47, { version: 7 });
while (world.tip.header.height < top) world.block([]);

async function storedChain() {
  const store = openMemoryStore();
  await storeBlocks(world, store, 0);
  const implied = impliedCertificates();
  const thin = async (): Promise<void> => {
    for (const height of heights) {
      const blocks = [(await readBlock(store, height))!];
      await store.batch(implied({ blocks, overrun: [] }), { durable: false });
    }
  };
  return { store, thin };
}

test('a peer on the slowest line gets certified blocks from every height', async () => {
  const { store, thin } = await storedChain();
  await thin();
  expect((await store.range('certificate', {})).length).toBeLessThanOrEqual(delayedCount + 4);
  for (const height of heights.slice(-delayedCount))
    expect(await readCertificate(store, height)).not.toBeNull();
  for (const from of heights) {
    const request = syncRequestCodec.encode({ kind: 'final', from });
    const state = { final: world.tip } as ReplicaState;
    const answer = syncResponseCodec.decode(await answerSync(state, store, request, 0));
    if (answer.kind !== 'final') throw new Error('another answer than asked for');
    expect(answer.certificate).toEqual(world.certificate(answer.blocks.at(-1)!.header.height));
    const sizes = answer.blocks.map((block) => sealedBlockCodec.encode(block).length);
    expect(sizes.reduce((sum, size) => sum + size)).toBeLessThanOrEqual(stretchBytesMin);
  }
});

test('a state that is held for a snapshot keeps its certificate', async () => {
  const { store, thin } = await storedChain();
  const chain = world.chains[20]!;
  const held = serving(store, chain);
  const other = serving(store, chain);
  await held({
    kind: 'state',
    block: chain.hash,
    path: new Uint8Array(32),
    depth: 0,
    hash: chain.header.stateRoot,
  });
  await thin();
  expect((await manifestOf(held, world.rules)).header).toEqual(chain.header);
  await expect(manifestOf(other, world.rules)).rejects.toThrow();
});

type Finalized = Parameters<ReturnType<typeof impliedCertificates>>[0];

const blockAt = (
  height: number,
  fields: Partial<Header> = {},
  items: Uint8Array[] = [],
): SealedBlock => ({
  header: { ...world.tip.header, height, ...fields },
  signature: new Uint8Array(64),
  items,
});

/** The heights whose certificates are deleted if `change` replaces some of the empty blocks. */
function deleted(change: (height: number) => Partial<Finalized>): readonly number[] {
  const implied = impliedCertificates();
  return heights
    .flatMap((height) => implied({ blocks: [blockAt(height)], overrun: [], ...change(height) }))
    .map(({ key }) => readUint64(key));
}

test.each<[string, (height: number) => Partial<Finalized>]>([
  ['a new epoch', (height) => ({ blocks: [blockAt(height, { epoch: height > 10 ? 2 : 1 })] })],
  ['a gap in the history', (height) => ({ blocks: [blockAt(height > 10 ? height + 5 : height)] })],
  [
    'a block without a certificate of its own',
    (height) => ({ overrun: height === 11 ? [blockAt(12)] : [] }),
  ],
  [
    'a large block',
    (height) => ({
      blocks: [blockAt(height, {}, height === 11 ? [new Uint8Array(stretchBytesMin)] : [])],
    }),
  ],
])('keeps the certificate before %s', (_, change) => {
  expect(deleted(() => ({}))).toContain(10);
  expect(deleted(change)).toContain(9);
  expect(deleted(change)).not.toContain(10);
});

test('keeps every certificate under released rules', () => {
  expect(deleted((height) => ({ blocks: [blockAt(height, { version: 6 })] }))).toEqual([]);
});
