// Goal: the replica learns of a broken connection to a seat at once, and only of the last one.
// Method: change the list of peers that have proved a seat, and record the reports.
import { expect, test } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import { seatConnections } from '../../../../node/validator/network/peers/seat-connections.ts';
import { type Hex, hex } from '../../../../protocol/bytes.ts';

function watched(introduced: Promise<void> = Promise.resolve()) {
  const reports: string[] = [];
  let peers: Record<string, string> = {};
  const review = seatConnections(
    async (waitMs) => {
      if (waitMs > 0) await introduced;
      return new Map(Object.entries(peers) as [string, Hex][]);
    },
    (key, isOpen) => reports.push(`${hex(key)} ${isOpen ? 'open' : 'broken'}`),
  );
  return async (next: typeof peers): Promise<string[]> => {
    peers = next;
    void review();
    await immediate();
    return reports.splice(0);
  };
}

test('reports each change once, and counts a second peer of a seat but no route', async () => {
  const change = watched();
  expect(await change({ a: 'aa', b: 'bb', twin: 'bb' })).toEqual(['aa open', 'bb open']);
  expect(await change({ a: 'aa', twin: 'bb' })).toEqual([]);
  expect(await change({ a: 'aa', 'a/twin': 'bb' })).toEqual(['bb broken']);
  expect(await change({ a: 'aa' })).toEqual([]);
  expect(await change({ a: 'aa', b: 'bb' })).toEqual(['bb open']);
});

test('a peer that withholds its proof does not delay the report of a break', async () => {
  const change = watched(new Promise(() => undefined));
  await change({ a: 'aa' });
  expect(await change({})).toEqual(['aa broken']);
});
