/**
 * Indexes what the state stores only under hashed keys: machines, entries and capability holders.
 *
 * The lists are kept in memory. At startup they are rebuilt without decoding any state value: entry
 * names come from the keys, which are read anyway, and the rest is stored as *rows*. A machine's row is
 * its program. An entry's row lists the machines that it has capabilities for. The row of a turn's job
 * lists that job's machines.
 * @see spec/protocol/storage.md B21, B22
 */
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, hex, sameBytes, textOf, utf8 } from '../../../../protocol/bytes.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import { recordCodec } from '../../../../protocol/ledger/job-record.ts';
import {
  type MachineStore,
  machineCodec,
  machineStore,
} from '../../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { heldIn, ownedEntryCodec } from '../../../../protocol/machine/value.ts';
import {
  emptyMap,
  type MapChange,
  mapChanges,
  mapGet,
  type StateMap,
} from '../../../../protocol/merkle/map.ts';
import { digestBytes } from '../../../../protocol/params.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { noteMember, SortedSet } from '../../../base/sorted-set.ts';
import { machineOf, serialOf } from '../../../program/machine.ts';
import { readRows, replaceRows, rowChanges } from '../../storage/chain/machine-rows.ts';

/** Addresses are hexadecimal. Each list is in ascending order and starts at `least`. */
export type MachineLists = {
  /** The indexed state. */
  readonly store: () => MachineStore;
  /** The time of the indexed block, which can lag behind the replica's while it is being stored. */
  readonly timeMs: () => number | undefined;
  readonly addresses: (least?: string) => Iterable<string>;
  readonly keys: (owner: string, least?: string) => Iterable<string>;
  /** For each entry with a capability for a machine: the owner's address followed by the entry's key. */
  readonly holders: (machine: string, least?: string) => Iterable<string>;
  /** The N of each entry `inbox/N`. */
  readonly received: (account: string, least?: number) => Iterable<number>;
  /** The jobs of a machine's turns, while the state has their records. */
  readonly turns: (machine: string) => Iterable<string>;
};

type IndexedState = Pick<ChainState, 'map'> & Partial<Pick<ChainState, 'header'>>;
type IndexedChain = IndexedState & Pick<ChainState, 'hash'>;

export type MachineIndex = MachineLists & {
  /** To be called with each key of the stored state, before `restore`. */
  readonly noteKey: (key: Uint8Array) => void;
  /** Reads the rows for the final chain at startup, or builds and stores them if they are missing. */
  readonly restore: (store: Store, final: IndexedChain) => Promise<void>;
  /** The changes to write in a final chain's batch. The lists themselves only change in `follow`. */
  readonly changes: (before: IndexedChain, final: IndexedChain) => readonly StoreChange[];
  readonly follow: (final: IndexedState) => void;
};

/** @param replaced - Called with the old and new program when a machine gets a program or is deleted. */
export function createMachineIndex(
  replaced: (before: Uint8Array | null, after: Uint8Array | null) => void,
): MachineIndex {
  let map = emptyMap;
  let timeMs: number | undefined;
  const addresses = new SortedSet<string>();
  const keys = new Map<string, SortedSet<string>>();
  const holders = new Map<string, SortedSet<string>>();
  const received = new Map<string, SortedSet<number>>();
  const turns = new Map<string, SortedSet<string>>();
  /** Job rows, kept because the state forgets a shared lane's machines when the lane ends. */
  const lanes = new Map<string, Uint8Array>();
  /** Differences found by `changes` and not yet applied by `follow`, keyed by the later state. */
  const ahead = new Map<StateMap, { readonly from: StateMap; readonly found: Differences }>();
  const ownerOf = ownerReader();

  const noteEntry = (key: Uint8Array, isIn: boolean): void => {
    const owner = ownerOf(key);
    const name = nameOf(key);
    noteMember(keys, owner, name, isIn);
    if (name.startsWith('inbox/')) noteMember(received, owner, serialOf(name), isIn);
  };
  const noteRow = (key: Uint8Array, before: Row, after: Row): void => {
    if (begins(key, prefixes.machine)) {
      addresses[after === null ? 'delete' : 'add'](hex(key.subarray(prefixes.machine.length)));
      replaced(before, after);
    } else if (begins(key, prefixes.job)) {
      const job = hex(key.subarray(prefixes.job.length));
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
    timeMs: () => timeMs,
    addresses: (least) => addresses.from(least),
    keys: (owner, least) => keys.get(owner)?.from(least) ?? [],
    holders: (machine, least) => holders.get(machine)?.from(least) ?? [],
    received: (account, least) => received.get(account)?.from(least) ?? [],
    turns: (machine) => turns.get(machine)?.from() ?? [],
    noteKey: (key) => {
      if (begins(key, prefixes.entry)) noteEntry(key, true);
    },
    restore: async (store, final) => {
      map = final.map;
      timeMs = final.header?.timeMs;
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
      timeMs = final.header?.timeMs;
    },
  };
}

/** Null if a state value has no row. */
type Row = Uint8Array | null;

/** The entries and rows that differ between two states. */
type Differences = {
  readonly entries: MapChange[];
  readonly rows: (MapChange & { readonly before: Row })[];
};

const prefixes = { machine: utf8('machine/'), entry: utf8('entry/'), job: utf8('job/') };
const nameAt = prefixes.entry.length + digestBytes;

function differences(from: StateMap, to: StateMap): Differences {
  const found: Differences = { entries: [], rows: [] };
  for (const change of mapChanges(from, to)) {
    const { key, value } = change;
    const rowOf = rowReader(key);
    if (rowOf === null) continue;
    if (rowOf === entryRow) found.entries.push(change);
    const old = from === emptyMap ? null : mapGet(from, key);
    // A job's record changes often, but its row never does.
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
  if (begins(key, prefixes.entry)) return entryRow;
  if (begins(key, prefixes.job)) return jobRow;
  return begins(key, prefixes.machine) ? machineRow : null;
}

function machineRow(value: Uint8Array): Row {
  const { program, isDeleted } = machineCodec.decode(value);
  return isDeleted ? null : program;
}

function sharedRow(key: Uint8Array, map: StateMap): Row {
  const task = machineStore(new StateCursor(map)).task(key.subarray(prefixes.job.length)).get();
  return task?.kind === 'shared' ? concatBytes(...task.turns.map(({ machine }) => machine)) : null;
}

function entryRow(value: Uint8Array): Row {
  // Anyone can create a capability whose context is not an address.
  const targets = heldIn(ownedEntryCodec.decode(value))
    .map(machineOf)
    .filter(({ length }) => length === digestBytes);
  return targets.length === 0 ? null : concatBytes(...targets);
}

function jobRow(value: Uint8Array): Row {
  const { tier, submitter, fee } = recordCodec.decode(value);
  // The job that ends a computation has the same tier, but has a fee.
  return tier === 'ledger' && fee === 0n ? submitter : null;
}

function* targetsIn(row: Row): Generator<string, void, undefined> {
  for (let at = 0; row !== null && at < row.length; at += digestBytes)
    yield hex(row.subarray(at, at + digestBytes));
}

function begins(key: Uint8Array, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at++) if (key[at] !== prefix[at]) return false;
  return true;
}

const nameOf = (key: Uint8Array): string => textOf(key.subarray(nameAt));

/** Reads the owner from an entry's key, with caching: at startup, one owner's keys are consecutive. */
function ownerReader(): (key: Uint8Array) => string {
  let prefix: Uint8Array | null = null;
  let owner = '';
  return (key) => {
    if (prefix === null || !begins(key, prefix)) {
      prefix = key.slice(0, nameAt);
      owner = hex(prefix.subarray(prefixes.entry.length));
    }
    return owner;
  };
}
