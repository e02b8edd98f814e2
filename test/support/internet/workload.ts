/** Clients that keep every node busy. Each write leaves its own trace, so that its effects can be counted. */
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { wait } from '../../../node/base/async.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import {
  AnwansiError,
  type Client,
  openTables,
  run,
  type TableAccount,
  TableError,
  transact,
} from '../../../node/client/index.ts';
import { hex } from '../../../protocol/bytes.ts';
import { sha256, uint64 } from '../../../protocol/crypto/hash.ts';
import { orderMessageCountMax } from '../../../protocol/table/encoding/orders.ts';
import { until } from '../until.ts';
import { type DeployedNode, type Deployment, heightOf, outputOf } from './deployment.ts';
import { type History, type Operation, operationKinds } from './history.ts';

const bank = { rows: 3_000, cents: 1_000 };
/** The tokens of one transfer. All fees together are less, so they vanish when a total is rounded up. */
const coin = 100_000;
const coinCount = 5_000;
/** The accounts that send orders through each node. */
const writerCount = 8;
const pausesMs = { transfer: 2_000, batch: 15_000, order: 5_000, job: 8_000, read: 2_000 };
/** The errors that promise that a write has no effect. */
const failureCodes = /_NOT_INCLUDED_IN_TIME$|^JOB_OUT_OF_WAVES$|^TABLE_BUSY$/;
/** The errors that accuse a node of lying. All nodes here are honest. */
const refutationCodes = /^AUDIT_|_WRONG$|_MISMATCH$/;

type Result = Pick<Operation, 'outcome' | 'reason' | 'version' | 'place'>;
type Row = { readonly cents: number };

export type Workload = {
  /** The operations that have ended so far. */
  readonly operations: readonly Operation[];
  /** Waits for the running operations, and reads the final state. */
  readonly finish: () => Promise<History>;
  readonly abort: () => void;
};

/** Creates a table with the rows a0, a1 and so on, which anybody may write. Returns its full name. */
export async function createBank({ nodes, directory }: Deployment): Promise<string> {
  const rows = Array.from({ length: bank.rows }, (_, at) => `a${at},${bank.cents}\n`);
  writeFileSync(join(directory, 'bank.csv'), `id,cents\n${rows.join('')}`);
  const words = 'table create bank --program bank --from bank.csv --key id --writers anybody';
  await outputOf(nodes[0]!.submit(...words.split(' ')));
  return `${hex(nodes[0]!.user.publicKey)}/bank`;
}

export async function startWorkload(deployment: Deployment): Promise<Workload> {
  const { nodes, directory } = deployment;
  const table = await createBank(deployment);
  const trust = readFileSync(join(directory, 'trust.json'), 'utf8');
  const aborting = new AbortController();
  const sessions = nodes.map(({ client, user }) => ({
    node: client,
    keys: user,
    trust,
    signal: aborting.signal,
  }));
  const tables = await Promise.all(sessions.map((session) => openTables(session)));
  const payer = nativeKeys(new Uint8Array(randomBytes(32)));
  const payment = (to: Uint8Array, coins: number) =>
    [{ kind: 'transfer', to, tokens: BigInt(coins * coin) }] as const;
  await transact({ ...sessions[0]!, actions: payment(payer.publicKey, coinCount) });
  const writers = await Promise.all(
    sessions.map(async (session) => {
      const all = Array.from({ length: writerCount }, () =>
        nativeKeys(new Uint8Array(randomBytes(32))),
      );
      await transact({
        ...session,
        actions: all.flatMap(({ publicKey }) => payment(publicKey, 100)),
      });
      return Promise.all(all.map((keys) => openTables({ ...session, keys })));
    }),
  );
  await awaitSameHeight(nodes);

  /** `padding` adds transfers of a row to itself. */
  const write = async (writer: TableAccount, id: number, padding: number): Promise<Result> => {
    const key = `a${id % bank.rows}`;
    const payees: string[] = [`trace${id}`, 'batches', ...Array(padding).fill(key)];
    const messages = payees.map((to) => ({ key, message: { to, cents: 1 } }));
    const { version, order } = await writer.apply(table, { messages });
    return { outcome: 'acknowledged', version, place: order?.place };
  };
  const acts: Record<
    Operation['kind'],
    (node: number, id: number, writer: number) => Promise<Result>
  > = {
    transfer: async (node, id) => {
      const actions = payment(payeeOf(id), 1);
      const { state } = await transact({ ...sessions[node]!, keys: payer, actions });
      const outcomes = { ordered: 'acknowledged', gone: 'failed', unknown: 'unknown' } as const;
      return { outcome: outcomes[state] };
    },
    // Half of the bulk batches are first tried as orders.
    batch: (node, id) => write(tables[node]!, id, orderMessageCountMax / (1 + (id % 2))),
    order: (node, id, writer) => write(writers[node]![writer]!, id, 0),
    job: async (node, id) => {
      const result = await run('primes', { ...sessions[node]!, params: { from: 0, to: id } });
      return compared(Number(/\d+/.exec(result.text())), primesBelow(id));
    },
    // A node may be behind, but the row must belong to the version that it names.
    read: async (node) => {
      const { value, version } = await tables[node]!.get<Row>(table, 'batches');
      // Each write adds one row, and the first also adds the counter.
      const { count } = await tables[node]!.rows(table, version);
      return compared(value?.cents ?? 0, Math.max(0, count - bank.rows - 1));
    },
  };

  const operations: Operation[] = [];
  let nextId = 1_000;
  let isFinishing = false;
  const repeat = async (kind: Operation['kind'], node: number, writer: number): Promise<void> => {
    while (!isFinishing && !aborting.signal.aborted) {
      const id = nextId++;
      const startedAt = performance.now();
      const result = await acts[kind](node, id, writer).catch(resultOfError);
      operations.push({ id, kind, node, startedAt, endedAt: performance.now(), ...result });
      if (!isFinishing) await wait(pausesMs[kind]);
    }
  };
  const clients = operationKinds.flatMap((kind) =>
    nodes.flatMap((_, node) =>
      Array.from({ length: kind === 'order' ? writerCount : 1 }, (_, writer) =>
        repeat(kind, node, writer),
      ),
    ),
  );
  return {
    operations,
    abort: () => aborting.abort(),
    finish: async () => {
      isFinishing = true;
      await Promise.all(clients);
      await awaitSameHeight(nodes);
      return historyOf(operations, nodes, payer.publicKey, await balancesOf(tables[0]!, table));
    },
  };
}

const payeeOf = (id: number): Uint8Array => nativeKeys(sha256(uint64(id))).publicKey;

function compared(found: number, expected: number): Result {
  if (found === expected) return { outcome: 'acknowledged' };
  return { outcome: 'wrong', reason: `${found} instead of ${expected}` };
}

function resultOfError(error: unknown): Result {
  if (!(error instanceof AnwansiError) || refutationCodes.test(error.code))
    return { outcome: 'wrong', reason: error instanceof Error ? `${error.stack}` : `${error}` };
  const hasRecord = error instanceof TableError && error.detail.transition !== undefined;
  const outcome = hasRecord || failureCodes.test(error.code) ? 'failed' : 'unknown';
  return { outcome, reason: error.code };
}

function primesBelow(end: number): number {
  const primes: number[] = [];
  for (let number = 2; number < end; number++)
    if (primes.every((prime) => number % prime !== 0)) primes.push(number);
  return primes.length;
}

/** Waits until every node has the blocks that any node has now. */
export async function awaitSameHeight(nodes: readonly DeployedNode[]): Promise<void> {
  const top = Math.max(...(await Promise.all(nodes.map(heightOf))));
  for (const node of nodes) await until(`block ${top}`, async () => (await heightOf(node)) >= top);
}

async function balancesOf(tables: TableAccount, table: string): Promise<Map<string, number>> {
  const balances = new Map<string, number>();
  for await (const { key, value } of await tables.rows<Row>(table)) balances.set(key, value.cents);
  return balances;
}

async function historyOf(
  operations: readonly Operation[],
  nodes: readonly DeployedNode[],
  payer: Uint8Array,
  balances: ReadonlyMap<string, number>,
): Promise<History> {
  const coinsOf = async (key: Uint8Array): Promise<number> =>
    Number((await nodes[0]!.client.account(key)).tokens) / coin;
  const jobs = await settledJobs(nodes.map(({ client }) => client));
  const effects = new Map<number, number>();
  let coins = Math.ceil(await coinsOf(payer));
  for (const { id, kind } of operations) {
    if (kind === 'batch' || kind === 'order') effects.set(id, balances.get(`trace${id}`) ?? 0);
    if (kind === 'job') effects.set(id, jobs.filter((to) => to === id).length);
    if (kind !== 'transfer') continue;
    effects.set(id, await coinsOf(payeeOf(id)));
    coins += effects.get(id)!;
  }
  const cents = [...balances.values()].reduce((sum, one) => sum + one);
  const totals = [
    { what: 'coins', before: coinCount, after: coins },
    { what: 'cents', before: bank.rows * bank.cents, after: cents },
  ];
  return { operations, effects, totals };
}

/** The parameter `to` of each settled job. All nodes are asked, because a snapshot leaves a gap. */
async function settledJobs(clients: readonly Client[]): Promise<number[]> {
  const jobs = new Map<string, number>();
  for (const client of clients) {
    let page = await client.jobs({ limit: 200 });
    for (;;) {
      for (const { id, state, parameters } of page.data) {
        const to = /\bto\W+(\d+)/.exec(parameters ?? '');
        if (state === 'settled' && to !== null) jobs.set(id, Number(to[1]));
      }
      if (page.next === null) break;
      page = await client.jobs({ limit: 200, cursor: page.next });
    }
  }
  return [...jobs.values()];
}
