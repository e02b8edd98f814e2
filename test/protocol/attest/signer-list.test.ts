// Goal: the lists that a node keeps lead a contract from any epoch to the latest signers.
// Method: seeded histories in which seats are replaced. Signatures are not checked here, so they are blank.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { SignedList } from '../../../protocol/attest/formats.ts';
import { listsToKeep, recentListCount, updatePath } from '../../../protocol/attest/signer-list.ts';

const address = (seat: number) => new Uint8Array(20).fill(seat);
const signed = (epoch: number, seats: number[], by: number[]): SignedList => ({
  list: { epoch, time: epoch, signers: seats.map(address) },
  signatures: by.map((seat) => ({ address: address(seat), signature: new Uint8Array(65) })),
});
const epochsFrom = ([first, ...later]: readonly SignedList[]) =>
  updatePath(first!.list.signers, later).map(({ list }) => list.epoch);

test('pruning keeps a path from every epoch, and only the changes', () => {
  fc.assert(
    fc.property(fc.array(fc.nat(9), { minLength: 1, maxLength: 30, size: 'max' }), (changes) => {
      let seats = [1, 2, 3, 4];
      const all = [signed(0, seats, seats)];
      let kept: readonly SignedList[] = [...all];
      for (const place of changes) {
        const next = place < 4 ? seats.with(place, 4 + all.length) : seats;
        all.push(signed(all.length, next, seats.slice(1)));
        kept = listsToKeep([...kept, all.at(-1)!]);
        seats = next;
      }
      expect(kept.length).toBeLessThanOrEqual(
        1 + changes.filter((place) => place < 4).length + recentListCount,
      );
      for (const { list } of all.slice(0, -1)) {
        const served = kept.slice(kept.findLastIndex((one) => one.list.epoch <= list.epoch));
        expect(served[0]!.list.signers).toEqual(list.signers);
        expect(epochsFrom(served).at(-1)).toBe(changes.length);
      }
    }),
  );
});

test('a contract skips a list only if its own signers have signed a later one', () => {
  const start = [signed(0, [1, 2, 3, 4], []), signed(1, [2, 3, 4, 5], [1, 2, 3])];
  const pathIfSignedBy = (...by: number[]) => epochsFrom([...start, signed(2, [3, 4, 5, 6], by)]);
  expect(pathIfSignedBy(2, 3, 4)).toEqual([2]);
  expect(pathIfSignedBy(3, 4, 5)).toEqual([1, 2]);
  expect(pathIfSignedBy(4, 5, 6)).toEqual([1]);
});
