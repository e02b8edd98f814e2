/** Build the blocks that the rules admit and that take longest, and measure how long they take to apply. */
import { nativeKeys, nativeSuite } from '../../node/base/crypto.ts';
import { installHashes } from '../../node/validator/runtime/hashes.ts';
import { offerSeat } from '../../protocol/account/seat.ts';
import type { Action } from '../../protocol/account/transaction.ts';
import { hash } from '../../protocol/crypto/hash.ts';
import type { BlockItem } from '../../protocol/ledger/block.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { applyBlock } from '../../protocol/ledger/transition.ts';
import { blockWeightMax } from '../../protocol/ledger/weight.ts';
import { madeBy, publicCapability } from '../../protocol/machine/capability.ts';
import {
  type Capability,
  emptyUpdate,
  jsonValue,
  type Message,
  plainMessage,
  type Update,
} from '../../protocol/machine/value.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { signedTransfer } from '../../test/support/ledger/transactions.ts';
import { smallProgram, type WorldKeys } from '../../test/support/ledger/world.ts';
import { builtIn, idle, logging, MachineWorld } from '../../test/support/machines/world.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { paired } from '../support/measure.ts';

/** Accounts in the state, so that its paths have a usual length. */
const accountCount = 100_000;
const blockCount = 12;

const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

const known = new Map<string, ReturnType<typeof nativeKeys>>();
const keysOf = (kind: string) => (index: number) =>
  known.get(kind + index) ??
  known.set(kind + index, nativeKeys(hash('dev', kind, index))).get(kind + index)!;
const keys: WorldKeys = { suite: nativeSuite, seat: keysOf('seat'), account: keysOf('account') };

let serial = 1_000_000;

function signed(world: MachineWorld, actions: readonly Action[], account = 0): BlockItem {
  const changes = { nonce: BigInt(serial++), price: 1n, priceMax: 10n ** 5n, actions };
  const latestMs = world.tip.header.timeMs + 1_000 + (serial % 3) * 1_000;
  return {
    kind: 'transaction',
    signed: signedTransfer(keys.account(account), world.address(0), world.tip, {
      ...changes,
      latestMs,
    }),
  };
}

const updating = (
  world: MachineWorld,
  count: number,
  update: () => Partial<Update>,
  account = 0,
): BlockItem[] =>
  times(count, () => signed(world, [{ kind: 'update', ...emptyUpdate, ...update() }], account));
const somebody = (): Uint8Array => hash('dev', serial++);
const plain = (to: Capability, method = 'add', data: unknown = 0): Message => ({
  ...plainMessage(to, method, jsonValue(data)),
  budget: 2_000n,
});

/** Prepares a world, and returns what is offered to each of its blocks: more than fits. */
type Flood = (world: MachineWorld) => () => readonly BlockItem[];

function jobs(changes: object, isSilent: boolean): Flood {
  return (world) => {
    for (const [seat] of isSilent ? world.genesis.seats.entries() : [])
      world.roles.set(seat, 'silent');
    const job = () => world.job(smallProgram, { subtasks: 16, slowItemMs: 0, ...changes });
    return () => times(64, () => ({ kind: 'job', signed: job() }));
  };
}

const floods: Readonly<Record<string, readonly [seats: number, flood: Flood]>> = {
  'single transfers': [
    4,
    (world) => () =>
      times(200, () => signed(world, [{ kind: 'transfer', to: somebody(), tokens: 1n }])),
  ],
  'new entries': [
    4,
    (world) => () =>
      updating(world, 32, () => ({
        writes: times(64, () => ({ key: `${serial++}`, value: jsonValue(0) })),
      })),
  ],
  'long entries': [
    4,
    (world) => () =>
      updating(world, 64, () => ({
        writes: times(3, () => ({ key: `${serial++}`, value: jsonValue('\u20ac'.repeat(5_000)) })),
      })),
  ],
  'messages to new accounts': [
    4,
    (world) => () =>
      updating(world, 8, () => ({
        sends: times(64, () => ({ ...plain(publicCapability(somebody())), tokens: 1n })),
      })),
  ],
  'capabilities with eight links': [
    4,
    (world) => {
      const { owner } = world.create(() => idle);
      const long = (): Capability => ({
        ...owner,
        links: [
          ...owner.links,
          ...times(7, () => ({ maker: world.address(0), tag: `${serial++}` })),
        ],
      });
      const sends = () =>
        times(4, () => ({ ...plain(owner), value: jsonValue(0, times(28, long)) }));
      return () => updating(world, 6, () => world.sending(0, ...sends())[1]);
    },
  ],
  'messages to a full inbox': [
    4,
    (world) => {
      const { owner, admin } = world.create(logging);
      world.step(world.sending(0, world.message(0, admin, 'publish', { methods: ['add'] })));
      for (const seat of [0, 1, 2, 3]) world.roles.set(seat, 'silent');
      const door = publicCapability(owner.to);
      const message = (account: number) => ({
        ...plain(door),
        reply: madeBy(world.address(account), '', ''),
      });
      const full = (account: number) =>
        times(24, () =>
          signed(
            world,
            times(16, () => ({ kind: 'update', ...emptyUpdate, sends: [message(account)] })),
            account,
          ),
        );
      for (let block = 0; block < 18; block++) world.block(full(block % 6));
      return () => full(0);
    },
  ],
  'new machines and computations': [
    4,
    (world) => {
      const program = world.program(logging);
      const reply = madeBy(world.address(0), '', '');
      const calls = [
        plain(builtIn('create'), 'create', { program }),
        plain(builtIn('compute'), 'run', { program, items: 4, fuel: 1 }),
      ];
      return () =>
        calls.flatMap((call) =>
          updating(world, 3, () => ({ sends: times(16, () => ({ ...call, reply })) })),
        );
    },
  ],
  'turns of 200 machines that each send on': [
    4,
    (world) => {
      const machines = times(200, () => world.create(logging, {}, 10n ** 5n).owner);
      world.captured = ({ owner, batches }) => {
        const sends = times(4, (at) => ({
          ...plain(madeBy(owner.address, '', ''), `${at}`),
          budget: 0n,
        }));
        const update = () => ({
          ...emptyUpdate,
          sends: sends.slice(0, 1),
          writes: [{ key: `${serial++}`, value: jsonValue(0) }],
        });
        return batches.slice(0, 1).map(() => ({ kind: 'applied', fuel: 1n, update: update() }));
      };
      const names = world
        .entries(world.address(0))
        .filter(({ value }) => value.capabilities[0]?.context === 'owner');
      return () =>
        times(20, (at) => {
          const own = names.slice(10 * at, 10 * at + 10);
          const sends = own.map(({ value }) => plain(value.capabilities[0]!));
          return signed(world, [
            { kind: 'update', ...emptyUpdate, sends, uses: own.map(({ key }) => key) },
          ]);
        }).slice(0, machines.length);
    },
  ],
  'new seats': [
    4,
    (world) => () =>
      times(16, () => {
        const offer = offerSeat(keys.seat(serial++), world.address(0), world.rules.network);
        return signed(world, [{ kind: 'join', ...offer, bond: BigInt(serial % 1_000) }]);
      }),
  ],
  'jobs with their statements, n = 16': [16, jobs({}, false)],
  'jobs of 16 lanes whose seats are silent, n = 16': [16, jobs({ tier: 'none' }, true)],
  'jobs with their statements, n = 64': [64, jobs({ adversary: '1/5' }, false)],
};

function floodRow(name: string, seats: number, flood: Flood, runs: number): Row {
  const world = new MachineWorld(
    seats,
    1,
    { version: defaultRules, leastFee: 1n, epochMs: 10 ** 9, leastBond: 1n },
    keys,
  );
  const cursor = new StateCursor(world.tip.map);
  for (let at = 0; at < accountCount; at++) cursor.setTokens(somebody(), 1n);
  cursor.setTokens(world.address(0), 10n ** 15n);
  world.chains[0] = { ...world.tip, map: cursor.finish() };
  const offer = flood(world);
  const first = world.chains.length;
  for (let block = 0; block < blockCount; block++)
    world.block([
      ...world.due().map((one) => ({ kind: 'statement', signed: one }) as const),
      ...offer(),
    ]);
  const taken = times(blockCount, (at) => times(runs, () => applyMs(world, first + at)));
  const least = taken.map((all) => Math.min(...all));
  const worst = least.indexOf(Math.max(...least));
  const limit = { name: 'its weight', values: times(runs, () => blockWeightMax / 1_000) };
  return {
    ...paired(name, 'ms', taken[worst]!, limit),
    note: `${world.bodies[first + worst]!.length} items`,
  };
}

/** No signature is remembered: a lying leader need not have shown its items before. */
function applyMs({ chains, bodies, rules }: MachineWorld, height: number): number {
  const before = process.threadCpuUsage();
  const applied = applyBlock(chains[height - 1]!, chains[height]!.header, bodies[height]!, rules);
  if (!applied.ok) throw new Error(`the block does not apply: ${applied.code}`);
  const { user, system } = process.threadCpuUsage(before);
  return (user + system) / 1_000;
}

async function run(effort: Effort): Promise<readonly Row[]> {
  await installHashes();
  return Object.entries(floods).map(([name, [seats, flood]]) =>
    floodRow(name, seats, flood, effort.runs(5)),
  );
}

export const dearest: Benchmark = {
  name: 'dearest',
  question: `How long does the dearest of ${blockCount} full blocks take to apply, for each kind of flood?`,
  run,
};
