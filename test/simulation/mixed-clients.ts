/** Everyone who sends transactions in a mixed world: users, the holders of tables, and a flooder. */

import { replyTo } from '../../node/program/machine.ts';
import { offerSeat } from '../../protocol/account/seat.ts';
import {
  type Action,
  type SignedTransaction,
  signedTransactionCodec,
  type Transaction,
} from '../../protocol/account/transaction.ts';
import { concatBytes, hex, sameBytes, textOf, utf8 } from '../../protocol/bytes.ts';
import { zeroDigest } from '../../protocol/crypto/hash.ts';
import type { AdversaryName } from '../../protocol/job/job.ts';
import { priceCount } from '../../protocol/ledger/accounts/transaction-price.ts';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { tableStore } from '../../protocol/ledger/tables/store.ts';
import { emptyUpdate, jsonValue, plainMessage } from '../../protocol/machine/value.ts';
import { formatCid } from '../../protocol/merkle/blob.ts';
import { mapEntries, type StateMap } from '../../protocol/merkle/map.ts';
import { seatIndex } from '../../protocol/replica/epoch.ts';
import { isWaiting } from '../../protocol/replica/transaction-pool.ts';
import { tableAddress } from '../../protocol/table/encoding/change.ts';
import { featuresOf, type RulesFeatures, versionAt } from '../../protocol/versions.ts';
import { signedTransfer } from '../support/ledger/transactions.ts';
import { builtIn } from '../support/machines/world.ts';
import type { Asked, BatchLine, TableHost } from '../support/tables/model.ts';
import { linesOf } from '../support/tables/model.ts';
import { bankId } from '../support/tables/world.ts';
import type { SimNode } from './machine.ts';
import type { MixedLaws } from './mixed-laws.ts';
import type { Chance } from './random.ts';
import type { World } from './world.ts';

export type Scene = {
  readonly world: World;
  readonly laws: MixedLaws;
  readonly host: TableHost;
  readonly pick: Chance;
  /** The number of transactions that fill a pool. */
  readonly capacity: number;
  /** Returns an unused nonce or tag. */
  readonly serial: () => bigint;
  readonly tables: Uint8Array[];
  readonly counts: {
    rebids: number;
    jobs: number;
    seals: number;
    expulsions: number;
    paidIntoFullPool: number;
    freeIntoFullPool: number;
  };
};

/** A scene in which nothing has happened yet. */
export function sceneOf(parts: Omit<Scene, 'serial' | 'tables' | 'counts'>): Scene {
  let serial = 0n;
  const counts = {
    rebids: 0,
    jobs: 0,
    seals: 0,
    expulsions: 0,
    paidIntoFullPool: 0,
    freeIntoFullPool: 0,
  };
  return { ...parts, serial: () => ++serial, tables: [], counts };
}

/** An actor is resumed several times in each virtual second. It yields whenever it has to wait. */
export type Actor<T = void> = Generator<void, T, void>;

/** Indexes of account keys. Nodes have the lowest indexes. */
export const userAccounts = [500, 501, 502, 503] as const;
export const floodAccounts = Array.from({ length: 20 }, (_, index) => 600 + index);

/** Tokens for each part of a transaction's weight. */
const floodPrice = 2n;
const bidMax = 64n;
const rebidMs = 2_000;

export function featuresAtTop({ world, laws }: Scene): RulesFeatures {
  return featuresOf(versionAt(laws.top.header, world.network.rules.genesis));
}

function sign(scene: Scene, account: number, fields: Partial<Transaction>): SignedTransaction {
  const keys = scene.world.network.keys(account);
  return signedTransfer(keys, keys.publicKey, scene.laws.top, fields);
}

function priced(scene: Scene, actions: readonly Action[], bid: bigint): Partial<Transaction> {
  if (!featuresAtTop(scene).weights) return { actions, price: bid };
  const parts = priceCount({ actions });
  return { actions, price: bid * parts, priceMax: bidMax * parts };
}

function submit(scene: Scene, node: SimNode, signed: SignedTransaction): void {
  const pool = node.state!.pool.transactions;
  const wasFull = pool.waiting.size >= scene.capacity && !isWaiting(pool, signed);
  scene.world.transact(node.seat, signed);
  if (wasFull && isWaiting(pool, signed))
    scene.counts[signed.transaction.price === 0n ? 'freeIntoFullPool' : 'paidIntoFullPool'] += 1;
}

/**
 * Sends a transaction until it is final, each time to a random node and with a higher price.
 * @param outcomes - The codes with which it may fail, and null if it may succeed.
 */
export function* send(
  scene: Scene,
  account: number,
  actions: readonly Action[],
  outcomes: readonly (string | null)[] = [null],
): Actor {
  const { world, laws, pick } = scene;
  const name = { account: world.network.keys(account).publicKey, nonce: scene.serial() };
  let bid = pick.percent(15) ? floodPrice : 2n * floodPrice;
  let latestMs = 0;
  let sentMs: number | null = null;
  for (; laws.outcomeOf(name) === undefined; yield) {
    const up = world.honest().filter(({ state }) => state !== null);
    if (up.length === 0 || (sentMs !== null && world.now < sentMs + rebidMs)) continue;
    if (sentMs !== null && bid < bidMax) {
      bid *= 2n;
      scene.counts.rebids += 1;
    }
    // The chain forgets the nonce at this time. Moving it before then could order the actions twice.
    if (latestMs < laws.top.header.timeMs) latestMs = laws.top.header.timeMs + 40_000;
    const fields = { ...priced(scene, actions, bid), nonce: name.nonce, latestMs };
    submit(scene, up[pick.below(up.length)]!, sign(scene, account, fields));
    sentMs = world.now;
  }
  const failure = laws.outcomeOf(name) ?? null;
  if (!outcomes.includes(failure))
    world.checker.violate('users', `a transaction ended with ${failure ?? 'success'}`);
}

/** The owner of a node stakes a bond, and waits until the node has a seat. */
export function* newcomer(scene: Scene, node: number): Actor {
  const { keys, rules } = scene.world.network;
  const { publicKey } = keys(node);
  const offer = offerSeat(keys(node), publicKey, rules.network);
  yield* send(scene, node, [{ kind: 'join', ...offer, bond: rules.genesis.leastBond! }]);
  while (!isSeated(scene, node)) yield;
}

export function isSeated({ world, laws }: Scene, node: number): boolean {
  const cursor = new StateCursor(laws.top.map);
  return seatIndex(cursor.seats(cursor.epoch()!.seats)!, world.network.keys(node)) !== null;
}

function onlyEntryKey(map: StateMap, owner: Uint8Array): string {
  const prefix = concatBytes(utf8('entry/'), owner);
  for (const { key } of mapEntries(map))
    if (sameBytes(key.subarray(0, prefix.length), prefix))
      return textOf(key.subarray(prefix.length));
  throw new Error('the account has no entry');
}

/** Creates a machine, and sends it messages with tokens in several transactions. */
export function* machineOwner(scene: Scene, account: number, transactions: number): Actor {
  const { world, laws, pick } = scene;
  while (!featuresAtTop(scene).machines) yield;
  const owner = world.network.keys(account).publicKey;
  const program = jsonValue({ program: formatCid(bankId) });
  const creation = {
    ...plainMessage(builtIn('create'), 'create', program),
    budget: 10_000n,
    tokens: 1_000n,
    reply: replyTo(owner, 'created'),
  };
  yield* send(scene, account, [{ kind: 'update', ...emptyUpdate, sends: [creation] }]);
  const key = onlyEntryKey(laws.top.map, owner);
  const answer = machineStore(new StateCursor(laws.top.map)).entry(owner, key).get()!;
  for (let count = 0; count < transactions; count++) {
    const sends = Array.from({ length: 1 + pick.below(2) }, () => ({
      ...plainMessage(answer.value.capabilities[0]!, 'add', jsonValue(`${scene.serial()}`)),
      budget: 10_000n,
      tokens: BigInt(pick.below(3)),
      reply: replyTo(owner, `${scene.serial()}`),
    }));
    yield* send(scene, account, [{ kind: 'update', ...emptyUpdate, sends, uses: [key] }]);
  }
}

/** A batch of deposits into a few rows, and sometimes payments between them. A few payments fail. */
function drawBatch({ below, percent }: Chance, paymentPercent: number): Asked {
  const key = (): string => `k${below(8)}`;
  const lines = Array.from(
    { length: 3 + below(6) },
    (): BatchLine => [key(), { kind: 'deposit', cents: 20 + below(80) }],
  );
  // The bank refuses to pay out more than a row has, and fails the batch on receiving 13 cents.
  const cents = (): number => (percent(10) ? 13 : 14 + below(90));
  if (percent(paymentPercent))
    for (const [from] of lines.slice(0, 3))
      lines.push([from, { kind: percent(25) ? 'close' : 'pay', cents: cents(), to: key() }]);
  return { lines, each: null, rounds: 4 };
}

/** Creates a table as soon as the rules have tables, and queues batches for it. */
export function* tableOwner(
  scene: Scene,
  account: number,
  batches: number,
  adversary: AdversaryName = 'max',
): Actor {
  const { world, laws, host, pick } = scene;
  while (!featuresAtTop(scene).tables) yield;
  const { keys, rules } = world.network;
  const table = tableAddress(rules.network, keys(account).publicKey, 'bank');
  scene.tables.push(table);
  const creation: Action = {
    kind: 'table',
    change: {
      kind: 'create',
      name: 'bank',
      program: bankId,
      writers: null,
      lossExponent: 9,
      adversary,
    },
  };
  for (let count = 0; count < batches; count++) {
    const asked = drawBatch(pick, count === 0 ? 25 : 75);
    const tag = scene.serial();
    laws.expectBatch(table, tag, asked);
    const batch: Action = {
      kind: 'table',
      change: {
        kind: 'apply',
        table,
        tag,
        batch: host.batch(asked.lines),
        each: null,
        program: bankId,
        isEdit: false,
        fuel: 10_000n,
        rounds: asked.rounds,
        expected: null,
        budget: 1_000_000n,
      },
    };
    yield* send(scene, account, count === 0 ? [creation, batch] : [batch]);
  }
}

/** Sends a few orders in each transaction, as soon as the rules have orders and a table exists. */
export function* orderWriter(scene: Scene, account: number, transactions: number): Actor {
  const { laws, pick, tables } = scene;
  const find = () =>
    tables.find((table) => tableStore(new StateCursor(laws.top.map)).head(table).get());
  while (!featuresAtTop(scene).orders || !find()) yield;
  const table = find()!;
  for (let count = 0; count < transactions; count++) {
    const actions = Array.from({ length: 1 + pick.below(3) }, (): Action => {
      const asked = drawBatch(pick, 75);
      const tag = scene.serial();
      laws.expectBatch(table, tag, asked);
      const terms = { fuel: 10_000n, rounds: asked.rounds, expected: null, budget: 10_000n };
      return {
        kind: 'table',
        change: {
          kind: 'order',
          table,
          tag,
          lines: linesOf(asked.lines),
          program: bankId,
          ...terms,
        },
      };
    });
    yield* send(scene, account, actions);
  }
}

/**
 * Confirms each new table version as a node's holder does, and resends if the pool lacks the
 * confirmation.
 */
export function* holder(scene: Scene, node: SimNode): Actor {
  const keys = scene.world.network.keys(node.seat);
  const said = new Map<Uint8Array, { readonly signed: SignedTransaction; readonly atMs: number }>();
  for (; ; yield)
    for (const table of scene.tables) {
      if (node.state === null) break;
      const { final, pool, rules } = node.state;
      const { seatSet, seats } = rules.ledger;
      const stage = tableStore(new StateCursor(final.map)).run(table).get()?.stage;
      if (stage?.kind !== 'storing' || seatIndex(seats, keys) === null) continue;
      const confirmed = sameBytes(stage.seatSet, seatSet) ? stage.stored.map(hex) : [];
      if (confirmed.includes(hex(keys.publicKey))) continue;
      const last = said.get(table);
      if (
        last &&
        (isWaiting(pool.transactions, last.signed) || scene.world.now < last.atMs + 1_000)
      )
        continue;
      const signed = signedTransfer(keys, keys.publicKey, final, {
        nonce: scene.serial(),
        price: 0n,
        actions: [{ kind: 'table', change: { kind: 'stored', table, root: stage.root, seatSet } }],
      });
      said.set(table, { signed, atMs: scene.world.now });
      submit(scene, node, signed);
      if (!isWaiting(pool.transactions, signed))
        scene.world.checker.violate('reserved', `node ${node.seat} refused its own confirmation`);
    }
}

/** These actions are so heavy that only one such transaction fits a block. It fails at once, but pays. */
const heavyActions: readonly Action[] = Array.from({ length: 13 }, () => ({
  kind: 'table',
  change: { kind: 'delete', table: zeroDigest },
}));

/** An outsider fills all pools once before the rules change, and keeps them full after the change. */
export function* flooder(scene: Scene): Actor {
  const { world, capacity } = scene;
  const flood = (count: number, actions: readonly Action[]): void => {
    for (let sent = 0; sent < count; sent++) {
      const nonce = scene.serial();
      const account = floodAccounts[Number(nonce) % floodAccounts.length]!;
      const signed = sign(scene, account, { ...priced(scene, actions, floodPrice), nonce });
      const bytes = signedTransactionCodec.encode(signed);
      for (const { seat } of world.nodes) world.inject(seat, 'jobs', bytes, false);
    }
  };
  flood(capacity, [{ kind: 'transfer', to: zeroDigest, tokens: 1n }]);
  while (!featuresAtTop(scene).tables) yield;
  for (let height = 0; ; yield) {
    if (height === scene.laws.top.header.height) continue;
    const sizes = world.nodes.flatMap(({ state }) =>
      state?.final.header.height === scene.laws.top.header.height
        ? [state.pool.transactions.waiting.size]
        : [],
    );
    if (2 * sizes.length <= world.nodes.length) continue;
    height = scene.laws.top.header.height;
    flood(capacity - Math.min(...sizes), heavyActions);
  }
}
