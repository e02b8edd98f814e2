// Goal: whatever accounts and captured machines do, tokens and linear capabilities are conserved and no
// right grows; with K bad seats, batches count wholly, in order, and once. A restart changes nothing.
// Method: seeded worlds of real blocks, judged by their raw state. Each law catches a planted bug.
// Runs with `npm run test:whole`.
import { expect, test } from 'vitest';
import {
  builtInNames,
  madeBy,
  narrowed,
  publicCapability,
} from '../../protocol/machine/capability.ts';
import {
  type Capability,
  carriedBy,
  heldIn,
  jsonValue,
  type Message,
  type Update,
} from '../../protocol/machine/value.ts';
import { loadTwin } from '../simulation/mutant.ts';
import { chance } from '../simulation/random.ts';
import { builtIn, logging, MachineWorld } from '../support/machine-world.ts';

type Transition = MachineWorld['transition'];
const seeds = Array.from({ length: Number(process.env.WORLDS ?? 4) }, (_, seed) => seed);

/** A bank hands out notes and a narrow right. Three accounts and two captured machines do anything. */
function thieves(seed: number, transition?: Transition): number {
  const world = new MachineWorld(4, seed);
  world.transition = transition ?? world.transition;
  const { below, percent } = chance(seed, 'thieves');
  const any = <T>(some: readonly T[]): T => some[below(some.length)]!;
  const machines = [world.create(logging), world.create(logging)];
  for (const { admin } of machines) world.call(admin, 'publish', { methods: ['add'] });
  const bank = world.address(5);
  const notes = Array.from(
    { length: 12 },
    (_, at): Capability => ({ ...madeBy(bank, `note ${at}`, ''), use: 'linear' }),
  );
  const right = { ...madeBy(bank, 'right', 'right'), methods: ['add'] };
  const doors = [
    ...[0, 1, 2].map((at) => world.address(at)),
    ...machines.map(({ owner }) => owner.to),
  ].map(publicCapability);
  const forged = [
    ...notes.slice(0, 2),
    { ...right, methods: null },
    { ...right, context: 'secret' },
  ];
  const targets = [
    ...doors,
    ...doors.slice(3),
    ...builtInNames.filter((name) => name !== 'null').map(builtIn),
  ];
  world.step([
    5,
    {
      sends: notes.map((note, at) =>
        world.message(5, doors[at % 3]!, 'add', 0, {
          value: jsonValue(0, [note, right]),
          reply: null,
        }),
      ),
    },
  ]);

  const randomUpdate = (own: Uint8Array, received: readonly Message[]): Update => {
    const held = world.entries(own).filter((entry) => heldIn(entry).length > 0);
    const taken = held.length === 0 ? [] : [any(held)];
    const hand = [...received.flatMap(carriedBy), ...taken.flatMap(heldIn)]
      .filter(() => !percent(4))
      .slice(0, 30);
    if (percent(10) && hand.length > 0) hand.push(any(hand));
    const copies = hand.filter(({ use }) => use === 'many');
    const spend = () => hand.splice(below(Math.max(hand.length, 1)), 1)[0];
    const sends = Array.from({ length: below(3) }, (): Message => {
      const usual =
        (received.length === 0 && percent(70)) || copies.length === 0 ? any(targets) : any(copies);
      return {
        to: (percent(8) ? any(forged) : percent(10) ? spend() : usual) ?? usual,
        method: any(['add', 'add', 'add', 'add', 'steal', 'draw', 'wake', 'withdraw', 'edit']),
        value: jsonValue(
          { timeMs: 0, tokens: '7', key: 'a', text: null },
          hand.splice(0, below(3)),
        ),
        ...{
          tokens: any([0n, 0n, 5n, 2_000n]),
          budget: any([received.length > 0 ? 0n : 501n, 9n, 100n, 100n]),
        },
        reply: percent(15) ? (spend() ?? null) : null,
      };
    });
    const kept = { key: `\ufeff${below(1_000)}`, value: jsonValue(0, hand) };
    return {
      writes: [...taken.map(({ key }) => ({ key, value: null })), kept],
      uses: [],
      sends,
      revokes: percent(5) ? ['right'] : [],
    };
  };
  world.captured = ({ owner, batches }) =>
    batches.slice(0, 8).map(({ messages }) => ({
      kind: 'applied',
      fuel: any([0n, 2n ** 27n, 1n, 1n]),
      update: randomUpdate(owner.address, messages),
    }));
  let applied = 0;
  const play = (blocks: number): void => {
    for (let block = 0; block < blocks; block++)
      applied += world
        .step(...[0, 1, 2].map((at) => [at, randomUpdate(world.address(at), [])] as const))
        .filter((code) => code === null).length;
  };
  const cameBy = (context: string) =>
    world.entries(bank).filter(({ envelope }) => envelope?.context === context);
  play(25);
  world.step([5, { revokes: ['right'] }]);
  const uses = cameBy('right').length;
  play(15);
  world.settle();
  expect(cameBy('right').length, 'a revoked right never works').toBe(uses);
  const stolen = [
    ...cameBy('secret'),
    ...cameBy('right').filter(({ envelope }) => envelope!.method !== 'add'),
  ];
  expect(stolen.length, 'no right comes from nowhere').toBe(0);
  const everywhere = world.allEntries().flatMap(heldIn);
  for (const { context } of notes)
    expect(
      everywhere.filter((one) => one.context === context).length + cameBy(context).length,
      'a note is in one place',
    ).toBe(1);
  world.restartEverywhere();
  return applied;
}

/** Three accounts write to a log, over epochs, beside a lying and a silent seat. One loses its right. */
function writers(seed: number, transition?: Transition): void {
  const world = new MachineWorld(7, seed, { epochMs: 9_000, leastBond: 1n });
  world.transition = transition ?? world.transition;
  world.roles.set(seed % 7, 'lie').set((seed + 1) % 7, 'silent');
  const { below, percent } = chance(seed, 'writers');
  const { owner } = world.create(logging);
  const rights = [1, 2, 3].map((at) =>
    narrowed(owner, world.address(0), { tag: `${at}`, methods: null, expiresMs: null }),
  );
  world.step(
    world.sending(
      0,
      ...rights.map((right, at) =>
        world.message(0, publicCapability(world.address(at + 1)), 'give', 0, {
          value: jsonValue(0, [right]),
        }),
      ),
    ),
  );
  const log = (): [number, number][] =>
    JSON.parse(world.store.entry(owner.to, 'log').get()?.value.text ?? '[]');
  const numbersOf = (account: number): number[] =>
    log().flatMap(([from, number]) => (from === account ? [number] : []));
  const batches: Message[][] = [];
  let count = 0;
  const write = (blocks: number): void => {
    for (let block = 0; block < blocks; block++) {
      const updates = rights.map((right, at) => {
        const to = { ...right, priority: below(2) };
        batches.push(
          Array.from({ length: 1 + below(2) }, () =>
            world.message(at + 1, to, percent(15) ? 'bad' : 'add', [at + 1, count++], {
              tokens: 3n,
            }),
          ),
        );
        return world.sending(at + 1, ...batches.at(-1)!);
      });
      expect(world.step(...updates)).toEqual([null, null, null]);
    }
  };
  write(7);
  world.step([0, { revokes: ['3'] }]);
  const before = numbersOf(3);
  write(3);
  world.settle();
  expect(numbersOf(3), 'a revoked right never works').toEqual(before);
  expect(world.store.entry(owner.to, 'lie').get()).toBe(null);
  const logged = log().map((one) => JSON.stringify(one));
  for (const batch of batches) {
    const isAnswered = batch.map((message) => typeof world.fate(message) !== 'string');
    const times = batch.map(({ value }) => logged.filter((text) => text === value.text).length);
    expect(
      [...new Set([...isAnswered.map(Number), ...times])].length,
      'a batch counts whole or not at all',
    ).toBe(1);
  }
  for (const account of [1, 2]) {
    expect(numbersOf(account).length).toBeGreaterThan(0);
    expect(numbersOf(account), 'order holds').toEqual(numbersOf(account).sort((a, b) => a - b));
  }
  world.restartEverywhere();
}

test.each(seeds)('thieves gain nothing: seed %i', (seed) => {
  expect(thieves(seed)).toBeGreaterThan(30);
});

test.each(seeds)('writers are served in order: seed %i', (seed) => writers(seed));

const [update, delivery, turns] = [
  'machine/update.ts',
  'ledger/machines/delivery.ts',
  'ledger/machines/turns.ts',
];

test.each([
  ['tokens are conserved', thieves, delivery, 'ledger.credit(from, tokens);', ''],
  ['a note is in one place', thieves, update, 'return isLost ?', 'return false ?'],
  ['a note is in one place', thieves, update, 'return at >= 0;', 'return true;'],
  [
    'no right comes from nowhere',
    thieves,
    'machine/capability.ts',
    'one.context === from.context &&',
    '',
  ],
  [
    'a revoked right never works',
    writers,
    turns,
    'barred = accessFailure(ledger, batch)',
    'barred = null',
  ],
  [
    'a batch counts whole or not at all',
    writers,
    update,
    'hex(message.to.to)',
    'hex(message.to.to) + message.value.text',
  ],
  [
    'order holds',
    writers,
    'ledger/machines/inbox.ts',
    'Math.min(before.priority, waiting.priority)',
    'waiting.priority',
  ],
  ['every message ends', writers, delivery, 'if (reply === null) ledger', 'if (true) ledger'],
  [
    'a restart changes nothing',
    thieves,
    'ledger/machines/built-in.ts',
    'changeMachine(ledger, address, { published });',
    'Object.assign(machine, { published });',
  ],
] as const)('a planted bug is caught: %s', async (law, play, file, text, by) => {
  const twin = await loadTwin<Transition>([{ file, text, by }], ['ledger/transition.ts']);
  expect(() => {
    for (let seed = 0; seed < 10; seed++) play(seed, twin);
  }).toThrow(law);
});
