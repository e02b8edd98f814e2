// Goal: a peer that lacks blocks gets those that the node has, within the node's limits, and nothing
// else.
// Method: a real store with the blocks of a node that has run; requests of every kind, and a malformed
// one.

import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Store } from '../../../../node/base/interfaces.ts';
import type { AnwansiNode } from '../../../../node/validator/runtime/node.ts';
import { storeDirectoryOf } from '../../../../node/validator/runtime/resources.ts';
import { answerSync } from '../../../../node/validator/runtime/sync.ts';
import { readBlock, readCertificate } from '../../../../node/validator/storage/chain/records.ts';
import { openLevelStore } from '../../../../node/validator/storage/level.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { sha256, uint64 } from '../../../../protocol/crypto/hash.ts';
import { networkId } from '../../../../protocol/ledger/genesis.ts';
import { headerHash } from '../../../../protocol/ledger/header.ts';
import type { ReplicaState } from '../../../../protocol/replica/state.ts';
import {
  type SyncRequest,
  syncRequestCodec,
  syncResponseCodec,
} from '../../../../protocol/replica/wire.ts';
import { createMachines, type Machines } from '../../../support/nodes/in-process.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { until } from '../../../support/until.ts';

reachEveryLine('sync', linesElsewhere('sync', [[1, 6]]));

let machines: Machines;
let state: ReplicaState;
let store: Store;
beforeAll(async () => {
  machines = await createMachines(4);
  const nodes: readonly AnwansiNode[] = await machines.start([0, 1, 2, 3]);
  await until('blocks are final', () => nodes[0]!.state().final.header.height >= 8);
  await machines.stop();
  state = nodes[0]!.state();
  const directory = storeDirectoryOf(machines.directoryOf(0));
  store = await openLevelStore({ directory, network: networkId(machines.genesis) });
});
afterAll(async () => {
  await store.close();
  await machines.remove();
});

const ask = async (request: SyncRequest, from = store) =>
  syncResponseCodec.decode(await answerSync(state, from, syncRequestCodec.encode(request)));

test('returns a final block by its hash, and null for an unknown hash', async () => {
  const { header } = state.final;
  const found = await ask({ kind: 'block', hash: headerHash(header) });
  expect(found.kind === 'block' && found.block?.header).toEqual(header);
  expect(await ask({ kind: 'block', hash: sha256(uint64(1)) })).toEqual({
    kind: 'block',
    block: null,
  });
});

test('returns the blocks from the requested height, with a certificate for the last one', async () => {
  const found = await ask({ kind: 'final', from: 2 });
  if (found.kind !== 'final') throw new Error('another answer than asked for');
  expect(found.blocks.map(({ header }) => header.height)).toEqual(
    found.blocks.map((_, place) => place + 2),
  );
  expect(hex(found.certificate!.block)).toBe(hex(headerHash(found.blocks.at(-1)!.header)));
  expect(found.blocks.length).toBeGreaterThan(4);
});

test('returns no blocks if no certificate covers them', async () => {
  const without: Store = {
    ...store,
    get: (bucket, key) =>
      bucket === 'certificate' ? Promise.resolve(null) : store.get(bucket, key),
  };
  const found = await ask({ kind: 'final', from: 2 }, without);
  expect(found).toEqual({ kind: 'final', blocks: [], certificate: null });
});

test('stops at the end of an epoch, but includes the later blocks that made it final', async () => {
  // A block that became final through a later one has no certificate, but the highest block has one.
  const top = state.final.header.height;
  let height = 5;
  while (height < top && (await readCertificate(store, height)) === null) height++;
  const last = (await readBlock(store, height - 1))!;
  const certificate = (await readCertificate(store, height))!;
  const above = (await readBlock(store, height))!;
  const overrun = syncResponseCodec.encode({ kind: 'final', blocks: [above], certificate });
  const closed = hex(uint64(last.header.height));
  const ended: Store = {
    ...store,
    get: (bucket, key) =>
      hex(key) === closed && (bucket === 'overrun' || bucket === 'certificate')
        ? Promise.resolve(bucket === 'overrun' ? overrun : null)
        : store.get(bucket, key),
  };
  const found = await ask({ kind: 'final', from: 2 }, ended);
  if (found.kind !== 'final') throw new Error('another answer than asked for');
  expect(found.blocks.map(({ header }) => header.height)).toEqual(
    Array.from({ length: height - 1 }, (_, at) => at + 2),
  );
  expect(found.certificate).toEqual(certificate);
});

test('answers from memory for heights above the final block', async () => {
  const from = state.final.header.height + 1;
  expect(await ask({ kind: 'final', from })).toEqual({
    kind: 'final',
    blocks: [],
    certificate: null,
  });
});

test('rejects a malformed request', async () => {
  await expect(answerSync(state, store, Uint8Array.of(1, 2, 3))).rejects.toThrow();
});
