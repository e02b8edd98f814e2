/** The records of a bare ledger, and a feed that follows them through a source that verifies nothing. */
import type { TransactRun } from '../../../node/base/interfaces.ts';
import { followFeed } from '../../../node/client/feed/feed.ts';
import type { FeedSource } from '../../../node/client/feed/source.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import type { TableChange } from '../../../protocol/table/encoding/change.ts';
import { runSequence } from '../../../protocol/table/transact/sequence.ts';
import type { TableHost } from './model.ts';
import { TableWorld } from './world.ts';

const payment = [['a', { cents: 1, to: 'b' }]];

/** The same five transitions before and after a conversion, a large order, and an order of transactions. */
export const world = new TableWorld(4, 1, { version: 6 });
export const table = world.create();
const send = (...changes: (readonly [number, TableChange])[]): void => {
  world.step(...changes);
  world.settle(table);
};
for (const format of [1, 2]) {
  world.apply(table, [['a', { cents: 70, seen: 0 }]], { isEdit: true });
  send([1, world.order(table, payment)], [2, world.order(table, payment)]);
  send([1, world.order(table, payment)]);
  world.apply(table, payment);
  world.apply(table, [], { each: '{"kind":"touch"}' });
  if (format === 1) send([0, world.conversion(table)]);
}
send([1, world.order(table, new Array(40).fill(payment[0]), { fuelMax: 2n ** 30n })]);
const swaps = [
  ['a', { cents: 1 }],
  ['a', 'refuse'],
];
send([1, world.order(table, swaps, { fuelMax: 2n ** 30n, entry: 'transact' })]);
export const records = world.records(table);

/** A session that runs the programs of a host. */
export function sessionOfHost(host: TableHost): TableSession {
  const executor = {
    files: { write: async () => 'bank', remove: async () => {} },
    render: async (_path: string, _parameters: Uint8Array, input: Uint8Array) =>
      host.program(input),
    transact: async ({ task, rows }: TransactRun) => {
      const sequence = runSequence(task, rows, () => host.transaction);
      for (let next = sequence.next(); ; next = sequence.next()) {
        if (next.done) return { kind: 'transacted', result: next.value };
        await rows.load(next.value);
      }
    },
  };
  const { signal } = new AbortController();
  return { signal, executor: async () => executor } as unknown as TableSession;
}

/** What a source takes from the blobs and the tries of a host. */
export function contentOfHost(host: TableHost): Omit<FeedSource, 'head' | 'record'> {
  return {
    input: async ({ batch }) => (batch === null ? new Uint8Array(0) : host.get(batch.cid)),
    program: async () => new Uint8Array(1),
    orders: async () => null,
    list: async (_, cid) => host.get(cid),
    page: async (_, __, { cid }) => host.get(cid),
    witness: async (_, cid, queries) => host.view(cid, queries),
  };
}

/** Follows a table whose latest transition has this record. */
export function feedOf(record: TransitionRecord, changes: Partial<FeedSource>, once: boolean) {
  const { number, version, root } = record;
  const proof = new Uint8Array(0);
  const head = { ...world.head(table), version: version + 1, transitions: number + 1 };
  const source: FeedSource = {
    head: async () => ({ head, timeMs: 0, proof }),
    record: async () => ({ record, proof }),
    ...contentOfHost(world.host),
    ...changes,
  };
  const after = { version, root, next: number };
  return followFeed(sessionOfHost(world.host), table, source, { after, once });
}
