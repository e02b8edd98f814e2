/** Switches the rules of a ledger, and simulates releases that support other versions. */
import {
  type BlockItem,
  blockItemCodec,
  type ItemOf,
  itemsRoot,
} from '../../../protocol/ledger/block.ts';
import { isClosed } from '../../../protocol/ledger/epochs/epoch-change.ts';
import { signerCountOf, termOf } from '../../../protocol/ledger/epochs/switch.ts';
import type { Header } from '../../../protocol/ledger/header.ts';
import { readyMessage } from '../../../protocol/ledger/switch-certificate.ts';
import { applyBlock, draftBlock } from '../../../protocol/ledger/transition.ts';
import { rulesVersions } from '../../../protocol/versions.ts';
import { changingGenesis } from './changing-world.ts';
import { devWorld, type LedgerWorld } from './world.ts';

/**
 * The versions that each release supports. The last is its latest, and version 9 has the same features.
 */
export const releases = {
  earlier: [1, 2, 3],
  last: [1, 2, 3, 4, 5, 6, 7],
  this: [1, 2, 3, 4, 5, 6, 7, 8],
  later: [1, 2, 3, 4, 5, 6, 7, 9, 8],
} as const;
export type Release = keyof typeof releases;

/** Runs `act` as if this software were the given release. */
export function asRelease<T>(release: Release, act: () => T): T {
  const known = rulesVersions as number[];
  const before = known.splice(0, known.length, ...releases[release]);
  try {
    return act();
  } finally {
    known.splice(0, known.length, ...before);
  }
}

/** A development network with epochs of ten seconds. */
export function switchable(version: number, seats = 7): LedgerWorld {
  return devWorld(seats, version, changingGenesis(devWorld(seats, version)));
}

type SwitchSetup = { version?: number; epoch?: number; seats?: readonly number[] };

/** The switch certificate for the next block. By default it is valid. */
export function switchItem(world: LedgerWorld, options: SwitchSetup = {}): ItemOf<'switch'> {
  const rules = world.nextRules();
  const { version = 4, epoch = termOf(world.tip.header, rules) } = options;
  const length = signerCountOf(rules.seats.length, rules.version, version);
  const { seats = Array.from({ length }, (_, seat) => seat) } = options;
  const message = readyMessage(rules.network, { epoch, version });
  const signers = seats.map((seat) => ({
    seat,
    signature: world.holder(rules.seats[seat] ?? rules.seats[0]!).sign(message),
  }));
  return { kind: 'switch', version, signers };
}

/** Advances to the block that closes the epoch, without any statements from seats. */
export function closeEpoch(world: LedgerWorld): void {
  for (let block = 0; !isClosed(world.tip); block++) {
    if (block >= 50) throw new Error('the epoch does not end');
    world.block();
  }
}

/** Begins the next epoch with rules 4. */
export function switchRules(world: LedgerWorld): void {
  closeEpoch(world);
  const [left] = world.block([switchItem(world)]);
  if (left !== undefined) throw new Error(`the rules did not change: ${left.code}`);
}

/** Orders the seats' statements until the job has ended. */
export function finishJob(world: LedgerWorld, id: Uint8Array): void {
  for (let block = 0; world.record(id)!.ended === null; block++) {
    if (block >= 100) throw new Error('the job does not end');
    world.block(world.due().map((signed) => ({ kind: 'statement', signed })));
  }
}

type Forgery = { items?: readonly BlockItem[]; version?: number | null };

/** The verdict on the next block, drafted from `offered`, with its items or version replaced. */
export function verdictOn(
  world: LedgerWorld,
  offered: readonly BlockItem[],
  forged: Forgery = {},
): string {
  const { tip } = world;
  const rules = world.nextRules();
  const draft = draftBlock(tip, world.seal(rules, tip.header.view + 1), offered, rules);
  const items = forged.items?.map((item) => blockItemCodec.encode(item)) ?? draft.items;
  const { version: drafted = null, ...rest } = draft.header;
  const { version = drafted } = forged;
  const header: Header = {
    ...{ ...rest, itemsRoot: itemsRoot(items) },
    ...(version === null ? {} : { version }),
  };
  const applied = applyBlock(tip, header, items, rules);
  return applied.ok ? `version ${applied.chain.header.version ?? 'of the genesis'}` : applied.code;
}
