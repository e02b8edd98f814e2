/** Remembers which seats were drawn for the latest groups of each table. Only they have a group's patch and log. */

import { type Hex, hex } from '../../../protocol/bytes.ts';
import { seatsOf } from '../../../protocol/ledger/epochs/epoch-change.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { taskStore } from '../../../protocol/ledger/tasks/store.ts';
import { recent } from '../../../protocol/lru.ts';
import type { FinalView } from './keeping.ts';

const tableCountMax = 1_024;

export type GroupSeats = {
  /** Call this with each final state. */
  readonly follow: (final: FinalView) => void;
  /** Call this with the voters of each certificate. The next lane needs them before the certificate is final. */
  readonly note: (table: Uint8Array, keys: readonly Hex[]) => void;
  /** The keys of the seats of the last group that has ended. They are only a hint about whom to ask first. */
  readonly of: (table: Uint8Array) => readonly Hex[];
};

export function groupSeats(): GroupSeats {
  const ended = recent<readonly Hex[]>(tableCountMax);
  const running = new Map<Hex, { readonly job: Uint8Array; readonly keys: readonly Hex[] }>();
  return {
    of: (table) => ended.get(hex(table)) ?? [],
    note: (table, keys) => ended.set(hex(table), keys),
    follow: ({ chain, rules }) => {
      const cursor = new StateCursor(chain.map);
      for (const [table, { job, keys }] of running) {
        if (cursor.hasLane(job, 0)) continue;
        ended.set(table, keys);
        running.delete(table);
      }
      for (const { job } of cursor.drawn()) {
        const task = taskStore(cursor).task(job).get();
        const lane = laneEntry(cursor, job, 0).get();
        if (task?.kind !== 'group' || lane === null) continue;
        const seats = seatsOf(cursor, cursor.job(job)!.plan!, rules);
        // A seat that has missed an earlier wave is probably down.
        const slots = lane.slots.filter(
          ({ wave, commit }) => commit !== null || wave === lane.waves.length - 1,
        );
        const keys = slots.map(({ seat }) => hex(seats[seat]!.publicKey));
        running.set(hex(task.table), { job, keys });
      }
    },
  };
}
