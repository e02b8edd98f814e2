/** Checks the laws of collections in one seeded world, against a model of what each writer had seen. */
import { hex } from '../../protocol/bytes.ts';
import { guessOf, sum } from '../../protocol/collections/algebras.ts';
import type { EntryDraft } from '../../protocol/collections/collection.ts';
import type { CollectionCut } from '../../protocol/collections/cut.ts';
import { stampsPerMs } from '../../protocol/collections/entry.ts';
import type { ReactionRule } from '../../protocol/collections/rules.ts';
import { type HeldEntry, openSeal } from '../../protocol/collections/seal.ts';
import { addDraft, putDraft } from '../../protocol/collections/verbs.ts';
import { sha256, uint64 } from '../../protocol/crypto/hash.ts';
import { type PeerCore, PeerWorld, realCore, type SimulatedPeer } from './peers.ts';

export const average: ReactionRule = {
  takes: ['reading', 'reading'],
  by: 'T',
  gives: (a, b) => [['reading', { S: a.S + b.S, N: a.N + b.N, T: a.T }]],
};
export const ship: ReactionRule = {
  takes: ['order', 'stock'],
  gives: (order, unit) => [['shipment', { to: order.by, unit: unit.id }]],
};

const storm = { loss: 30, doubles: 20 };

/** Runs a world and returns its violations. Each starts with the name of a law. */
export function violationsOf(seed: number, core: PeerCore = realCore): string[] {
  const count = 4 + (seed % 4);
  const world = new PeerWorld(count + 1, seed, core);
  const { below, percent } = world.chance;
  const [honest, liar] = [world.peers.slice(0, count), world.peers[count]!];
  const everybody = world.groups;
  const all = core.rules({ average, ship });
  const found: string[] = [];
  const check = (holds: boolean, law: string): void => void (holds || found.push(law));
  for (const peer of honest) peer.skewMs = percent(20) ? -below(3_600_000) : below(2_000);
  honest[1]!.canCompare = seed % 2 === 0;

  /** The names of all entries put under `item…`, and of those that a later put had seen. */
  const [items, replaced] = [new Set<string>(), new Set<string>()];
  const totals = { counter: 0, S: 0, N: 0 };
  let serial = 0;
  const act = (peer: SimulatedPeer): void => {
    const id = ++serial;
    const fact = (kind: string, body: unknown): EntryDraft =>
      putDraft(`fact${id}`, JSON.stringify([kind, body]));
    const amount = 1 + below(100);
    const kind = below(10);
    if (kind < 2) {
      totals.counter += amount;
      world.write(peer, [addDraft(sum, 'counter', amount)]);
    } else if (kind < 6) {
      const key = `item${below(3)}`;
      const before = peer.at(key);
      const { added } = world.write(peer, [putDraft(key, percent(35) ? null : `${id}`)]);
      for (const { name } of added) items.add(name);
      if (added.length > 0) for (const { name } of before) replaced.add(name);
    } else if (kind < 8) world.write(peer, [fact(percent(50) ? 'order' : 'stock', { by: id, id })]);
    else if (kind === 8) world.write(peer, [putDraft('disputed', `${id}`)]);
    else {
      const readings = Array.from({ length: 1 + below(12) }, (_, at) => {
        [totals.S, totals.N] = [totals.S + amount, totals.N + 1];
        return putDraft(`fact${id}.${at}`, JSON.stringify(['reading', { S: amount, N: 1, T: 0 }]));
      });
      world.write(peer, readings);
    }
  };

  const cuts: CollectionCut[] = [];
  let settled: string[] = [];
  const makeCut = (): void => {
    cuts.push({ number: cuts.length + 1, id: '', entries: core.uncut(cuts, honest[0]!.entries) });
    const { given } = core.react(
      all,
      cuts.flatMap(({ entries }) => entries),
    );
    const now = given.map((fact) => JSON.stringify(fact));
    check(
      settled.every((fact, at) => now[at] === fact),
      'settled: a fact was taken back',
    );
    const units = given.filter(({ kind }) => kind === 'shipment').map(({ body }) => body.unit);
    check(new Set(units).size === units.length, 'settled: a unit was shipped twice');
    settled = now;
  };

  /**
   * A peer loses its disk after a neighbor has all its entries. The new disk is empty or an old backup
   * of any peer.
   */
  const backups: Pick<SimulatedPeer, 'records' | 'key' | 'location'>[] = [];
  const replaceDisk = (peer: SimulatedPeer): void => {
    const heir = honest[(honest.indexOf(peer) + 1) % count]!;
    const sealed = peer.transact(({ draft }) => core.toSealedEntries(draft, peer.entries));
    heir.transact((scope) => core.takeEntries(scope, sealed));
    const backup = percent(70) ? backups[below(backups.length)] : undefined;
    peer.records = new Map(backup?.records);
    peer.key = backup?.key ?? peer.key;
    peer.location = `place ${++serial}`;
    peer.pulls.clear();
  };

  for (let phase = 0; phase < 3; phase++) {
    world.weather = storm;
    world.groups = [0, 1, 2].map(() => [...world.peers.keys()].filter(() => percent(45)));
    for (let step = 0; step < 12; step++) {
      const peer = honest[below(count)]!;
      act(peer);
      if (percent(20) || backups.length === 0)
        backups.push({ records: new Map(peer.records), key: peer.key, location: peer.location });
      if (percent(6)) replaceDisk(peer);
      if (percent(20)) lie(world, liar, honest);
      if (percent(10)) makeCut();
      if (percent(15)) world.round();
      else world.run(below(150));
    }
  }
  world.groups = everybody;
  if (world.converge(honest) === null) return [...found, 'roots: they differ after healing'];
  makeCut();

  const namesOf = (entries: readonly HeldEntry[]): string =>
    entries
      .map(({ name }) => name)
      .sort()
      .join();
  const expected = new Set([...items].filter((name) => !replaced.has(name)));
  for (const peer of honest) {
    const { entries } = peer;
    check(namesOf(entries) === namesOf(honest[0]!.entries), 'roots: equal for other entries');
    check((guessOf(sum, peer.at('counter'))?.value ?? 0) === totals.counter, 'sum: not exact');
    const held = entries.filter(({ key }) => key.startsWith('item')).map(({ name }) => name);
    check(!held.some((name) => replaced.has(name)), 'removed: it has come back');
    check(!held.some((name) => !items.has(name)), 'forged: it counts');
    check(
      [...expected].every((name) => held.includes(name)),
      'lost: an entry that nobody replaced',
    );
    const readings = core
      .react(all, core.uncut([], entries))
      .facts.filter(({ kind }) => kind === 'reading');
    const exact = totals.N === 0 ? [] : [{ S: totals.S, N: totals.N, T: 0 }];
    check(
      JSON.stringify(readings.map(({ body }) => body)) === JSON.stringify(exact),
      'sum: readings',
    );
    const seals = [...peer.records.keys()].filter((key) => key[0] === 's');
    check(seals.length === new Set(entries.map(({ seal }) => seal)).size, 'history: it is kept');
  }

  world.groups = [];
  world.run(5_000);
  [world.groups, world.weather] = [[[0, 1]], { loss: 0, doubles: 0 }];
  for (const peer of honest) peer.pulls.clear();
  const before = world.sent.messages;
  world.greet(honest[0]!, honest[1]!);
  world.run(5_000);
  check(world.sent.messages === before + 1, 'quiet: equal roots take more than one message');
  return found;
}

/**
 * Signs two values with one stamp, claims to have seen arbitrary entries, forges an author, and
 * describes regions that it does not have.
 */
function lie(world: PeerWorld, liar: SimulatedPeer, honest: readonly SimulatedPeer[]): void {
  const { below } = world.chance;
  const victim = (): SimulatedPeer => honest[below(honest.length)]!;
  const stamp = (world.nowMs - below(5_000)) * stampsPerMs;
  const signed = (author: Uint8Array, key: string, seen: HeldEntry['seen']) => {
    const items = [{ stamp, key, seen, value: `${below(1_000)}` }];
    const unsigned = { author, signature: new Uint8Array(64), items };
    let signature: Uint8Array = unsigned.signature;
    liar.transact(function* ({ signer, draft }) {
      yield* draft.get('head', '');
      openSeal(unsigned).isSigned(
        world.id,
        (_key, message) => !!(signature = signer.sign(message)),
      );
    });
    return { ...unsigned, signature };
  };
  const own = Uint8Array.of(...liar.key, ...uint64(below(2)));
  for (const to of [victim(), victim()]) {
    const seen = to
      .at('disputed')
      .map(({ author }) => ({ author, stamp: stamp - 1 - below(2) * 2_000_000 }));
    world.hear(to, liar, { kind: 'news', sealed: [signed(own, 'disputed', seen)] });
  }
  const stolen = Uint8Array.of(...victim().key, ...uint64(0));
  world.hear(victim(), liar, { kind: 'news', sealed: [signed(stolen, 'item0', [])] });
  const digest = sha256(uint64(stamp));
  const parts = [{ prefix: hex(digest).slice(0, below(4)), count: 1 + below(99), digest }];
  world.hear(victim(), liar, { kind: 'parts', parts });
  world.hear(victim(), liar, { kind: 'want', prefix: 'x', names: [hex(own)] });
  const lists = [{ prefix: parts[0]!.prefix, names: [hex(own)] }];
  world.hear(victim(), liar, { kind: 'differences', sealed: [], parts, lists });
}
