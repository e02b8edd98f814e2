/** Counts the tokens in a state: balances, bonds, escrows, budgets and deposits. */

import { total } from '../../../protocol/big-integers.ts';
import { hex } from '../../../protocol/bytes.ts';
import { codec } from '../../../protocol/codec/codec.ts';
import { tokensShape } from '../../../protocol/codec/common.ts';
import {
  changesCodec,
  heldBondsCodec,
  membersCodec,
} from '../../../protocol/ledger/epoch-record.ts';
import { recordCodec } from '../../../protocol/ledger/job-record.ts';
import { machineCodec } from '../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { readStateKey, type StateKey } from '../../../protocol/ledger/state-entry.ts';
import { orderEntryCodec } from '../../../protocol/ledger/tables/order-store.ts';
import { tableStore } from '../../../protocol/ledger/tables/store.ts';
import { batchCodec, ownedEntryCodec } from '../../../protocol/machine/value.ts';
import { emptyMap, mapChanges, mapGet, type StateMap } from '../../../protocol/merkle/map.ts';

type Count = (value: Uint8Array, name: Uint8Array, map: StateMap) => bigint;

const balanceCodec = codec('tokens', 16, tokensShape);
const tablesOf = (map: StateMap) => tableStore(new StateCursor(map));

/** Every kind of state entry that holds tokens. */
const counts: { readonly [K in StateKey['kind']]?: Count } = {
  account: (value) => balanceCodec.decode(value),
  revoked: (value) => balanceCodec.decode(value),
  job: (value) => recordCodec.decode(value).escrow,
  members: (value) => total(membersCodec.decode(value).map(({ bond }) => bond)),
  changes: (value) =>
    total(changesCodec.decode(value).map((one) => (one.kind === 'join' ? one.member.bond : 0n))),
  bonds: (value) => total(heldBondsCodec.decode(value).map(({ tokens }) => tokens)),
  machine: (value) => machineCodec.decode(value).deposit,
  entry: (value) => ownedEntryCodec.decode(value).deposit,
  batch: (value) => {
    const { budget, messages } = batchCodec.decode(value);
    return budget + total(messages.map(({ tokens }) => tokens));
  },
  table: (_, table, map) => tablesOf(map).head(table).get()!.deposit,
  order: (value) => {
    const entry = orderEntryCodec.decode(value);
    return entry.kind === 'waiting' ? entry.order.budget : 0n;
  },
  'table-run': (_, table, map) => tablesOf(map).run(table).get()!.budget,
  'table-queue': (_, table, map) => {
    const queue = tablesOf(map).queue(table).get()!;
    return total(queue.map(({ budget }) => budget));
  },
};

// A cache by value identity, because states share the values that did not change between them.
const counted = new WeakMap<Uint8Array, bigint>();

function tokensAt(map: StateMap, key: Uint8Array, value: Uint8Array | null): bigint {
  if (value === null) return 0n;
  const known = counted.get(value);
  if (known !== undefined) return known;
  const parsed = readStateKey(key);
  if (parsed === null) throw new Error(`a state key of an unknown kind: ${hex(key)}`);
  const tokens = counts[parsed.kind]?.(value, parsed.parts[0]!, map) ?? 0n;
  counted.set(value, tokens);
  return tokens;
}

/** How many more tokens the second state has than the first. */
export function tokenChange(before: StateMap, after: StateMap): bigint {
  let change = 0n;
  for (const { key, value } of mapChanges(before, after))
    change += tokensAt(after, key, value) - tokensAt(before, key, mapGet(before, key));
  return change;
}

/** All tokens of a state. */
export function tokensIn(map: StateMap): bigint {
  return tokenChange(emptyMap, map);
}
