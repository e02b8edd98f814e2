/** Lists what the state only has under hashed keys: machines, the entries of an owner, who holds what. */
import { hex } from '../../protocol/brand.ts';
import { recordCodec } from '../../protocol/ledger/jobs/record.ts';
import {
  type MachineStore,
  machineCodec,
  machineStore,
} from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { readStateKey } from '../../protocol/ledger/state-entry.ts';
import { heldIn, ownedEntryCodec, textOf } from '../../protocol/machine/value.ts';
import { emptyMap, mapChanges, mapGet, type StateMap } from '../../protocol/merkle/map.ts';
import { machineOf, serialOf } from '../program/machine.ts';

/** Addresses are hexadecimal. It is made anew from the state at each start. */
export type MachineIndex = {
  readonly follow: (final: { readonly map: StateMap }) => void;
  /** The state that it lists. */
  readonly store: () => MachineStore;
  readonly addresses: () => Iterable<string>;
  readonly keys: (owner: string) => Iterable<string>;
  /** Of each entry with a capability for a machine: its owner's address, and its key behind it. */
  readonly holders: (machine: string) => Iterable<string>;
  /** The N of each entry `inbox/N`. */
  readonly received: (account: string) => Iterable<number>;
  /** The jobs of a machine's turns, while the state has their records. */
  readonly turns: (machine: string) => Iterable<string>;
};

/** @param replaced - Hears of each machine that changes, with its program before and after. */
export function createMachineIndex(
  replaced: (before: Uint8Array | null, after: Uint8Array) => void,
): MachineIndex {
  let map = emptyMap;
  const addresses = new Set<string>();
  const [keys, holders] = [new Map<string, Set<string>>(), new Map<string, Set<string>>()];
  const [received, turns] = [new Map<string, Set<number>>(), new Map<string, Set<string>>()];
  const noteJob = (id: Uint8Array, before: Uint8Array | null, after: Uint8Array | null): void => {
    if (before !== null && after !== null) return;
    const { tier, submitter, fee } = recordCodec.decode((before ?? after)!);
    // The end of a computation has the same tier, and a fee.
    if (tier === 'ledger' && fee === 0n) note(turns, hex(submitter), hex(id), after !== null);
  };
  const targets = (entry: Uint8Array | null): readonly string[] =>
    heldIn(entry && ownedEntryCodec.decode(entry)).map((one) => hex(machineOf(one)));
  return {
    store: () => machineStore(new StateCursor(map)),
    addresses: () => addresses,
    keys: (owner) => keys.get(owner) ?? [],
    holders: (machine) => holders.get(machine) ?? [],
    received: (account) => received.get(account) ?? [],
    turns: (machine) => turns.get(machine) ?? [],
    follow: (final) => {
      for (const { key, value } of mapChanges(map, final.map)) {
        const known = readStateKey(key);
        if (known?.kind === 'job') noteJob(known.parts[0]!, mapGet(map, key), value);
        if (known?.kind !== 'machine' && known?.kind !== 'entry') continue;
        const [owner, old] = [hex(known.parts[0]!), mapGet(map, key)];
        if (known.kind === 'machine') {
          addresses.add(owner);
          replaced(old && machineCodec.decode(old).program, machineCodec.decode(value!).program);
          continue;
        }
        const name = textOf(known.parts[1]!);
        note(keys, owner, name, value !== null);
        if (name.startsWith('inbox/')) note(received, owner, serialOf(name), value !== null);
        for (const target of targets(old)) note(holders, target, owner + name, false);
        for (const target of targets(value)) note(holders, target, owner + name, true);
      }
      map = final.map;
    },
  };
}

function note<T>(sets: Map<string, Set<T>>, name: string, member: T, isIn: boolean): void {
  const set = sets.get(name) ?? new Set();
  if (isIn) sets.set(name, set.add(member));
  else if (set.delete(member) && set.size === 0) sets.delete(name);
}
