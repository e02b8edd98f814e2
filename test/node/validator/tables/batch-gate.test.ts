// Goal: an `apply` counts as available only if its batch and program are stored locally, and one peer's
// bogus batches do not delay another peer's batches.
// Method: the gate over a fake blob store, with peers that either deliver a blob or never answer.
import { expect, test } from 'vitest';
import { wait } from '../../../../node/base/async.ts';
import { createBatchGate } from '../../../../node/validator/tables/batch-gate.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { bankId, type RequestChanges, TableWorld } from '../../../support/tables/world.ts';

const world = new TableWorld();
const batchOf = (name: string) => ({ cid: blobCid(utf8(name)), bytes: 10 });
const apply = (options: RequestChanges) => {
  const change = world.request(new Uint8Array(32), [['a', 1]], { isEdit: true, ...options });
  return world.signed(world.keys.account(0), { kind: 'table', change }).signed;
};

const stranger = (peer: string) => ({ peer, isSeat: false });

function scene() {
  const sizes = new Map([[hex(batchOf('here').cid), 10]]);
  const asked: (string | null)[] = [];
  const gate = createBatchGate({
    blobs: { storedBytes: (cid) => sizes.get(hex(cid)) ?? null },
    fetch: async ({ cid }, first, signal) => {
      asked.push(first);
      if (first?.startsWith('silent')) await wait(60_000, signal);
      if (!sizes.has(hex(cid))) sizes.set(hex(cid), 10);
    },
  });
  return { gate, asked };
}

test.each<[string, RequestChanges, boolean]>([
  ['a batch that is here', { batch: batchOf('here') }, false],
  ['no batch', { batch: null, each: '1' }, false],
  ['a batch that is missing', { batch: batchOf('other') }, true],
  ['a batch that is longer than declared', { batch: { ...batchOf('here'), bytes: 9 } }, true],
  ['a program that is missing', { batch: batchOf('here'), program: bankId }, true],
])('whether an apply lacks inputs: %s', (_, options, isLacking) => {
  expect(scene().gate.lacks(apply(options))).toBe(isLacking);
});

test('a peer with 128 bogus batches gets two fetches, and delays no other peer', async () => {
  const { gate, asked } = scene();
  const bogus = Array.from({ length: 128 }, (_, at) =>
    gate.bring(apply({ batch: batchOf(`bogus ${at}`) }), stranger('silent')),
  );
  expect(await gate.bring(apply({ batch: batchOf('real') }), stranger('honest'))).toBe(true);
  expect(await gate.bring(apply({ batch: { ...batchOf('real'), bytes: 9 } }), null)).toBe(false);
  expect(await bogus.at(-1)).toBe(false);
  await gate.stop();
  expect(asked.filter((peer) => peer === 'silent')).toHaveLength(2);
  expect(await Promise.all(bogus)).not.toContain(true);
});

test('strangers who stall large batches delay those of strangers, but not of seats or clients', async () => {
  const { gate, asked } = scene();
  const large = (name: string) => apply({ batch: { ...batchOf(name), bytes: 2 ** 21 } });
  const stalled = Array.from({ length: 8 }, (_, at) =>
    gate.bring(large(`bogus ${at}`), stranger(`silent ${at}`)),
  );
  const late = gate.bring(large('late'), stranger('honest'));
  expect(await gate.bring(large('of a seat'), { peer: 'seat', isSeat: true })).toBe(true);
  expect(await gate.bring(large('of a client'), null)).toBe(true);
  expect(asked).not.toContain('honest');
  await gate.stop();
  expect(await Promise.all([...stalled, late])).not.toContain(true);
});

test('peers without a seat share 256 waiting transactions, however many ids they use', async () => {
  const { gate, asked } = scene();
  const bogus = apply({ batch: batchOf('bogus') });
  const stall = (at: number) => gate.bring(bogus, stranger(`silent ${at}`));
  const bring = (name: string, isSeat: boolean) =>
    gate.bring(apply({ batch: batchOf(name) }), { peer: name, isSeat });
  const stalled = Array.from({ length: 255 }, (_, at) => stall(at));
  expect([await bring('a', false), await bring('b', false)], 'the twin').toEqual([true, true]);
  stalled.push(stall(255));
  expect([await bring('c', false), await bring('d', true)]).toEqual([false, true]);
  expect(asked).not.toContain('c');
  await gate.stop();
  await Promise.all(stalled);
});
