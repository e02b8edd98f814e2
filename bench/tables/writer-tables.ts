/** The tables of the benchmarks: four keys write through one node each, and all money is counted. */
import { randomBytes } from 'node:crypto';
import { buildExample } from '../../node/authoring/load-program.ts';
import { nativeKeys } from '../../node/base/crypto.ts';
import type { TableAccount, TableMessage, TableRow } from '../../node/client/index.ts';
import { fastestSuite } from '../../node/job-host/host.ts';
import { installHashes } from '../../node/validator/runtime/hashes.ts';
import { hex } from '../../protocol/bytes.ts';
import { bytesOfLines } from '../../protocol/table/row.ts';
import { until } from '../../test/support/until.ts';
import { startReplicas, type TableReplicas } from '../baselines/table-replicas.ts';
import { clientEntryOf } from '../support/checkout.ts';
import { take } from '../support/measure.ts';

export const tableRows = Number(process.env.BENCH_ROWS ?? 1_000_000);
export const openingCents = 1_000_000;
const keyCount = 4;
const historyStartMs = Date.UTC(2026, 0, 1);
/** Of a table with more accounts, only the parties of some transfers are checked. */
const checkedRowCountMax = 1_000_000;
const sampledTransferCount = 250;
/** An odd row, which never pays. */
const hotRow = 1;

/** A network, and the checkout whose client uses it. */
export type WriterSite = {
  readonly root: string;
  readonly urls: readonly string[];
  readonly owner: ReturnType<typeof nativeKeys>;
};

export type WriterAccounts = {
  readonly owner: TableAccount;
  readonly accounts: readonly TableAccount[];
  /** Waits until every node has the first node's last block. */
  readonly synchronized: () => Promise<void>;
};

export async function openAccounts({
  root,
  urls,
  owner: keys,
}: WriterSite): Promise<WriterAccounts> {
  const { createClient, openTables, transact } = await clientEntryOf(root);
  const nodes = urls.map((url) => createClient({ url }));
  const node = nodes[0]!;
  const tokens = BigInt((await node.account(keys.publicKey)).tokens) / BigInt(2 * keyCount);
  const accounts: TableAccount[] = [];
  for (let at = 0; at < keyCount; at++) {
    const own = nativeKeys(new Uint8Array(randomBytes(32)));
    await transact({ node, keys, actions: [{ kind: 'transfer', to: own.publicKey, tokens }] });
    accounts.push(await openTables({ node: nodes[at % nodes.length]!, keys: own }));
  }
  const heights = () => Promise.all(nodes.map(async (one) => (await one.status()).final.height));
  const synchronized = async (): Promise<void> => {
    const last = Math.max(...(await heights()));
    await until(
      'all nodes have the last block',
      async () => Math.min(...(await heights())) >= last,
    );
  };
  return { owner: await openTables({ node, keys }), accounts, synchronized };
}

/** Even rows pay odd rows, so no state ever repeats. Both are spread over the whole table. */
export function partiesOf(serial: number, rowCount: number): readonly [number, number] {
  return [(serial * 2 * 7_919) % rowCount, (serial * 7_918 + 1) % rowCount];
}

export type BenchTable = {
  readonly address: string;
  readonly importMs: number;
  /** Each makes one transfer, and waits for its outcome. */
  readonly send: () => Promise<unknown>;
  /** Like `send`, but the payee is always the same account. */
  readonly sendHot: () => Promise<unknown>;
  readonly bulk: (count: number) => Promise<unknown>;
  readonly read: (turn: number) => Promise<{ readonly proof: Uint8Array }>;
  /** @throws unless the balances and the number of rows are right */
  readonly check: () => Promise<void>;
};

type TableKind = {
  readonly row: (at: number, writer: string) => TableRow;
  readonly transfer: (serial: number, from: number, to: number) => TableMessage;
  readonly isOverdraft: (serial: number) => boolean;
  readonly balanceOf: (row: TableRow) => number | undefined;
};

const isOverdraft = (serial: number): boolean => serial % 20 === 7;

const ledger2: TableKind = {
  row: (at, writer) => ({
    key: `account/a${at}`,
    value: { currency: 'EUR', balance: openingCents, writer },
  }),
  transfer: (serial, from, to) => {
    const amount = isOverdraft(serial) ? 2 * openingCents : 1;
    const legs = [{ from: `a${from}`, to: `a${to}`, amount, currency: 'EUR' }];
    return { key: `transfer/t${serial}`, message: { createdMs: Date.now(), legs } };
  },
  isOverdraft,
  balanceOf: ({ value }) => Object(value).balance,
};

const kinds: Readonly<Record<'bank' | 'ledger2', TableKind>> = {
  bank: {
    row: (at) => ({ key: `a${at}`, value: { cents: openingCents } }),
    transfer: (_, from, to) => ({ key: `a${from}`, message: { to: `a${to}`, cents: 1 } }),
    isOverdraft: () => false,
    balanceOf: ({ value }) => Object(value).cents,
  },
  ledger2,
};

/** `rowCount` accounts, and for a ledger also a number of earlier transfers. */
export type TableShape = {
  readonly name: keyof typeof kinds;
  readonly rowCount: number;
  readonly historyCount?: number;
};

/** The rows and transfers of a table, and the balances that must result. Every peer gets the same. */
function workloadOf(
  { name, rowCount, historyCount = 0 }: TableShape,
  writerIds: readonly string[],
) {
  const kind = kinds[name];
  const keyOf = (row: number): number => (row >> 1) % keyCount;
  const balances = new Int32Array(rowCount).fill(openingCents);
  let serial = 0;
  const checkRow = (row: TableRow): void => {
    const isAccount = !row.key.startsWith('transfer/');
    if (isAccount && kind.balanceOf(row) !== balances[Number(/\d+$/.exec(row.key))])
      throw new Error(`the balance of ${row.key} is wrong`);
  };
  return {
    *rows(): Generator<TableRow> {
      for (let at = 0; at < rowCount; at++) yield kind.row(at, writerIds[keyOf(at)]!);
      for (let at = 0; at < historyCount; at++) {
        const [from, to] = partiesOf(at, rowCount);
        const legs = [{ from: `a${from}`, to: `a${to}`, amount: 1, currency: 'EUR' }];
        const writer = writerIds[keyOf(from)]!;
        const value = { createdMs: historyStartMs + at, legs, state: 'settled', writer };
        yield { key: `transfer/old${at}`, value };
      }
    },
    next: (payee?: number): { readonly key: number; readonly message: TableMessage } => {
      const [from, spreadPayee] = partiesOf(++serial, rowCount);
      const to = payee ?? spreadPayee;
      const cents = Number(!kind.isOverdraft(serial));
      balances[from]! -= cents;
      balances[to]! += cents;
      return { key: keyOf(from), message: kind.transfer(serial, from, to) };
    },
    checkRow,
    check: async (rows: Iterable<TableRow> | AsyncIterable<TableRow>): Promise<void> => {
      let count = 0;
      for await (const row of rows) {
        checkRow(row);
        count++;
      }
      const expected = rowCount + historyCount + (name === 'bank' ? 0 : serial);
      if (count !== expected) throw new Error(`there are ${count} rows, not ${expected}`);
    },
  };
}

export async function openBenchTable(
  { owner, accounts, synchronized }: WriterAccounts,
  shape: TableShape,
  options: { readonly tableFormat?: 1 | 2; readonly program?: Uint8Array } = {},
): Promise<BenchTable> {
  const { name, rowCount } = shape;
  const kind = kinds[name];
  const writerIds = accounts.map(({ account }) => hex(account));
  const { rows, next, check, checkRow } = workloadOf(shape, writerIds);
  const created = {
    ...options,
    program: options.program ?? (await buildExample(name)),
    rows,
    writers: accounts.map(({ account }) => account),
  };
  const imported = await take(() => owner.create(`${name}-${rowCount}`, created));
  const { address } = imported.value;
  await synchronized();
  const writers = accounts.map((account) => account.writer(address));
  const keyAt = (turn: number): string => kind.row((turn * 7_919) % rowCount, '').key;
  const sendTo = (payee?: number): Promise<unknown> => {
    const { key, message } = next(payee);
    return writers[key]!.send(message);
  };
  return {
    address,
    importMs: imported.ms,
    send: () => sendTo(),
    sendHot: () => sendTo(hotRow),
    bulk: (length) =>
      owner.apply(address, { messages: Array.from({ length }, () => next().message) }),
    read: (turn) => owner.get(address, keyAt(turn)),
    check: async () => {
      await synchronized();
      if (rowCount <= checkedRowCountMax) return check(await owner.rows(address));
      for (let serial = 1; serial <= sampledTransferCount; serial++)
        for (const row of partiesOf(serial * 13, rowCount)) {
          const { key } = kind.row(row, '');
          checkRow({ key, value: (await owner.get(address, key)).value } as TableRow);
        }
    },
  };
}

export type BenchReplicas = Pick<BenchTable, 'check'> &
  Pick<TableReplicas, 'apply' | 'row' | 'stop'> & {
    /** Makes transfers in one block, with one signature for the block or one for each transfer. */
    readonly block: (length: number, signed: 'block' | 'each') => Promise<void>;
  };

/** The accounts of a ledger's transfer. Its own row does not exist yet. */
function accountsIn(line: string): readonly string[] {
  return Array.from(line.matchAll(/"(?:from|to)":"(a\d+)"/g), ([, id]) => `account/${id}`);
}

/** The same table on PBFT replicas. They get the validators' addons. */
export async function openBenchReplicas(shape: TableShape, seats = 4): Promise<BenchReplicas> {
  fastestSuite();
  await installHashes();
  // The replicas have no accounts, and pass zeros as the writer of every message.
  const { rows, next, check } = workloadOf(shape, new Array(keyCount).fill('0'.repeat(64)));
  const edit = bytesOfLines(Array.from(rows(), ({ key, value }) => JSON.stringify([key, value])));
  const replicas = await startReplicas(seats, await buildExample(shape.name), edit, accountsIn);
  const line = (): string => {
    const { key, message } = next().message;
    return JSON.stringify([key, message]);
  };
  return {
    ...replicas,
    block: (length, signed) => {
      const lines = Array.from({ length }, line);
      if (signed === 'each') return replicas.applySigned(lines);
      return replicas.apply({ batch: bytesOfLines(lines) });
    },
    check: () =>
      check(Array.from(replicas.rows, ([key, text]) => ({ key, value: JSON.parse(text) }))),
  };
}
