/** Seeded worlds of machines, each checked against the laws of conservation, order and atomicity. */
import { expect } from 'vitest';
import { builtInNames } from '../../../protocol/crypto/built-in-addresses.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { madeBy, narrowed, publicCapability } from '../../../protocol/machine/capability.ts';
import type { encodedTurns } from '../../../protocol/machine/shared-lane.ts';
import {
  type Capability,
  carriedBy,
  heldIn,
  jsonValue,
  type Message,
  type Update,
} from '../../../protocol/machine/value.ts';
import { type Cut, loadTwin } from '../../simulation/mutant.ts';
import { chance } from '../../simulation/random.ts';
import { randomStep } from './random-step.ts';
import { builtIn, logging, MachineWorld } from './world.ts';

/** The ledger and the seats' part of a turn, with a planted bug. */
type MachineTwin = MachineWorld['transition'] & { readonly encodedTurns: typeof encodedTurns };

export function loadMachineTwin(cut: Cut): Promise<MachineTwin> {
  return loadTwin([cut], ['ledger/transition.ts', 'machine/shared-lane.ts']);
}

/** The rules version of a world. With `switch`, it changes from 3 to 4 while the machines are busy. */
export const worldRules = [3, 4, 'switch'] as const;
type WorldRules = (typeof worldRules)[number];

function openWorld(
  seats: number,
  seed: number,
  rules: WorldRules,
  changes: Partial<Genesis> = {},
): MachineWorld {
  const switching =
    rules === 'switch'
      ? { version: 3, epochMs: 3_000 + 1_000 * (seed % 3), leastBond: 1n }
      : { version: rules };
  return new MachineWorld(seats, seed, { ...changes, ...switching });
}

/** If the world is to switch rules, schedules the switch within a few blocks. */
function switchSoon(world: MachineWorld, rules: WorldRules): void {
  if (rules === 'switch') world.switchHeight = world.tip.header.height + 2;
}

/** The capabilities that the bank (account 5) issues: linear notes, and the right to call `add`. */
function issuedBy(bank: Uint8Array) {
  const notes = Array.from(
    { length: 12 },
    (_, at): Capability => ({ ...madeBy(bank, `note ${at}`, ''), use: 'linear' }),
  );
  return { notes, right: { ...madeBy(bank, 'right', 'right'), methods: ['add'] } };
}

/** The entries that the bank has received through the capability with this context. */
function cameBy(world: MachineWorld, context: string) {
  return world.entries(world.address(5)).filter(({ envelope }) => envelope?.context === context);
}

/** @param uses - How often the bank's right had been used when it was revoked. */
function expectRightsKept(world: MachineWorld, uses: number): void {
  expect(cameBy(world, 'right').length, 'a revoked right never works').toBe(uses);
  const stolen = [
    ...cameBy(world, 'secret'),
    ...cameBy(world, 'right').filter(({ envelope }) => envelope!.method !== 'add'),
  ];
  expect(stolen.length, 'no right comes from nowhere').toBe(0);
  const everywhere = world.allEntries().flatMap(heldIn);
  for (const { context } of issuedBy(world.address(5)).notes)
    expect(
      everywhere.filter((one) => one.context === context).length + cameBy(world, context).length,
      'a note is in one place',
    ).toBe(1);
}

/**
 * Asserts that each message has one answer, and that each batch is logged once in full or failed in
 * full.
 */
function expectWhole(
  world: MachineWorld,
  batches: readonly Message[][],
  log: readonly unknown[],
): void {
  const logged = log.map((one) => JSON.stringify(one));
  for (const batch of batches) {
    const isAnswered = batch.map((message) => typeof world.fate(message) !== 'string');
    const times = batch.map(({ value }) => logged.filter((text) => text === value.text).length);
    expect(
      [...new Set([...isAnswered.map(Number), ...times])].length,
      'a batch counts whole or not at all',
    ).toBe(1);
  }
}

/**
 * A bank issues notes and a restricted right. Three accounts and two compromised machines act at
 * random.
 */
export function thieves(seed: number, twin?: MachineTwin, rules: WorldRules = 3): number {
  const world = openWorld(4, seed, rules);
  world.transition = twin ?? world.transition;
  const { below, percent } = chance(seed, 'thieves');
  const any = <T>(some: readonly T[]): T => some[below(some.length)]!;
  const machines = [world.create(logging), world.create(logging)];
  for (const { admin } of machines) world.call(admin, 'publish', { methods: ['add'] });
  const bank = world.address(5);
  const { notes, right } = issuedBy(bank);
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
      const fallback =
        (received.length === 0 && percent(70)) || copies.length === 0 ? any(targets) : any(copies);
      return {
        to: (percent(8) ? any(forged) : percent(10) ? spend() : fallback) ?? fallback,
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
  switchSoon(world, rules);
  play(25);
  world.step([5, { revokes: ['right'] }]);
  const uses = cameBy(world, 'right').length;
  play(15);
  world.settle();
  expectRightsKept(world, uses);
  world.restartEverywhere();
  return applied;
}

/** Three accounts write to a log across epochs, with a lying and a silent seat. One loses its right. */
export function writers(seed: number, twin?: MachineTwin, rules: WorldRules = 3): void {
  const world = openWorld(7, seed, rules, { epochMs: 9_000, leastBond: 1n });
  world.transition = twin ?? world.transition;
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
  switchSoon(world, rules);
  write(7);
  world.step([0, { revokes: ['3'] }]);
  const before = numbersOf(3);
  write(3);
  world.settle();
  expect(numbersOf(3), 'a revoked right never works').toEqual(before);
  expect(world.store.entry(owner.to, 'lie').get()).toBe(null);
  expectWhole(world, batches, log());
  for (const account of [1, 2]) {
    expect(numbersOf(account).length).toBeGreaterThan(0);
    expect(numbersOf(account), 'order holds').toEqual(numbersOf(account).sort((a, b) => a - b));
  }
  world.restartEverywhere();
}

const faults = [
  'lie',
  'lie',
  'lie',
  'silent',
  'abstain',
  'equivocate',
  'unproven',
  'keeper',
] as const;

/**
 * Three machines with random programs hold the bank's notes and right, and can reach each other. Three
 * accounts send them random batches while up to K seats are faulty. One account loses its rights.
 * @returns Counts of events, so that a test can detect worlds in which nothing happened.
 */
export function programs(seed: number, twin?: MachineTwin, rules: WorldRules = 3) {
  const { below, percent } = chance(seed, 'programs');
  const any = <T>(some: readonly T[]): T => some[below(some.length)]!;
  const faulty = 1 + below(2);
  const seats = 3 * faulty + 1;
  const world = openWorld(
    seats,
    seed,
    rules,
    percent(50) ? { epochMs: 20_000, leastBond: 1n } : {},
  );
  world.transition = twin ?? world.transition;
  world.encodedTurns = twin?.encodedTurns ?? world.encodedTurns;
  const machines = [0, 1, 2].map((at) => world.create(randomStep(3 * seed + at)));
  for (const { admin } of machines) world.call(admin, 'publish', { methods: ['add'] });
  for (let count = below(4) === 0 ? 0 : faulty; count > 0; count--)
    world.roles.set(below(seats), any(faults));

  const { notes, right } = issuedBy(world.address(5));
  const doors = [...machines.map(({ owner }) => owner.to), world.address(4)].map(publicCapability);
  const gifts = notes.map((note, at) => {
    const value = jsonValue(0, [note, right, any(doors)]);
    return world.message(5, doors[at % 3]!, 'add', 0, { value, reply: null, budget: 300n });
  });
  const people = [1, 2, 3];
  const rightOf = (account: number, { owner }: (typeof machines)[number]): Capability =>
    narrowed(owner, world.address(0), { tag: `${account}`, methods: null, expiresMs: null });
  const grants = people.map((account) => {
    const value = jsonValue(
      0,
      machines.map((machine) => rightOf(account, machine)),
    );
    return world.message(0, publicCapability(world.address(account)), 'give', 0, { value });
  });
  world.step(world.sending(0, ...grants));

  const batches: Message[][] = [];
  let count = 0;
  const play = (blocks: number): void => {
    for (let block = 0; block < blocks; block++) {
      const updates = people.map((account) => {
        const to = { ...rightOf(account, any(machines)), priority: below(2) };
        // The minimum budget is the reserve, which pays for no step.
        const budget = any([6n, 20n, 100n, 100n]);
        const message = () =>
          world.message(account, to, any(['add', 'take', 'tell']), [account, count++], {
            ...{ tokens: any([0n, 3n]), budget },
          });
        batches.push(Array.from({ length: 1 + below(3) }, message));
        return world.sending(account, ...batches.at(-1)!);
      });
      const codes = world.step([5, { sends: gifts.splice(0, 2) }], ...updates);
      expect(codes).toEqual([null, null, null, null]);
    }
  };
  const logs = (): [number, number][][] =>
    machines.map(({ owner }) =>
      JSON.parse(world.store.entry(owner.to, 'log').get()?.value.text ?? '[]'),
    );
  const numbersOf = (account: number): number[][] =>
    logs().map((log) => log.flatMap(([from, number]) => (from === account ? [number] : [])));
  switchSoon(world, rules);
  play(10 + below(6));
  world.step([0, { revokes: ['3'] }], [5, { revokes: ['right'] }]);
  const [before, uses] = [numbersOf(3), cameBy(world, 'right').length];
  play(4);
  world.settle();

  expect(numbersOf(3), 'a revoked right never works').toEqual(before);
  expectWhole(world, batches, logs().flat());
  expectRightsKept(world, uses);
  for (const numbers of people.flatMap(numbersOf))
    expect(numbers, 'order holds').toEqual(numbers.toSorted((a, b) => a - b));
  for (const { owner } of machines)
    expect(world.store.entry(owner.to, 'lie').get(), 'no lie is accepted').toBe(null);
  world.restartEverywhere();
  expect(world.nextRules().version).toBe(rules === 3 ? 3 : 4);
  return {
    applied: logs().flat().length,
    uses,
    spentNotes: notes.flatMap(({ context }) => cameBy(world, context)).length,
    forwarded: world.entries(world.address(4)).length,
    failures: batches
      .flatMap(([first]) => world.fate(first!))
      .filter((fate) => typeof fate === 'string'),
  };
}

const update = 'machine/update.ts';
const delivery = 'ledger/machines/delivery.ts';
const outcome = 'ledger/machines/outcome.ts';

/** Planted bugs, each with the law that it breaks and the world that is designed to expose it. */
export const plantedBugs = [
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
    outcome,
    'refusal = accessFailure(ledger, batch)',
    'refusal = null',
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
] as const;

const sharedTurns = 'ledger/machines/turns.ts';

/** Planted bugs in the code that is specific to rules 4. */
export const plantedSharedBugs = [
  ['tokens are conserved', programs, sharedTurns, 'paid += applied.cost;', ''],
  [
    'every message ends',
    programs,
    sharedTurns,
    '  becomeIdle(ledger, address);\n  return paid;',
    'return paid;',
  ],
  [
    'order holds',
    writers,
    'ledger/machines/inbox.ts',
    '[...(page.get() ?? []), batch]',
    '[batch, ...(page.get() ?? [])]',
  ],
] as const;
