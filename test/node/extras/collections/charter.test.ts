// Goal: when the owner forgets, revokes or sets a quota, all peers reach the same state and no other
// value is lost.
// Method: real in-memory peers, which exchange entries in seeded orders and subsets.
import { expect, onTestFinished, test, vi } from 'vitest';
import { chooseGrants } from '../../../../node/extras/collections/grants.ts';
import {
  type Collection,
  getBlob,
  latest,
  memoryStore,
  type PeerOptions,
  putBlob,
  removeWins,
} from '../../../../node/extras/collections/index.ts';
import {
  forget,
  readCharter,
  revoke,
  setQuota,
} from '../../../../node/extras/collections/owner.ts';
import { makeCut, reactor, readCuts, rules } from '../../../../node/extras/collections/react.ts';
import { takeEntries, toSealedEntries } from '../../../../protocol/collections/collection.ts';
import { valuesAfter } from '../../../../protocol/collections/cut.ts';
import { grantKey } from '../../../../protocol/collections/entry.ts';
import { keepDraft } from '../../../../protocol/collections/verbs.ts';
import { sha256, uint64 } from '../../../../protocol/crypto/hash.ts';
import { chance } from '../../../simulation/random.ts';
import { hand, heldBy, testPeer, valuesIn } from '../../../support/network/collection-peers.ts';

/**
 * Creates one store per number, with that number's key. Key 0 is the owner, and has granted keys 1 and
 * 2.
 */
async function stores(numbers: readonly number[], algebra = latest, options: PeerOptions = {}) {
  const peers = numbers.map((n) => testPeer({ ...options, store: memoryStore(sha256(uint64(n))) }));
  const keys = await Promise.all(peers.map((peer) => peer.publicKey()));
  const terms = { order: keys[0]!, writers: [keys[0]!] };
  const all: Collection[] = peers.map((peer) => peer.collection('c', algebra, terms));
  for (const n of [1, 2]) if (numbers.includes(n)) await all[0]!.grant(keys[numbers.indexOf(n)]!);
  for (const one of all.slice(1)) await hand(all[0]!, one);
  return { all: all as [Collection, Collection, Collection, Collection, Collection], keys };
}

async function settle(all: readonly Collection[]): Promise<void> {
  for (let round = 0; round < 12; round++) {
    const roots = await Promise.all(all.map(async (one) => (await one.status()).root));
    if (new Set(roots).size === 1) return;
    for (const [at, one] of all.entries()) await hand(one, all[(at + 1) % all.length]!);
  }
  expect.unreachable('the roots stay different');
}

const code = (name: string) => ({ code: `COLLECTION_${name}` });
const removalsIn = async (one: Collection) =>
  (await heldBy(one)).filter(({ value }) => value === null).length;
const valuesAtCut = async (one: Collection, cut: number) =>
  valuesAfter(
    one.algebra,
    (await readCuts(one)).slice(0, cut).flatMap(({ entries }) => entries),
  );

function clock(): { ms: number } {
  const time = { ms: 1_800_000_000_000 };
  const now = vi.spyOn(Date, 'now').mockImplementation(() => time.ms++);
  onTestFinished(() => now.mockRestore());
  return time;
}

test.each([0, 1])('forgetting changes no value, on any peer (seed %i)', async (seed) => {
  clock();
  const run = async (forgets: boolean) => {
    const { below, percent } = chance(seed, 'forget');
    const { all } = await stores([0, 1, 2, 3]);
    const [owner] = all;
    for (let step = 1; step <= 60; step++) {
      const [one, key] = [all[below(3)]!, `k${below(8)}`];
      // Put a value first, because removing a key that has no value writes nothing.
      await one.put(key, step);
      if (percent(50)) await one.remove(key);
      if (percent(30)) await hand(all[below(3)]!, all[below(3)]!);
      if (step % 10 !== 0) continue;
      const cuts = (await makeCut(owner)).length;
      const [cut, before] = [Math.max(1, cuts - below(2)), await valuesAtCut(owner, cuts)];
      if (forgets && step % 20 === 0) await forget(owner, { cut });
      expect(await valuesAtCut(owner, cuts)).toEqual(before);
    }
    await settle(all);
    if (forgets) await forget(owner);
    else await makeCut(owner);
    await settle(all);
    const atCut = await valuesAtCut(all[3], Infinity);
    return { values: await valuesIn(all[3]), atCut, removals: await removalsIn(all[3]) };
  };
  const [kept, forgot] = [await run(false), await run(true)];
  expect(forgot.values).toEqual(kept.values);
  expect(forgot.atCut).toEqual(Object.values(forgot.values));
  expect(forgot.removals).toBeLessThan(kept.removals);
});

test('a peer that was offline keeps its new writes, and does not revive forgotten ones', async () => {
  const [owner, apart, fresh] = (await stores([0, 1, 3])).all;
  for (const key of ['gone', 'stays']) await apart.put(key, 1);
  await hand(apart, owner);
  await apart.put('unseen', 2);
  await owner.remove('gone');
  expect(await forget(owner)).toBe(1);
  expect(await removalsIn(owner)).toBe(0);
  expect(await hand(apart, owner)).toMatchObject([
    { reason: expect.stringMatching(/removed this entry/) },
  ]);
  await hand(apart, fresh);
  await settle([owner, apart, fresh]);
  for (const one of [owner, apart, fresh])
    expect(await valuesIn(one)).toEqual({ stays: 1, unseen: 2 });
  await apart.put('gone', 3);
  await hand(apart, owner);
  expect((await makeCut(owner)).map(({ entries }) => entries.length)).toEqual([1, 2]);
});

test('an entry that a full owner refused is not forgotten along with a later removal', async () => {
  const [owner, writer] = (await stores([0, 1])).all;
  for (const key of ['gone', 'refused']) await writer.put(key, 1);
  await writer.remove('gone');
  await hand(writer, owner, (held) => held.filter(({ key }) => key === 'gone'));
  await forget(owner);
  await hand(owner, writer);
  await settle([owner, writer]);
  expect([await valuesIn(owner), await removalsIn(writer)]).toEqual([{ refused: 1 }, 0]);
});

test('a write that has not reached the owner survives the forgetting of its key', async () => {
  const [owner, writer] = (await stores([0, 1])).all;
  for (const key of ['k', 'gone']) await writer.put(key, 1);
  await hand(writer, owner);
  await owner.remove('k');
  await writer.put('k', 2);
  await writer.remove('gone');
  await hand(writer, owner, (held) => held.filter(({ key }) => key === 'gone'));
  for (const _ of [1, 2]) await forget(owner);
  await hand(owner, writer);
  await settle([owner, writer]);
  expect([await valuesIn(owner), await removalsIn(writer)]).toEqual([{ k: 2 }, 0]);
});

test("a writer cannot get another's blob deleted by listing it as a cut or receipt, only its own", async () => {
  const [owner, writer] = (await stores([0, 1])).all;
  const ids = [await putBlob(owner, Uint8Array.of(1)), await putBlob(writer, Uint8Array.of(2))];
  for (const key of ['$cut/1', '$result/0'])
    await writer.replicator.write(keepDraft(key, JSON.stringify(ids)));
  await hand(writer, owner);
  await forget(owner);
  expect(await Promise.all(ids.map((id) => getBlob(owner, id)))).toEqual([Uint8Array.of(1), null]);
});

test('an entry of a revoked key that arrives right after the charter replaces nothing', async () => {
  const { all, keys } = await stores([0, 1]);
  const [owner, revoked] = all;
  await owner.put('k', 'only copy');
  await hand(owner, revoked);
  await revoked.put('k', 'late');
  const late = await revoked.replicator.read('k');
  const sealed = await revoked.replicator.transact(({ draft }) => toSealedEntries(draft, late));
  const { replicator } = owner;
  const transact = replicator.transact.bind(replicator);
  vi.spyOn(replicator, 'transact').mockImplementation(async (work) => {
    await transact(function* (scope) {
      if (yield* scope.draft.get('place', '$owner/head')) yield* takeEntries(scope, sealed);
    });
    return transact(work);
  });
  await revoke(owner, keys[1]!);
  expect(await valuesIn(owner)).toEqual({ k: 'only copy' });
});

test.each([false, true])(
  "of two stores' charters, the one that forgets wins, with a warning (amended: %s)",
  async (isAmended) => {
    clock();
    const warn = vi.fn();
    const { all, keys } = await stores([0, 0, 1], latest, { warn });
    const [first, second] = all;
    await first.put('gone', 1).then(() => hand(first, second));
    await first.remove('gone').then(() => forget(first));
    await revoke(second, keys[2]!);
    if (isAmended) await setQuota(first, 9_999);
    await settle(all);
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/two stores/)]]);
    expect(await valuesIn(second)).toEqual({});
    await second.put('k', 1);
    expect(await makeCut(second)).toHaveLength(2);
  },
);

test('a removal that hides a concurrent value is not forgotten', async () => {
  const [owner, other] = (await stores([0, 1], removeWins)).all;
  await owner.put('k', 1).then(() => owner.remove('k'));
  await other.put('k', 2);
  await hand(other, owner);
  await forget(owner);
  expect([await valuesIn(owner), await valuesAtCut(owner, 1)]).toEqual([{}, []]);
});

test('blobs are deleted only on request, and not if a value refers to them, even an offline one', async () => {
  const { all, keys } = await stores([0, 1]);
  const [owner, apart] = all;
  const contents = [1, 2, 3].map((n) => new Uint8Array(40_000).fill(n));
  const ids = await Promise.all(contents.map((bytes) => putBlob(owner, bytes)));
  await owner.put('named', { blob: ids[0] });
  await hand(owner, apart);
  await apart.put('again', { blob: await putBlob(apart, contents[1]!) });
  const has = (one: Collection) => Promise.all(ids.map(async (id) => !!(await getBlob(one, id))));
  await forget(owner);
  expect(await has(owner)).toEqual([true, true, true]);
  await forget(owner, { blobs: true });
  expect(await has(owner)).toEqual([true, false, false]);
  await settle([owner, apart]);
  expect(await has(owner)).toEqual([true, true, false]);
  await putBlob(apart, contents[2]!).then(() => hand(apart, owner));
  await forget(owner, { blobs: true });
  expect(await has(owner)).toEqual([true, true, true]);
  await revoke(owner, keys[1]!).then(() => forget(owner, { blobs: true }));
  expect(await has(owner)).toEqual([true, true, false]);
});

test('forgetting preserves what rules have settled, or is refused', async () => {
  const [owner, fresh] = (await stores([0, 3])).all;
  const ship = rules({ ship: { takes: ['order', 'stock'], gives: (to) => [['shipment', to]] } });
  for (const fact of [
    ['order', 'ada'],
    ['order', 'bo'],
    ['stock', 7],
  ])
    await owner.put(`${fact[1]}`, fact).then(() => makeCut(owner));
  const before = await reactor(owner, ship).settled();
  await forget(owner);
  await hand(owner, fresh);
  expect(await reactor(fresh, ship).settled()).toEqual(before);
  await owner.remove('ada');
  await expect(forget(owner)).rejects.toMatchObject(code('NOT_FORGOTTEN'));
  await forget(owner, { facts: true });
  expect((await reactor(owner, ship).settled()).given).toMatchObject([{ body: 'bo' }]);
});

test('forgetting frees space in a full collection', async () => {
  const [owner] = (await stores([0], latest, { bytesMax: 10_000 })).all;
  const cycle = (n: number) => owner.put(`${n}`, n).then(() => owner.remove(`${n}`));
  const fill = async () => {
    for (let n = 0; n < 100; n++) await cycle(n);
  };
  await expect(fill()).rejects.toMatchObject(code('FULL'));
  await expect(makeCut(owner)).rejects.toMatchObject(code('FULL'));
  await forget(owner);
  await cycle(-1);
  expect((await owner.status()).bytes).toBeLessThan(3_000);
});

test.each([0, 1, 2])(
  'a revoked key keeps only the writes that the owner saw, in any sync order (seed %i)',
  async (seed) => {
    const time = clock();
    const { below, percent } = chance(seed, 'revoke');
    const { all, keys } = await stores([0, 1, 2, 3, 1]);
    const [owner, revoked, honest, puppet, backdater] = all;
    await honest.put('theirs', 'honest');
    await revoked.put('early', 1);
    await settle(all);
    await revoked.put('early', 2);
    await revoked.remove('theirs');
    await revoked.grant(keys[3]!);
    await hand(revoked, puppet);
    await puppet.put('puppet', 1).then(() => puppet.grant(keys[3]!));
    await revoke(owner, keys[1]!);
    time.ms -= 10 ** 9;
    await backdater.put('backdated', 1);
    time.ms += 10 ** 9;
    await hand(puppet, honest);
    expect(await valuesIn(honest)).toEqual({ early: 2, puppet: 1 });
    for (let step = 0; step < 20; step++)
      await hand(all[below(5)]!, all[below(5)]!, (held) =>
        held.filter(() => percent(50)).reverse(),
      );
    await settle(all);
    for (const one of all) expect(await valuesIn(one)).toEqual({ early: 1, theirs: 'honest' });
    await expect(revoked.put('late', 1)).rejects.toMatchObject(code('NOT_WRITER'));
    await expect(owner.grant(keys[1]!)).rejects.toMatchObject(code('NOT_WRITER'));
    await expect(honest.grant(keys[3]!)).rejects.toMatchObject(code('NOT_WRITER'));
    await owner.grant(keys[3]!).then(() => hand(owner, puppet));
    await puppet.put('welcome', 1);
  },
);

test.each([0, 1])(
  'all peers keep the same entries of a writer that exceeds its quota (seed %i)',
  async (seed) => {
    clock();
    const { below, percent } = chance(seed, 'quota');
    const { all, keys } = await stores([0, 2, 3, 1, 1]);
    const [owner, honest, reader, ...floods] = all;
    await setQuota(owner, 2_000);
    await hand(owner, honest);
    const some = [owner, honest, reader];
    for (let step = 0; step < 50; step++) {
      // These stores never learn about the quota.
      await floods[below(2)]!.put(`f${below(30)}`, 'x'.repeat(below(400)));
      if (percent(10)) await owner.remove(`f${below(30)}`);
      if (step % 10 === 0) await honest.put(`h${step}`, step);
      const from = percent(70) ? floods[below(2)]! : some[below(3)]!;
      await hand(from, some[below(3)]!, (held) => held.filter(() => percent(20)).reverse());
    }
    const used = async (one: Collection) => (await readCharter(one)).writers[keys[3]!]!;
    expect(await used(floods[0]!)).toBeGreaterThan(4_000);
    await settle(some);
    expect(await used(reader)).toBeLessThanOrEqual(4_000);
    expect(await used(reader)).toBeGreaterThan(2_000);
    expect(Object.keys(await valuesIn(reader, 'h'))).toHaveLength(5);
    await settle(all);
    await expect(honest.put('long', 'x'.repeat(900))).rejects.toMatchObject(code('FULL'));
    await honest.remove('h0');
    await expect(setQuota(owner, 1_024)).rejects.toMatchObject(code('FULL'));
    await setQuota(owner, 3_000).then(() => hand(owner, honest));
    await honest.put('long', 'x'.repeat(900));
  },
);

test('only the owner can forget, revoke or set a quota, and invalid arguments are rejected', async () => {
  const { all, keys } = await stores([0, 1]);
  const [owner, other] = all;
  const ownerless = testPeer().collection('c', latest);
  for (const one of [other, ownerless])
    for (const call of [() => forget(one), () => revoke(one, keys[1]!), () => setQuota(one, 9_999)])
      await expect(call()).rejects.toMatchObject(code('NOT_OWNER'));
  const forged = other.replicator.write(keepDraft('$owner/head', `"${'f'.repeat(32)}"`));
  await expect(forged).rejects.toMatchObject(code('NOT_WRITER'));
  for (const call of [
    () => revoke(owner, keys[0]!),
    () => revoke(owner, 'x'),
    () => setQuota(owner, 1.5),
  ])
    await expect(call()).rejects.toMatchObject(code('ENTRY_INVALID'));
  await expect(forget(owner, { cut: 1 })).rejects.toMatchObject(code('NOT_FORGOTTEN'));
  for (const n of [1, 2]) await owner.put('k', n).then(() => forget(owner));
  await expect(forget(owner, { cut: 1 })).rejects.toThrow('already forgotten up to cut 2');
});

test('only one store may forget, until another one takes over', async () => {
  const { all, keys } = await stores([0, 0, 1]);
  const [first, second] = all;
  const forgetIn = async (store: Collection, options = {}) => {
    await store.put('gone', 1);
    await store.remove('gone');
    return forget(store, options);
  };
  // There is no charter yet: the oldest entry decides.
  await expect(forgetIn(second)).rejects.toMatchObject(code('OTHER_STORE'));
  expect(await forgetIn(first)).toBe(1);
  await settle(all);
  await expect(forgetIn(second)).rejects.toMatchObject(code('OTHER_STORE'));
  // Writing another charter does not move the right, but the first store no longer wrote the last one.
  await revoke(second, keys[2]!);
  await settle(all);
  for (const store of [first, second])
    await expect(forgetIn(store)).rejects.toMatchObject(code('OTHER_STORE'));
  expect(await forgetIn(second, { takeOver: true })).toBe(2);
  expect(await forgetIn(second)).toBe(3);
  await settle(all);
  await expect(forgetIn(first)).rejects.toMatchObject(code('OTHER_STORE'));
  expect(await readCuts(first)).toHaveLength(3);
});

test.each([0, 1, 2, 3])(
  "fabricated grants do not displace other writers' grants (seed %i)",
  (seed) => {
    const { below } = chance(seed, 'grants');
    const key = (n: number): string => n.toString(16).padStart(64, '0');
    const grant = (by: number, to: number) => ({ author: `${key(by)}00`, key: grantKey(key(to)) });
    // The owner 0 granted 1 and 2. Writer 1 granted 3, which granted 4. Writer 2 fabricates a tree of
    // grants.
    const honest = [grant(0, 1), grant(0, 2), grant(1, 3), grant(3, 4)];
    const madeUp = Array.from({ length: 500 }, (_, at) => {
      const parent = [0, at, below(at + 1), at >> 1][seed]!;
      return grant(parent === 0 ? 2 : 99 + parent, 100 + at);
    });
    const held = [...madeUp, grant(2, 3), ...honest];
    const terms = { owner: key(0), writers: [key(0)], revoked: [], countMax: 20 };
    const { listed, voided } = chooseGrants(held, terms);
    expect(listed).toHaveLength(20);
    expect(listed).toEqual(expect.arrayContaining([key(3), key(4)]));
    expect(voided.size).toBe(500 - 18);
    expect(chooseGrants(held, { ...terms, revoked: [key(2)] }).listed).toEqual([key(3), key(4)]);
    expect(chooseGrants(held, { ...terms, countMax: 504 }).voided.size).toBe(0);
  },
);
