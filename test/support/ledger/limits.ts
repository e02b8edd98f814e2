/**
 * Offers items and lane results with each field at its limits to a seeded ledger, and checks every block.
 */
import { expect } from 'vitest';
import { taskOutcome } from '../../../node/validator/runtime/machines/turns.ts';
import { type Action, signedTransactionCodec } from '../../../protocol/account/transaction.ts';
import { total } from '../../../protocol/big-integers.ts';
import { hex } from '../../../protocol/bytes.ts';
import { CodecError } from '../../../protocol/codec/error.ts';
import { voteCodec, voteMessage } from '../../../protocol/consensus/message.ts';
import { builtInNames } from '../../../protocol/crypto/built-in-addresses.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import { signedStatementCodec } from '../../../protocol/job/statement.ts';
import { type BlockItem, blockItemCodec } from '../../../protocol/ledger/block.ts';
import { entryOf } from '../../../protocol/ledger/contract-calls.ts';
import { tokensMax } from '../../../protocol/ledger/genesis.ts';
import { turnInput } from '../../../protocol/ledger/machines/outcome.ts';
import { laneInput, readLane } from '../../../protocol/ledger/machines/turns.ts';
import {
  builtInAt,
  madeBy,
  narrowed,
  publicCapability,
} from '../../../protocol/machine/capability.ts';
import { laneResultCodec } from '../../../protocol/machine/shared-lane.ts';
import {
  type BatchOutcome,
  type TurnInput,
  turnResultCodec,
} from '../../../protocol/machine/turn.ts';
import {
  type Capability,
  carriedBy,
  emptyUpdate,
  heldIn,
  type Message,
  type Update,
} from '../../../protocol/machine/value.ts';
import { formatCid, listCid } from '../../../protocol/merkle/cid.ts';
import { batchFuelMax, ledgerValueBytesMax } from '../../../protocol/params.ts';
import { chance } from '../../simulation/random.ts';
import { builtIn, idle, MachineWorld, type Step } from '../machines/world.ts';
import { join, keyOf, rekey } from './changing-world.ts';
import { allTokens, expectOneQueueEach, waitingWork } from './invariants.ts';
import { jobAtLimits } from './job-limits.ts';
import { signedTransfer } from './transactions.ts';
import { fakeKeys, type LedgerWorld, type SeatRole } from './world.ts';

export type LimitRules = 3 | 4 | 'switch';

function diceOf(seed: number) {
  const { below, percent } = chance(seed, 'limits');
  const any = <T>(some: readonly T[]): T => some[below(some.length)]!;
  const many = <T>(counts: readonly number[], make: (at: number) => T): T[] =>
    Array.from({ length: any(counts) }, (_, at) => make(at));
  const text = (bytes: number): string => {
    const unit = any(['a', '\ufeff', '\u0000', '"', '😀']);
    return unit.repeat(Math.floor(any([0, 1, 4, bytes]) / Buffer.byteLength(unit)));
  };
  return { below, percent, any, many, text, name: (bytes: number) => text(bytes) || 'a' };
}
type Dice = ReturnType<typeof diceOf>;

function encoded(encode: () => Uint8Array): Uint8Array | null {
  try {
    return encode();
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

/** A program that requests the longest keys, and answers with a random number of bytes or messages. */
function straining({ any, many, name, percent }: Dice): Step {
  const keys = many([1, 4], (at) => `${at}${name(79)}`);
  return ({ entries, reply }) => {
    if (entries.length === 0) return { need: keys };
    if (percent(10)) return any([{ refuse: '😀'.repeat(200) }, 'trap', 'out-of-fuel'] as const);
    const value = (length: number) => ({ text: 'x'.repeat(length), capabilities: [] });
    const size = any([0, 0, 5_000, 16_240, 16_384]);
    const sends = many([0, 0, 1, 64], () => ({ to: reply, method: 'answer', value: value(0) }));
    return {
      ...idle,
      writes: many([0, 1, 3], (at) => [`${at}`, value(size)]),
      sends: reply === null ? [] : sends,
    };
  };
}

/** A world whose seats run no items, and sometimes all agree on a forged result. */
class LimitWorld extends MachineWorld {
  readonly #forged = new Map<string, Uint8Array | null>();
  forge: (turns: readonly TurnInput[], isShared: boolean) => Uint8Array | null = () => null;
  note: (name: string) => void = () => undefined;

  override claimOf(
    ...lane: Parameters<LedgerWorld['execute']>
  ): ReturnType<LedgerWorld['claimOf']> {
    const [id, { tier }, , , saltKey, lie] = lane;
    const task = this.store.task(id).get();
    const claiming = (value: Uint8Array | null) => ({ ...taskOutcome(value, 0n), saltKey, value });
    if (task?.kind !== 'turn' && task?.kind !== 'shared') {
      const sizes = [0, 1_024, tier === 'ledger' ? 16_385 : 1_025, null];
      const size = lie === null ? sizes[id[0]! % sizes.length]! : 1;
      return claiming(size === null ? null : new Uint8Array(size));
    }
    const isNew = !this.#forged.has(hex(id));
    if (isNew) {
      const isShared = task.kind === 'shared';
      const turns = isShared ? laneInput(this.store, task, 1n) : [turnInput(this.store, task, 1n)];
      this.#forged.set(hex(id), this.forge(turns, isShared));
      this.note(turns.length > 1 ? 'shared lane' : 'single turn');
    }
    const forged = this.#forged.get(hex(id))!;
    if (forged !== null && lie === null) return claiming(forged);
    const honest = super.claimOf(...lane);
    if (isNew)
      expect(
        readLane(this.store, task, honest.value).result,
        'honest seats have a result',
      ).not.toBe(null);
    return honest;
  }
}

/** Generates updates of accounts and machines, most of which are valid. */
function updatesIn(
  world: LimitWorld,
  dice: Dice,
  machines: readonly Capability[],
  programs: readonly string[],
) {
  const { any, below, many, name, percent, text } = dice;
  const doors = [
    ...builtInNames.map(builtIn),
    ...[0, 1, 2].map((at) => publicCapability(world.address(at))),
    ...[...machines, ...machines, ...machines].map(({ to }) => publicCapability(to)),
  ];
  const own = (maker: Uint8Array): Capability => {
    const use = any(['many', 'many', 'once', 'linear'] as const);
    const times = [0, world.tip.header.timeMs + 2_500, 2 ** 48];
    return {
      ...{ ...madeBy(maker, text(256), ''), use, priority: below(4) },
      methods: percent(80) ? null : many([0, 16], () => name(32)),
      expiresMs: use === 'many' && percent(20) ? any(times) : null,
      links: many(use === 'many' ? [1, 1, 8] : [1], () => ({ maker, tag: text(64) })),
    };
  };
  const key = (): string => any(['0', '1', 'inbox/1', `returned/${below(200)}`, name(80)]);
  const asked = (method: string): object => {
    const fields = {
      ...{ program: any(programs), lossExponent: any([1, 9, 15]) },
      ...{ adversary: any(['max', '1/20', '1/5']), tag: text(64), alone: percent(30) },
      ...{ items: any([1, 2, 256, 257, 2 ** 20]), fuel: any([1, 2 ** 24, 2 ** 32]) },
      ...(percent(30) && { input: formatCid(listCid(hash('dev', 1))) }),
      ...(method === 'run' && { parameters: text(15_000).slice(0, 2_500) }),
      timeMs: any([0, world.tip.header.timeMs + 3_000, 2 ** 48]),
      methods: percent(80) ? ['add', 'answer', 'failed'] : many([0, 16, 17], () => name(32)),
      ...{ key: key(), keys: many([0, 16, 17], key), tokens: any(['0', '7', '9'.repeat(19)]) },
      ...(method === 'edit' && { text: percent(30) ? null : 'x'.repeat(any([0, 9, 12_000])) }),
    };
    const odd = any([null, -0, -1, 1e300, '', '\ud800', [], {}, true]);
    return percent(10) ? { ...fields, [any(Object.keys(fields))]: odd } : fields;
  };
  const admin = [
    'upgrade',
    'suspend',
    'resume',
    'resume',
    'resume',
    'publish',
    'revoke',
    'edit',
    'withdraw',
    'alone',
    'delete',
  ];
  const methods = {
    create: ['create'],
    admin,
    compute: ['run'],
    clock: ['wake'],
    random: ['draw'],
    null: ['a'],
  };
  return (
    owner: Uint8Array,
    received: readonly Message[],
    isAccount: boolean,
    isWide = percent(10),
  ): Update => {
    const entries = world.entries(owner);
    const held = entries.filter((entry) => heldIn(entry).length > 0);
    const used = held.length === 0 ? [] : [any(held.slice(0, 8)), any(held.slice(0, 8)), any(held)];
    const got = received.flatMap(carriedBy);
    const copies = [...used.flatMap(heldIn), ...got].filter(({ use }) => use === 'many');
    const singles = got.filter(({ use }) => use !== 'many');
    const capability = (): Capability => {
      const one = any([
        ...(isAccount ? [any(doors), any(doors), any(doors)] : []),
        ...(copies.length > 0 ? [any(copies), any(copies)] : []),
        own(owner),
      ]);
      const isNarrowed = one.use === 'many' && one.links.length < 8 && percent(10);
      return isNarrowed
        ? narrowed(one, owner, { tag: text(64), methods: null, expiresMs: null })
        : one;
    };
    const value = () => ({
      text: isWide ? '' : percent(3) ? '['.repeat(16_384) : text(16_384),
      capabilities: many(isWide ? [0] : [0, 0, 0, 1, 3, 32], capability),
    });
    const one = capability();
    const sends = many(isWide ? [64] : [1, 2, 3, 4], (): Message => {
      const to = isWide ? one : (singles.pop() ?? capability());
      const callee = builtInAt(to.to);
      const method = any(callee === null ? ['add', 'add', 'add', name(32)] : methods[callee]);
      const call = () => ({
        text: JSON.stringify(asked(method)),
        capabilities: method === 'edit' ? many([0, 2, 32], capability) : [],
      });
      const isCall = callee !== null && percent(92);
      const budgets = isAccount ? [400n, 10n ** 5n, 10n ** 5n, 10n ** 14n] : [0n, 0n, 400n];
      return {
        ...{ to, method, value: isCall ? call() : value(), budget: any(budgets) },
        tokens: isCall ? 0n : any([0n, 1n, 10n ** 6n, percent(5) ? tokensMax : 2n]),
        reply: percent(20) ? null : isWide && isAccount ? any(doors) : capability(),
      };
    });
    const dropped = entries.filter(({ key }) => key.includes('/') && percent(5)).slice(0, 8);
    const writes = [
      ...many([0, 0, 1], () => ({ key: name(80), value: percent(80) ? value() : null })),
      ...dropped.map(({ key }) => ({ key, value: null })),
    ];
    if (singles.length > 0)
      writes.push({
        key: `kept${below(1e6)}`,
        value: { text: '', capabilities: singles.slice(0, 32) },
      });
    const uses = [...new Set(used.map(({ key }) => key))];
    return { writes, uses, sends, revokes: many(percent(4) ? [1, 64] : [0], () => text(64)) };
  };
}

function forging(dice: Dice, update: ReturnType<typeof updatesIn>): LimitWorld['forge'] {
  const { any, many, name, percent, text } = dice;
  const outcomes = ({ owner, batches }: TurnInput) =>
    many([1, Math.min(batches.length, 4), Math.min(batches.length + 1, 64)], (at): BatchOutcome => {
      const fuel = any([0n, 1n, batchFuelMax]);
      if (percent(25) || at > 3)
        return { kind: 'failed', fuel, code: 'STEP_REFUSED', at: any([0, 63]), detail: text(600) };
      const messages = batches[at]?.messages ?? [];
      const made = percent(20) ? emptyUpdate : update(owner.address, messages, false);
      return { kind: 'applied', fuel, update: made };
    });
  return (turns, isShared) => {
    if (percent(65)) return null;
    if (percent(10)) return new Uint8Array(any([0, ledgerValueBytesMax]));
    if (!isShared) return encoded(() => turnResultCodec.encode(outcomes(turns[0]!)));
    const said = many([1, turns.length, turns.length + 1], (at) => ({
      outcomes: outcomes(turns[at] ?? turns[0]!),
      hints: many([0, 4], () => name(80)),
    }));
    return encoded(() => laneResultCodec.encode(said));
  };
}

function seatAction(world: LimitWorld, { any, below }: Dice, who: number): Action {
  const { seats, epoch: now } = world.nextRules();
  const [seat, epoch, view] = [
    any([0, 1, seats.length, 4_095]),
    any([0, now, now + 1, 2 ** 32]),
    any([0, 2 ** 48]),
  ];
  const signer = seats[seat] === undefined ? world.keys.seat(0) : world.holder(seats[seat]);
  const vote = (block: number): Uint8Array => {
    const subject = { kind: 'notar', epoch, view, block: hash('dev', block) } as const;
    const signature = signer.sign(voteMessage(world.rules.network, subject, seat));
    return voteCodec.encode({ ...subject, seat, signature });
  };
  const commits = (): readonly [Uint8Array, Uint8Array] => {
    const one = world.due().find(({ statement }) => statement.kind === 'commit');
    if (one?.statement.kind !== 'commit') return [new Uint8Array(0), new Uint8Array(1_200)];
    const other = world.sign({ ...one.statement, digest: hash('dev', 9) });
    return [signedStatementCodec.encode(one), signedStatementCodec.encode(other)];
  };
  const key = keyOf(world, who);
  return any<() => Action>([
    () => join(world, who, any([1n, 5n, 10n ** 8n, tokensMax])),
    () => join(world, 12 + below(80), any([1n, 5n]), who),
    () => rekey(world, who, 12 + below(80)),
    () => ({ kind: any(['leave', 'admit'] as const), key }),
    () => ({ kind: 'entrust', key, to: any([keyOf(world, below(12)), builtIn('null').to]) }),
    () => ({ kind: 'transfer', to: builtIn(any(builtInNames)).to, tokens: any([1n, tokensMax]) }),
    () => ({
      kind: 'accuse',
      about: any(['votes', 'proposals'] as const),
      first: vote(0),
      second: vote(1),
    }),
    () => ({ kind: 'accuse', about: 'early', first: vote(0), second: signer.publicKey }),
    () => {
      const [first, second] = commits();
      return { kind: 'accuse', about: 'commits', first, second };
    },
  ])();
}

const roles: readonly SeatRole[] = [
  'honest',
  'honest',
  'honest',
  'honest',
  'lie',
  'silent',
  'abstain',
  'equivocate',
  'unproven',
  'keeper',
  'late',
];
const oddFields = [
  { wave: 64 },
  { wave: 1 },
  { lane: 65_535 },
  { seat: 4_095 },
  { seat: 0 },
  { value: null },
  { value: new Uint8Array(ledgerValueBytesMax) },
];

/** Builds a block and checks it. Tokens may be lost only to prices, entry fees and slashing. */
function checkedBlock(
  world: LimitWorld,
  items: readonly BlockItem[],
  pace: { stepMs?: number; skip?: number } = {},
): void {
  const before = allTokens(world);
  const { epoch, version } = world.nextRules();
  const { header } = world.tip;
  const switches = version === 3 && header.height >= world.switchHeight && epoch !== header.epoch;
  if (switches) world.step();
  const left = switches ? [] : world.block(items, pace);
  const refused = new Map(left.map(({ item, code }) => [item, code]));
  let convicts = false;
  const paid = (switches ? [] : items).map((item) => {
    world.note(`${item.kind} ${refused.get(item) ?? 'ordered'}`);
    if (refused.has(item)) return 0n;
    if (item.kind === 'job') {
      world.note(`job of version ${item.signed.job.version}`);
      return (entryOf(item.signed.job, 0, 1n, world.rules) as { tokens: bigint }).tokens;
    }
    if (item.kind !== 'transaction') return 0n;
    const { account, nonce, price, actions } = item.signed.transaction;
    const charge = world.store.cursor.charge(account, nonce).get();
    if (charge?.failure) world.note('transaction failed and paid');
    else convicts ||= actions.some(({ kind }) => kind === 'accuse');
    return charge?.tokens ?? price;
  });
  const lost = before - allTokens(world) - total(paid);
  expect(convicts && lost > 0n ? 0n : lost, 'tokens are conserved').toBe(0n);
  expectOneQueueEach(world);
  for (const { record } of world.ended.at(-1)!) world.note(record.reason);
  for (const work of waitingWork(world)) world.note(`waiting ${work}`);
  world.note(`block of rules ${world.nextRules().version}`);
}

/**
 * Runs `blocks` blocks at the limits, and then honest blocks until all work has ended.
 * @param seen - Counts the events, so that a test can check that not everything was refused.
 */
export function playAtLimits(
  rules: LimitRules,
  seed: number,
  blocks: number,
  seen: Map<string, number>,
): void {
  const dice = diceOf(seed);
  const { any, below, many, percent } = dice;
  const keys = fakeKeys(seed);
  const seats = any([4, 4, 5, 7]);
  const world = new LimitWorld(seats, seed, {
    accounts: [
      ...[0, 1, 2].map((at) => ({ key: keys.account(at).publicKey, tokens: tokensMax / 4n })),
      ...many([12], (at) => ({ key: keyOf({ keys } as LedgerWorld, at), tokens: 10n ** 9n })),
    ],
    ...{ version: rules === 4 ? 4 : 3, leastFee: any([0n, 1n]), leastBond: 1n },
    epochMs: any(rules === 'switch' ? [3_000, 9_000] : [0, 3_000, 9_000]),
  });
  world.note = (name) => seen.set(name, (seen.get(name) ?? 0) + 1);
  const machines = many([4], () =>
    world.create(straining(dice), { lossExponent: any([1, 15]) }, 10n ** 12n),
  );
  const methods = ['add', 'answer', 'failed'];
  world.step(
    world.sending(
      0,
      ...machines.map(({ admin }) => world.message(0, admin, 'publish', { methods })),
    ),
  );
  const programs = many([2], () => world.program(straining(dice)));
  const update = updatesIn(
    world,
    dice,
    machines.map(({ owner }) => owner),
    programs,
  );
  world.forge = forging(dice, update);
  if (rules === 'switch') world.switchHeight = world.tip.header.height + Math.floor(blocks / 4);
  let nonce = 1_000_000n;
  const transaction = (signer: SeatKeys, actions: readonly Action[]): readonly BlockItem[] => {
    const isWeighed = percent(world.nextRules().features.weights ? 70 : 3);
    const changes = {
      ...{ nonce: nonce++, price: any([0n, 1n, 1n, 1n, 300n]), actions },
      latestMs: world.tip.header.timeMs + any([4_000, 60_250]),
      ...(isWeighed && { priceMax: any([0n, 10n ** 6n, 10n ** 6n, tokensMax, tokensMax]) }),
    };
    const bytes = encoded(() =>
      signedTransactionCodec.encode(signedTransfer(signer, signer.publicKey, world.tip, changes)),
    );
    return bytes === null
      ? []
      : [{ kind: 'transaction', signed: signedTransactionCodec.decode(bytes) }];
  };
  const statements = (): readonly BlockItem[] =>
    world.due().map((signed) => ({ kind: 'statement', signed }));
  for (let block = 0; block < blocks; block++) {
    if (percent(15)) world.roles.set(below(seats), any(roles));
    const stepMs = any([250, 1_000, 4_000]);
    const odd = world
      .due()
      .filter(() => percent(3))
      .map(
        ({ statement }): BlockItem => ({
          kind: 'statement',
          signed: world.sign({ ...statement, ...any(oddFields) }),
        }),
      );
    const updates = [0, 0, 0, 0, 1, 2].flatMap((at) =>
      transaction(
        keys.account(at),
        many([1, 1, 1, 2], () => ({
          kind: 'update',
          ...update(world.address(at), [], true, block % 8 === 7 || percent(5)),
        })),
      ),
    );
    const who = below(12);
    const items = [
      ...odd.filter((item) => encoded(() => blockItemCodec.encode(item)) !== null),
      ...statements(),
      ...transaction(
        keys.seat(who),
        many([1, 1, 2, 16], () => seatAction(world, dice, who)),
      ),
      ...many(
        [0, 1, 2],
        (): BlockItem => ({ kind: 'job', signed: jobAtLimits(world, dice, stepMs, false) }),
      ),
      ...updates,
    ];
    checkedBlock(world, items, { stepMs, skip: any([0, 0, 0, 0, 3, 40]) });
  }
  world.roles.clear();
  world.forge = () => null;
  for (let block = 0; block < 400 && waitingWork(world).length > 0; block++)
    checkedBlock(world, statements());
  expect(waitingWork(world), 'all work ends').toEqual([]);
  world.restartEverywhere();
}
