/** Generates spec/vectors/orders.json: the queue of orders, the sweep, and the ids of writes and decisions. */
import { attemptTag } from '../../../node/client/tables/batches/ids.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { codec } from '../../../protocol/codec/codec.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { halveGroup } from '../../../protocol/ledger/tables/group-halves.ts';
import { orderFee } from '../../../protocol/ledger/tables/order-outcomes.ts';
import {
  appendOrder,
  groupableOrders,
  inRotation,
  queuedOrders,
} from '../../../protocol/ledger/tables/order-queue.ts';
import {
  orderStore,
  placesOf,
  type RunningGroup,
} from '../../../protocol/ledger/tables/order-store.ts';
import {
  outcomeLifeMs,
  sweepOutcomes,
  sweepPlace,
} from '../../../protocol/ledger/tables/outcome-sweep.ts';
import { type Decision, decisionId, settingsId } from '../../../protocol/ledger/tables/owners.ts';
import { type TableHead, tableHeadCodec } from '../../../protocol/ledger/tables/store.ts';
import type { TaskLedger } from '../../../protocol/ledger/tasks/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { emptyMap, mapUpdate } from '../../../protocol/merkle/map.ts';
import {
  conversionRequest,
  type TableChange,
  tableChangeShape,
} from '../../../protocol/table/encoding/change.ts';
import { tableFailure } from '../../../protocol/table/failure.ts';
import { fakeWorld } from '../ledger/world.ts';
import { trieTypes } from './table-cases.ts';
import { type Vectors, vectors } from './vector-cases.ts';

const address = (number: number): Uint8Array => new Uint8Array(32).fill(number);
const table = address(7);
const program = blobCid(utf8('program'));
const control = { owners: [address(1), address(2)], threshold: 2, reservesBulk: true };

function splitVectors(): Vectors {
  /** Each digit is the writer of an order. Writer 9 has a bulk batch ahead of its orders. */
  const queueOf = (writers: string) =>
    [...writers].map(Number).map((writer, tag) => ({ writer, tag, ahead: Number(writer === 9) }));
  const failure = (code: string, reason = '', results: number | null = null) => ({
    code,
    reason,
    results,
  });
  const lost = failure('TABLE_JOB_FAILED', 'INPUT_UNAVAILABLE');
  const cases = [
    { queue: '9112313', failures: [lost, lost, lost, lost] },
    { queue: '11111', failures: [failure('TABLE_DAMAGED'), lost, lost, lost] },
    { queue: '12314', failures: [failure('TABLES_FULL', '', 3), lost] },
    { queue: '12', failures: [failure('TABLES_FULL', '', 1)] },
    { queue: '12', failures: [failure('TABLE_JOB_FAILED', 'PROGRAM_TOO_SLOW')] },
    { queue: '12', failures: [failure('TABLE_JOB_FAILED', 'PROGRAM_INADMISSIBLE')] },
    { queue: '12', failures: [failure('TABLE_JOB_FAILED', 'JOB_EXPIRED')] },
    { queue: '12', failures: [failure('TABLE_NOT_STORED')] },
  ].map(({ queue, failures }) => ({
    queue: queueOf(queue),
    failures: failures.map((one, at) => ({ ...one, height: 10 + 5 * at })),
  }));
  const { rules } = fakeWorld(4, 1, { version: 6 });
  return vectors(
    'Z64, Z168, Z169. For each failure: the tags of the group, and the queue after its split, or null without a split. `results` is the number of results, or null without a value',
    cases,
    ({ queue, failures }) => {
      const cursor = new StateCursor(emptyMap);
      const store = orderStore(cursor, table);
      for (const { writer, tag, ahead } of queue)
        appendOrder(store, { writer: address(writer), tag: BigInt(tag) }, ahead);
      return failures.map(({ code, reason, results, height }) => {
        const orders = inRotation(groupableOrders(store));
        const result = results === null ? null : { results: new Array(results) };
        store.group().set({ orders, result } as unknown as RunningGroup);
        const ledger = { cursor, rules, height } as TaskLedger;
        const isHalved = halveGroup(ledger, table, { ...tableFailure(code), detail: reason });
        return {
          group: orders.map(({ tag }) => tag),
          queue: isHalved
            ? queuedOrders(store).map(({ tag, half = null }) => ({ tag, half }))
            : null,
        };
      });
    },
  );
}

function sweepVectors(): Vectors {
  const cases = [
    { counts: [3], otherKeys: 0, ages: [0, 2, 9] },
    { counts: [200, 5, 70], otherKeys: 300, ages: [150, 150, 150, 150, 999, 999, 999, 999] },
  ].map(({ counts, otherKeys, ages }) => ({
    table,
    writers: counts.map((outcomes, at) => ({ writer: address(at), outcomes })),
    otherKeys,
    times: ages.map((ageMs) => outcomeLifeMs + ageMs),
  }));
  return vectors(
    'Z167, for blocks with these times. Outcome i of a writer ended at the time i + 1. Apart from `outcomes/`, `outcome/` and `outcome-sweep`, the state has only the keys k0, k1 and so on',
    cases,
    ({ writers, otherKeys, times }) => {
      const others = Array.from({ length: otherKeys }, (_, at) => utf8(`k${at}`));
      const entries = others.map((key) => ({ key, value: key }));
      let cursor = new StateCursor(mapUpdate(emptyMap, entries));
      for (const { writer, outcomes } of writers) {
        const store = orderStore(cursor, table);
        store.kept(writer).set({ first: 0, next: outcomes, removedMs: 0 });
        for (let number = 0; number < outcomes; number++)
          store.outcome(writer, number).set({ tag: BigInt(number), endedMs: number + 1 });
      }
      return times.map((timeMs) => {
        cursor = new StateCursor(cursor.finish());
        sweepOutcomes(cursor, timeMs);
        const kept = writers.map(({ writer }) => orderStore(cursor, table).kept(writer).get()!);
        return {
          sweep: sweepPlace(cursor).get(),
          kept: kept.map(({ first, removedMs }) => ({ first, removedMs })),
        };
      });
    },
  );
}

function decisionVectors(): Vectors {
  const changeCodec = codec('table change', 8_192, tableChangeShape);
  const configure = { kind: 'configure', table, program, writers: null } as const;
  const convert = { kind: 'convert', table, tag: 5n, budget: 100n } as const;
  const replaces = address(8);
  const changes: readonly TableChange[] = [
    configure,
    { ...configure, replaces },
    { ...configure, control },
    { ...configure, control, replaces },
    convert,
    { ...conversionRequest(convert), each: '0', fuel: 9n, rounds: 2, expected: 3 },
  ];
  return vectors('Z86, Z113, Z166', changes.map(changeCodec.encode), (bytes) => {
    const change = changeCodec.decode(bytes);
    return decisionId(change.kind === 'convert' ? conversionRequest(change) : (change as Decision));
  });
}

function settingsVectors(): Vectors {
  const sample = trieTypes.find(({ codec }) => codec === tableHeadCodec)!.value(0) as TableHead;
  const { control: _, ...head } = { ...sample, program, writers: null, createdHeight: 12 };
  const heads: readonly TableHead[] = [
    head,
    { ...head, control: { owners: [head.owner], threshold: 1, reservesBulk: false, since: 3 } },
    { ...head, createdHeight: 13 },
    { ...head, program: null, writers: [address(3)], control: { ...control, since: 3 } },
  ];
  const cases = heads.map((one) => ({ table, head: tableHeadCodec.encode(one) }));
  return vectors('Z166', cases, (given) => settingsId(table, tableHeadCodec.decode(given.head)));
}

export function orderVectors(): Readonly<Record<string, Vectors>> {
  const sizes = [1_023, 1_024, 2_048, 2_049, 48_640].map((lineBytes) => ({
    lineBytes,
    isLarge: true,
    price: 3n,
  }));
  return {
    tag: vectors(
      'Z74',
      [0, 1].map((attempt) => ({ id: 'invoice é7', attempt })),
      ({ id, attempt }) => attemptTag(id, attempt),
    ),
    placesAndFee: vectors(
      'Z60, Z120',
      [{ lineBytes: 2_048, isLarge: false, price: 3n }, ...sizes],
      ({ lineBytes, isLarge, price }) => {
        const order = {
          lines: new Uint8Array(lineBytes),
          size: isLarge ? 'large' : 'small',
        } as const;
        return [placesOf(order), orderFee(order, price)];
      },
    ),
    splits: splitVectors(),
    sweeps: sweepVectors(),
    decisionId: decisionVectors(),
    settingsId: settingsVectors(),
  };
}
