/** Joint decisions in a mixed world: owners seal their table, and validators expel one of them. */
import type { Action } from '../../protocol/account/transaction.ts';
import { compareBytes, hex } from '../../protocol/bytes.ts';
import { expelledKeys, motionStore } from '../../protocol/ledger/epochs/motion-store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { settingsId } from '../../protocol/ledger/tables/owners.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import { bankId } from '../support/tables/world.ts';
import { type Actor, featuresAtTop, isSeated, type Scene, send } from './mixed-clients.ts';

/** While orders and batches run, the creator shares the first table, and two other owners seal it. */
export function* coOwners(scene: Scene, accounts: readonly [number, number, number]): Actor {
  const { world, laws, tables } = scene;
  const head = () => tables[0] && tableStore(new StateCursor(laws.top.map)).head(tables[0]).get();
  while (!featuresAtTop(scene).sharedTables || !head()) yield;
  const table = tables[0]!;
  const owners = accounts.map((one) => world.network.keys(one).publicKey).sort(compareBytes);
  const [creator, second, third] = accounts;
  for (const [account, threshold, expected] of [
    [creator, 2, 2],
    [second, null, 2],
    [third, null, null],
  ] as const) {
    const control = { owners, threshold, reservesBulk: true };
    const read = featuresAtTop(scene).replacedSettings && { replaces: settingsId(table, head()!) };
    const change = {
      kind: 'configure',
      table,
      program: bankId,
      writers: null,
      control,
      ...read,
    } as const;
    yield* send(scene, account, [{ kind: 'table', change }]);
    const found = head()!.control?.threshold;
    if (found !== expected) world.checker.violate('owners', `the threshold is ${found}`);
  }
  const deletion: Action = { kind: 'table', change: { kind: 'delete', table } };
  yield* send(scene, creator, [deletion], ['TABLE_SEALED']);
  scene.counts.seals += 1;
}

function* together(actors: readonly Actor[]): Actor {
  while (actors.filter((actor) => !actor.next().done).length > 0) yield;
}

/** All other nodes vote to require admission, and then to expel `target`. */
export function* voters(scene: Scene, target: number): Actor {
  const { world, laws } = scene;
  while (!featuresAtTop(scene).motions) yield;
  const cursor = (): StateCursor => new StateCursor(laws.top.map);
  const key = world.network.keys(target).publicKey;
  const others = world.nodes.map(({ seat }) => seat).filter((seat) => seat !== target);
  // Crashes and convictions can remove a voter or the target, or leave too few active seats.
  const outcomes = [null, 'SEAT_UNKNOWN', 'SEAT_NEEDED'];
  for (const [motion, hasPassed] of [
    [{ kind: 'restrict' }, () => motionStore(cursor()).restricted.get()],
    [{ kind: 'expel', key }, () => expelledKeys(cursor()).has(hex(key))],
  ] as const) {
    const votes = others.map((seat) => send(scene, seat, [motion], outcomes));
    yield* together(votes.slice(0, 2));
    if (hasPassed()) world.checker.violate('motions', `two votes passed ${motion.kind}`);
    yield* together(votes.slice(2));
    if (!hasPassed()) return;
  }
  while (isSeated(scene, target) && others.every((seat) => isSeated(scene, seat))) yield;
  scene.counts.expulsions += 1;
}
