// Goal: over its lifetime, a machine accepts a wrong state no more often than its loss allows.
// Method: run seeded lifetimes on the real ledger. K seats tell the same lie in every turn and keep the
// machine busy. A control that gives each turn the whole loss must exceed it.
import { expect, test } from 'vitest';
import { installHashes } from '../../../../node/validator/runtime/hashes.ts';
import { faultyMax } from '../../../../protocol/params.ts';
import { loadTwin } from '../../../simulation/mutant.ts';
import { rounds, someOf } from '../../../support/effort.ts';
import { idle, MachineWorld } from '../../../support/machines/world.ts';

const loss = 0.1;
const turnCount = 64;
await installHashes();

function wrongShare(seats: number, lives: number, twin?: MachineWorld['transition']): number {
  let wrong = 0;
  for (let seed = 0; seed < lives; seed++) {
    const world = new MachineWorld(seats, seed, { version: 3 });
    world.transition = twin ?? world.transition;
    for (let seat = 0; seat < faultyMax(seats); seat++) world.roles.set(seat, 'lie');
    const { owner } = world.create(() => idle, { lossExponent: 1, adversary: 'max' });
    const isWrong = (): boolean => world.store.entry(owner.to, 'lie').get() !== null;
    for (let blocks = 0; !isWrong(); blocks++) {
      expect(blocks, 'turns end').toBeLessThan(20 * turnCount);
      const { revision, inbox } = world.store.machine(owner.to).get()!;
      if (revision === turnCount) break;
      world.step(...(inbox.length > 1 ? [] : [world.sending(0, world.message(0, owner, 'a'))]));
    }
    wrong += Number(isWrong());
  }
  console.info({ seats, lives, wrong, isTwin: twin !== undefined });
  return wrong / lives;
}

test.each(someOf([16, 31]))(
  'the loss holds with %i seats, a third of them lying',
  async (seats) => {
    const cut = {
      file: 'ledger/legacy/machines.ts',
      text: 'turnLossExponent(machine, block.height)',
      by: 'machine.lossExponent',
    };
    const twin = await loadTwin<MachineWorld['transition']>([cut], ['ledger/transition.ts']);
    expect(wrongShare(seats, rounds(30, 10), twin)).toBeGreaterThan(loss);
    expect(wrongShare(seats, rounds(100))).toBeLessThan(loss);
  },
);
