/**
 * Lists what the state only has under hashed keys: machines, the entries of an owner, who holds what.
 *
 * The lists are in memory. A start decodes no value of the state for them: the names of entries are
 * in the keys that it reads anyway, and the rest is stored as *rows*. The row of a machine is its
 * program; of an entry, the machines for which it has capabilities; of a turn's job, its machines.
 * @see spec/protocol/storage.md B21, B22
 */
import { mark } from '../../protocol/assert.ts';
import { concatBytes, hex, sameBytes, utf8 } from '../../protocol/brand.ts';
import type { ChainState } from '../../protocol/ledger/chain.ts';
import { recordCodec } from '../../protocol/ledger/jobs/record.ts';
import {
  type MachineStore,
  machineCodec,
  machineStore,
} from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { heldIn, ownedEntryCodec, textOf } from '../../protocol/machine/value.ts';
import {
  emptyMap,
  type MapChange,
  mapChanges,
  mapGet,
  type StateMap,
} from '../../protocol/merkle/map.ts';
import { digestBytes } from '../../protocol/params.ts';
import type { Store, StoreChange } from '../ports.ts';
import { machineOf, serialOf } from '../program/machine.ts';
import { noteMember, SortedSet } from '../sorted-set.ts';
import { readRows, replaceRows, rowChanges } from '../storage/machine-rows.ts';

/** Addresses are hexadecimal. Each list is in rising order, and begins at `least`. */
export type MachineLists = {
  /** The state that it lists. */
  readonly store: () => MachineStore;
  readonly addresses: (least?: string) => Iterable<string>;
  readonly keys: (owner: string, least?: string) => Iterable<string>;
  /** Of each entry with a capability for a machine: its owner's address, and its key behind it. */
  readonly holders: (machine: string, least?: string) => Iterable<string>;
  /** The N of each entry `inbox/N`. */
  readonly received: (account: string, least?: number) => Iterable<number>;
  /** The jobs of a machine's turns, while the state has their records. */
  readonly turns: (machine: string) => Iterable<string>;
};

type IndexedChain = Pick<ChainState, 'map' | 'hash'>;

export type MachineIndex = MachineLists & {
  /** To be called with each key of the stored state, before `restore`. */
  readonly noteKey: (key: Uint8Array) => void;
  /** Reads the rows of the final chain of a start; makes and stores them if they are missing. */
  readonly restore: (store: Store, final: IndexedChain) => Promise<void>;
  /** What the batch of a final chain must hold. The lists change only with `follow`. */
  readonly changes: (before: IndexedChain, final: IndexedChain) => readonly StoreChange[];
  readonly follow: (final: { readonly map: StateMap }) => void;
};

/** @param replaced - Hears of each machine that gets a program or is deleted, with the one that it had. */
export function createMachineIndex(
  replaced: (before: Uint8Array | null, after: Uint8Array | null) => void,
): MachineIndex {
  let map = emptyMap;
  const addresses = new SortedSet<string>();
  const keys = new Map<string, SortedSet<string>>();
  const holders = new Map<string, SortedSet<string>>();
  const received = new Map<string, SortedSet<number>>();
  const turns = new Map<string, SortedSet<string>>();
  /** The rows of jobs: the state forgets the machines of a shared lane when it ends. */
  const lanes = new Map<string, Uint8Array>();
  /** What `changes` has found and `follow` has not yet taken, by the later state. */
  const ahead = new Map<StateMap, { readonly from: StateMap; readonly found: Differences }>();
  const ownerOf = ownerReader();

  const noteEntry = (key: Uint8Array, isIn: boolean): void => {
    const owner = ownerOf(key);
    const name = nameOf(key);
    noteMember(keys, owner, name, isIn);
    if (name.startsWith('inbox/')) noteMember(received, owner, serialOf(name), isIn);
  };
  const noteRow = (key: Uint8Array, before: Row, after: Row): void => {
    if (begins(key, fronts.machine)) {
      addresses[after === null ? 'delete' : 'add'](hex(key.subarray(fronts.machine.length)));
      replaced(before, after);
    } else if (begins(key, fronts.job)) {
      const job = hex(key.subarray(fronts.job.length));
      for (const machine of targetsIn(after ?? lanes.get(job) ?? null))
        noteMember(turns, machine, job, after !== null);
      if (after === null) lanes.delete(job);
      else lanes.set(job, after);
    } else {
      const place = ownerOf(key) + nameOf(key);
      for (const target of targetsIn(before)) noteMember(holders, target, place, false);
      for (const target of targetsIn(after)) noteMember(holders, target, place, true);
    }
  };
  const take = ({ entries, rows }: Differences): void => {
    for (const { key, value } of entries) noteEntry(key, value !== null);
    for (const { key, before, value } of rows) noteRow(key, before, value);
  };
  return {
    store: () => machineStore(new StateCursor(map)),
    addresses: (least) => addresses.from(least),
    keys: (owner, least) => keys.get(owner)?.from(least) ?? [],
    holders: (machine, least) => holders.get(machine)?.from(least) ?? [],
    received: (account, least) => received.get(account)?.from(least) ?? [],
    turns: (machine) => turns.get(machine)?.from() ?? [],
    noteKey: (key) => {
      if (begins(key, fronts.entry)) noteEntry(key, true);
    },
    restore: async (store, final) => {
      map = final.map;
      if (await readRows(store, final.hash, (key, row) => noteRow(key, null, row))) return;
      mark('B22');
      const found = differences(emptyMap, map);
      await replaceRows(store, final.hash, found.rows);
      take(found);
    },
    changes: (before, final) => {
      mark('B21');
      const found = differences(before.map, final.map);
      ahead.set(final.map, { from: before.map, found });
      return rowChanges(found.rows, final.hash);
    },
    follow: (final) => {
      const known = ahead.get(final.map);
      ahead.delete(final.map);
      take(known?.from === map ? known.found : differences(map, final.map));
      map = final.map;
    },
  };
}

/** Null where a value of the state has none. */
type Row = Uint8Array | null;

/** The entries that differ between two states, and the rows. */
type Differences = {
  readonly entries: MapChange[];
  readonly rows: (MapChange & { readonly before: Row })[];
};

const fronts = { machine: utf8('machine/'), entry: utf8('entry/'), job: utf8('job/') };
const nameAt = fronts.entry.length + digestBytes;

function differences(from: StateMap, to: StateMap): Differences {
  const found: Differences = { entries: [], rows: [] };
  for (const change of mapChanges(from, to)) {
    const { key, value } = change;
    const rowOf = rowReader(key);
    if (rowOf === null) continue;
    if (rowOf === entryRow) found.entries.push(change);
    const old = from === emptyMap ? null : mapGet(from, key);
    // The record of a job changes often, its row never.
    if (rowOf === jobRow && old !== null && value !== null) continue;
    const shared = rowOf === jobRow && value !== null ? sharedRow(key, to) : null;
    const before = old && rowOf(old);
    const after = shared ?? (value && rowOf(value));
    const isSame = before === null || after === null ? before === after : sameBytes(before, after);
    if (!isSame) found.rows.push({ key, before, value: after });
  }
  return found;
}

function rowReader(key: Uint8Array): ((value: Uint8Array) => Row) | null {
  if (begins(key, fronts.entry)) return entryRow;
  if (begins(key, fronts.job)) return jobRow;
  return begins(key, fronts.machine) ? machineRow : null;
}

function machineRow(value: Uint8Array): Row {
  const { program, isDeleted } = machineCodec.decode(value);
  return isDeleted ? null : program;
}

function sharedRow(key: Uint8Array, map: StateMap): Row {
  const task = machineStore(new StateCursor(map)).task(key.subarray(fronts.job.length)).get();
  return task?.kind === 'shared' ? concatBytes(...task.turns.map(({ machine }) => machine)) : null;
}

function entryRow(value: Uint8Array): Row {
  // Anybody can make a capability whose context is no address.
  const targets = heldIn(ownedEntryCodec.decode(value))
    .map(machineOf)
    .filter(({ length }) => length === digestBytes);
  return targets.length === 0 ? null : concatBytes(...targets);
}

function jobRow(value: Uint8Array): Row {
  const { tier, submitter, fee } = recordCodec.decode(value);
  // The end of a computation has the same tier, and a fee.
  return tier === 'ledger' && fee === 0n ? submitter : null;
}

function* targetsIn(row: Row): Generator<string, void, undefined> {
  for (let at = 0; row !== null && at < row.length; at += digestBytes)
    yield hex(row.subarray(at, at + digestBytes));
}

function begins(key: Uint8Array, front: Uint8Array): boolean {
  for (let at = 0; at < front.length; at++) if (key[at] !== front[at]) return false;
  return true;
}

const nameOf = (key: Uint8Array): string => textOf(key.subarray(nameAt));

/** Reads the owner in the key of an entry. A start brings the keys of one owner in a row. */
function ownerReader(): (key: Uint8Array) => string {
  let front: Uint8Array | null = null;
  let owner = '';
  return (key) => {
    if (front === null || !begins(key, front)) {
      front = key.slice(0, nameAt);
      owner = hex(front.subarray(fronts.entry.length));
    }
    return owner;
  };
}
