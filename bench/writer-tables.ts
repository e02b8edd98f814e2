/** The tables of the `writers` benchmark: four keys write through one node each, and all money is counted. */
import { randomBytes } from 'node:crypto';
import { nativeKeys } from '../node/base/crypto.ts';
import type { TableAccount, TableMessage, TableRow } from '../node/client/index.ts';
import { buildExample } from '../node/extras/authoring/load-program.ts';
import { hex } from '../protocol/bytes.ts';
import { until } from '../test/support/until.ts';
import { clientEntryOf } from './checkout.ts';
import { bankProgram } from './table-network.ts';

export const openingCents = 1_000_000;
const keyCount = 4;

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
  /** Each makes one transfer, and waits for its outcome. `send` needs release 0.5. */
  readonly send: () => Promise<unknown>;
  readonly apply: () => Promise<unknown>;
  readonly bulk: (count: number) => Promise<unknown>;
  readonly read: (turn: number) => Promise<unknown>;
  /** @throws unless every balance is right */
  readonly check: () => Promise<void>;
};

type TableKind = {
  readonly program: () => Promise<Uint8Array>;
  readonly row: (at: number, writer: string) => TableRow;
  readonly transfer: (serial: number, from: number, to: number) => TableMessage;
  readonly isOverdraft: (serial: number) => boolean;
  readonly balanceOf: (row: TableRow) => number | undefined;
};

const isOverdraft = (serial: number): boolean => serial % 20 === 7;

const kinds: Readonly<Record<'bank' | 'ledger', TableKind>> = {
  bank: {
    program: bankProgram,
    row: (at) => ({ key: `a${at}`, value: { cents: openingCents } }),
    transfer: (_, from, to) => ({ key: `a${from}`, message: { to: `a${to}`, cents: 1 } }),
    isOverdraft: () => false,
    balanceOf: ({ value }) => Object(value).cents,
  },
  ledger: {
    program: () => buildExample('ledger'),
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
  },
};

export async function openBenchTable(
  { owner, accounts, synchronized }: WriterAccounts,
  name: keyof typeof kinds,
  rowCount: number,
): Promise<BenchTable> {
  const kind = kinds[name];
  const keyOf = (row: number): number => (row >> 1) % keyCount;
  const writerIds = accounts.map(({ account }) => hex(account));
  const rows = Array.from({ length: rowCount }, (_, at) => kind.row(at, writerIds[keyOf(at)]!));
  const { address } = await owner.create(`${name}-${rowCount}`, {
    program: await kind.program(),
    rows,
    writers: accounts.map(({ account }) => account),
  });
  await synchronized();
  const writers = accounts.map((account) => account.writer?.(address));
  const balances = new Int32Array(rowCount).fill(openingCents);
  let serial = 0;
  const next = (): { readonly key: number; readonly message: TableMessage } => {
    const [from, to] = partiesOf(++serial, rowCount);
    const cents = Number(!kind.isOverdraft(serial));
    balances[from]! -= cents;
    balances[to]! += cents;
    return { key: keyOf(from), message: kind.transfer(serial, from, to) };
  };
  return {
    address,
    send: () => {
      const { key, message } = next();
      return writers[key]!.send(message);
    },
    apply: () => {
      const { key, message } = next();
      return accounts[key]!.apply(address, { messages: [message] });
    },
    bulk: (length) =>
      owner.apply(address, { messages: Array.from({ length }, () => next().message) }),
    read: (turn) => owner.get(address, kind.row((turn * 7_919) % rowCount, '').key),
    check: async () => {
      await synchronized();
      for await (const row of await owner.rows(address)) {
        const balance = kind.balanceOf(row);
        if (balance !== undefined && balance !== balances[Number(/\d+$/.exec(row.key))])
          throw new Error(`the balance of ${row.key} is wrong`);
      }
    },
  };
}
