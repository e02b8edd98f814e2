// Goal: at 256 and 1,000 seats, votes reach collectors that most seats have no connection to.
// Method: exchange distances on a seeded random graph with 32 peers per node, then follow every vote.
import { expect, test } from 'vitest';
import { forward, type RouteTable, routeTable } from '../../../protocol/replica/routes.ts';
import { chance } from '../../simulation/random.ts';
import { randomLinks } from '../../simulation/routing.ts';

function exchange(links: readonly number[][], rounds: number, before?: RouteTable[]): RouteTable[] {
  let tables = before ?? links.map((_, seat) => routeTable(links.length, seat, []));
  for (let round = 0; round < rounds; round++) {
    const told = tables.map(({ distances }, seat) => ({ peer: String(seat), seat, distances }));
    tables = links.map((peers, seat) =>
      routeTable(
        links.length,
        seat,
        peers.map((peer) => told[peer]!),
      ),
    );
  }
  return tables;
}

/** The hops of a vote, or infinity if it has no route. */
function hopsOf(tables: readonly RouteTable[], from: number, collector: number): number {
  let hops = from === collector ? 0 : Infinity;
  forward(tables[from]!, { topic: 'votes', to: [collector] }, (peer) => {
    hops = 1 + hopsOf(tables, Number(peer), collector);
    return true;
  });
  return hops;
}

test.each([
  [256, 2],
  [1_000, 2.4],
])('among %i seats a vote takes at most 3 hops, and %f on average', (seats, meanMax) => {
  const links = randomLinks(seats, 32, chance(1, 'links'));
  const tables = exchange(links, 3);
  const hops = links.flatMap((_, from) =>
    [0, 7, 50, 99, 200].map((to) => hopsOf(tables, from, to)),
  );
  expect(Math.max(...hops)).toBe(3);
  expect(hops.filter((count) => count > 1).length).toBeGreaterThan(0.8 * hops.length);
  expect(hops.reduce((sum, count) => sum + count) / hops.length).toBeLessThan(meanMax);
});

test('routes to a disconnected seat disappear, and other routes avoid it', () => {
  const links = randomLinks(256, 32, chance(2, 'links'));
  const cut = links.map((peers, seat) => (seat === 0 ? [] : peers.filter((peer) => peer !== 0)));
  const tables = exchange(cut, 12, exchange(links, 3));
  for (let from = 1; from < links.length; from++) {
    expect(tables[from]!.next[0]).toBeNull();
    expect(hopsOf(tables, from, 1)).toBeLessThanOrEqual(3);
  }
});
