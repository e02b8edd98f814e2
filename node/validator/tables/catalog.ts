/** Indexes the tables of the final state, which stores them only under hashed keys. */
import { type Hex, hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { type TableStore, tableKeys, tableStore } from '../../../protocol/ledger/tables/store.ts';
import { emptyMap, mapChanges, type StateMap } from '../../../protocol/merkle/map.ts';
import { digestBytes } from '../../../protocol/params.ts';
import { noteMember, SortedSet } from '../../base/sorted-set.ts';

export type ListedTable = {
  readonly address: Uint8Array;
  readonly owner: Uint8Array;
  readonly name: string;
};

export type TableIndex = {
  /** To be called with each key of the stored state, before `restore`. */
  readonly noteKey: (key: Uint8Array) => void;
  /** Loads the final state at startup. Returns all tables, including deleted ones. */
  readonly restore: (map: StateMap) => readonly Uint8Array[];
  /** Returns the tables whose head, queue or run has changed. */
  readonly follow: (map: StateMap) => readonly Uint8Array[];
  /** The tables that are not deleted. The one that changed most recently is last. */
  readonly list: () => readonly ListedTable[];
  /** Table addresses in ascending order from `least`, optionally for one owner. All are hexadecimal. */
  readonly addresses: (least: string, owner?: string) => Iterable<string>;
  /** The indexed state. */
  readonly store: () => TableStore;
};

const none = new Uint8Array(0);
const prefixes = [tableKeys.head(none), tableKeys.queue(none), tableKeys.run(none)];

function tableOf(key: Uint8Array): Hex | null {
  const at = key.length - digestBytes;
  const isOfTable = prefixes.some(
    (prefix) => prefix.length === at && sameBytes(prefix, key.subarray(0, at)),
  );
  return isOfTable ? hex(key.subarray(at)) : null;
}

export function createTableIndex(): TableIndex {
  let map = emptyMap;
  const noted = new Set<Hex>();
  const listed = new Map<Hex, ListedTable>();
  const all = new SortedSet<string>();
  const ofOwner = new Map<string, SortedSet<string>>();
  const store = () => tableStore(new StateCursor(map));
  const noteKey = (key: Uint8Array): void => {
    const table = tableOf(key);
    if (table !== null) noted.add(table);
  };
  const take = (next: StateMap): readonly Uint8Array[] => {
    map = next;
    const changed = [...noted].map((table) => unhex(table)!);
    noted.clear();
    for (const address of changed) {
      const head = store().head(address).get();
      if (head === null) continue;
      const name = hex(address);
      noteMember(ofOwner, hex(head.owner), name, !head.isDeleted);
      listed.delete(name);
      if (head.isDeleted) {
        all.delete(name);
      } else {
        listed.set(name, { address, owner: head.owner, name: head.name });
        all.add(name);
      }
    }
    return changed;
  };
  return {
    noteKey,
    store,
    restore: take,
    list: () => [...listed.values()],
    addresses: (least, owner) =>
      (owner === undefined ? all : ofOwner.get(owner))?.from(least) ?? [],
    follow: (next) => {
      for (const { key } of mapChanges(map, next)) noteKey(key);
      return take(next);
    },
  };
}
