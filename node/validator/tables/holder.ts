/**
 * Stores a seat's share of every table, and confirms each new version with `stored` once it has it.
 *
 * A table is only processed on request (`look`), so tables that do not change cost nothing.
 */

import { randomBytes } from 'node:crypto';
import {
  type SignedTransaction,
  type Transaction,
  transactionId,
  transactionMessage,
} from '../../../protocol/account/transaction.ts';
import { mark, present } from '../../../protocol/assert.ts';
import { type Hex, hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { jobLifeMsMax } from '../../../protocol/params.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { type HoldRequest, type Keepings, type ShareDeps, stateOf, storingOf } from './keeping.ts';
import { scheduleTables } from './schedule.ts';

/** Milliseconds before a `stored` transaction that is in no pool or block is signed again. */
const repeatMs = 1_000;

export type HolderDeps = ShareDeps & {
  readonly keepings: Keepings;
  readonly followConversion: (request: HoldRequest) => Promise<void>;
  readonly submit: (signed: SignedTransaction) => void;
  /** Whether a transaction is in this node's pool. */
  readonly isWaiting: (id: Hex) => boolean;
};

export type TableHolder = {
  /** Rechecks a table, because its state or its data on disk has changed. */
  readonly look: (table: Uint8Array) => void;
  /** Like `look`, but assumes that some of the table's stored data may be lost. */
  readonly doubt: (table: Uint8Array) => void;
  /** Call after each final block to resend any `stored` transaction that was lost. */
  readonly tick: () => void;
  readonly stop: () => Promise<void>;
};

type Confirmations = {
  /** Notes that the seat holds its share of a new version, among the seats of `seatSet`. */
  readonly add: (name: Hex, root: Uint8Array, seatSet: Uint8Array) => void;
  readonly repeat: () => void;
};

/** Sends `stored` transactions, and resends them until the state reflects them. */
function startConfirmations(deps: HolderDeps): Confirmations {
  const { keys } = deps;
  /** For each table, the new version that the seat holds and the last confirmation sent for it. */
  const confirmed = new Map<
    Hex,
    { readonly root: Uint8Array; readonly seatSet: Uint8Array; id?: Hex; atMs?: number }
  >();
  const confirm = (name: Hex): void => {
    const final = deps.final();
    const table = unhex(name)!;
    const confirmation = present(confirmed.get(name), 'the confirmation of a table');
    const stage = storingOf(final, table);
    const { seatSet } = final.rules;
    // Under a different seat set, the seat has different buckets.
    if (
      stage === null ||
      !sameBytes(stage.root, confirmation.root) ||
      !sameBytes(seatSet, confirmation.seatSet)
    ) {
      confirmed.delete(name);
      return;
    }
    const signers = sameBytes(stage.seatSet, seatSet) ? stage.stored : [];
    if (signers.some((key) => sameBytes(key, keys!.publicKey))) return;
    const now = performance.now();
    if (
      confirmation.id !== undefined &&
      (deps.isWaiting(confirmation.id) || now < confirmation.atMs! + repeatMs)
    )
      return;
    mark('B23');
    const transaction: Transaction = {
      network: final.rules.network,
      account: keys!.publicKey,
      price: 0n,
      nonce: randomBytes(8).readBigUInt64BE(),
      latestMs: final.chain.header.timeMs + jobLifeMsMax / 2,
      actions: [
        { kind: 'table', change: { kind: 'stored', table, root: confirmation.root, seatSet } },
      ],
    };
    [confirmation.id, confirmation.atMs] = [hex(transactionId(transaction)), now];
    deps.submit({ transaction, signature: keys!.sign(transactionMessage(transaction)) });
  };
  return {
    add: (name, root, seatSet) => {
      confirmed.set(name, { root, seatSet });
      confirm(name);
    },
    repeat: () => {
      for (const name of confirmed.keys()) confirm(name);
    },
  };
}

/** @see spec/protocol/storage.md B23 */
export function startHolder(deps: HolderDeps): TableHolder {
  const { pageStore, keepings, failed } = deps;
  const stopped = new AbortController();
  const { signal } = stopped;
  const confirmations = startConfirmations(deps);

  /** Returns false if data is still missing that a later attempt may obtain. */
  const reconcile = async (name: Hex): Promise<boolean> => {
    const final = deps.final();
    const table = unhex(name)!;
    const store = stateOf(final);
    const head = store.head(table).get();
    // A lane can be ahead of the final chain.
    if (head === null) return true;
    if (head.isDeleted) {
      // A lane may already be working on a new table at this address.
      await pageStore.drop(table, final.chain.header.timeMs);
      for (const keeping of Object.values(keepings)) await keeping.drop(table);
      return true;
    }
    const confirm: HoldRequest['confirm'] = (root, seatSet) =>
      confirmations.add(name, root, seatSet);
    const request = { table, head, final, store, confirm, signal };
    await deps.followConversion(request);
    return keepings[formatOf(head)].hold(request);
  };

  const isUrgent = (name: Hex): boolean => storingOf(deps.final(), unhex(name)!) !== null;
  const work = scheduleTables({ signal, failed }, reconcile, isUrgent);
  return {
    look: (table) => work.add(hex(table)),
    doubt: (table) => {
      // Wait for running work first, because it would mark the table as settled.
      void work.ended(hex(table)).then(() => {
        for (const keeping of Object.values(keepings)) keeping.doubt(table);
        work.add(hex(table));
      });
    },
    tick: confirmations.repeat,
    stop: async () => {
      stopped.abort();
      await work.drained();
    },
  };
}
