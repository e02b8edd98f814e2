// Goal: a damaged block is replaced by the true one and by nothing else, and all damage is counted.
// Method: bits are flipped in a real database. Its only peer first lies, and then answers honestly.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Network } from '../../../../node/base/interfaces.ts';
import { watchDamage } from '../../../../node/validator/runtime/damage.ts';
import {
  readBlock,
  readCertificate,
  readHeight,
} from '../../../../node/validator/storage/chain/records.ts';
import { openLevelStore } from '../../../../node/validator/storage/level.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import {
  type SealedBlock,
  syncRequestCodec,
  syncResponseCodec,
} from '../../../../protocol/replica/wire.ts';
import { hiddenWorld } from '../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { damageRows } from '../../../support/storage/damage-rows.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';
import { storeBlocks } from '../../../support/storage/stored-chain.ts';

reachEveryLine('sync', linesElsewhere('sync', [[23, 23]]));

test('damaged and missing blocks are fetched again, and false ones are refused', async () => {
  const world = hiddenWorld(4);
  const { rules } = world;
  for (let height = 1; height <= 12; height++) world.block();
  const intact = openMemoryStore();
  await storeBlocks(world, intact, 0);
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-damage-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const written = await openLevelStore({ directory, network: rules.network });
  await storeBlocks(world, written, 0);
  const lost = [1, 10].map(
    (height) => ({ bucket: 'block', key: uint64(height), value: null }) as const,
  );
  await written.batch(lost, { durable: false }).finally(written.close);
  await damageRows(directory, 'block', [3, 4, 7]);
  await damageRows(directory, 'certificate', [5, 12]);

  const lies: ((block: SealedBlock) => SealedBlock | null)[] = [
    (block) => ({ ...block, items: [Uint8Array.of(1)] }),
    (block) => ({ ...block, signature: new Uint8Array(64) }),
    (block) => ({ ...block, header: { ...block.header, view: 99 } }),
    () => null,
  ];
  const request: Network['request'] = async (_peer, _protocol, body) => {
    const { hash } = syncRequestCodec.decode(body) as { hash: Uint8Array };
    const block = (await readBlock(intact, (await readHeight(intact, hash))!))!;
    return syncResponseCodec.encode({
      kind: 'block',
      block: lies.length > 0 ? lies.shift()!(block) : block,
    });
  };
  const network = { peers: () => ['peer'], request } as unknown as Network;
  const database = await openLevelStore({ directory, network: rules.network });
  const { store, start, stop, counts } = watchDamage({ store: database, rules, network }, 5);
  onTestFinished(() => stop().then(store.close));
  start(() => ({ first: 2, final: world.tip.header }));

  for (const height of [1, 2, 13]) await readBlock(store, height);
  expect(counts().unrepaired, 'pruned, intact and future blocks').toBe(0);
  for (const read of [
    () => readBlock(store, 3),
    () => store.range('block', { from: uint64(6) }),
    () => readCertificate(store, 5),
    () => readCertificate(store, 12),
  ])
    await expect(read()).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
  expect(await readBlock(store, 10)).toBeNull();
  await expect.poll(counts, { timeout: 30_000 }).toMatchObject({ repaired: 5, unrepaired: 1 });
  expect(await store.range('block', {})).toEqual(await intact.range('block', { from: uint64(2) }));
  expect(await readCertificate(store, 5)).toBeNull();
  // Without its last certificate, the store would fall back to an earlier block.
  await expect(readCertificate(store, 12)).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
});
