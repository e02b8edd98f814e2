/** The index of administrative changes to tables, machines and the network, from the blocks that this node applied. */
import { concatBytes, hex, unhex, utf8 } from '../../../../protocol/bytes.ts';
import { codec } from '../../../../protocol/codec/codec.ts';
import { struct, uint } from '../../../../protocol/codec/schema.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { parseJson } from '../../../../protocol/json.ts';
import type { LedgerEvent } from '../../../../protocol/ledger/events.ts';
import type { Header } from '../../../../protocol/ledger/header.ts';
import { heightMax } from '../../../../protocol/params.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { pages } from './records.ts';

type AdminLogEntry = {
  readonly height: number;
  readonly timeMs: number;
  readonly actor: string;
  readonly action: string;
  readonly details: Readonly<Record<string, unknown>>;
};

export type AdminLog = {
  /** Loads the index at startup. It starts over unless it ends at the final height. */
  readonly restore: (finalHeight: number) => Promise<void>;
  /** What to write in the batch of a final block. Call it for every block, in order. */
  readonly changes: (
    header: Pick<Header, 'height' | 'timeMs'>,
    events: readonly LedgerEvent[],
  ) => readonly StoreChange[];
  /** The changes to one subject, newest first. They are complete from `firstHeight` on. */
  readonly read: (
    subject: Uint8Array,
    page: { readonly cursor?: string | undefined; readonly limit: number },
  ) => Promise<{ data: AdminLogEntry[]; next: string | null; firstHeight: number }>;
  readonly prune: (belowHeight: number) => Promise<void>;
};

const rangeCodec = codec(
  'indexed heights',
  32,
  struct({ first: uint(heightMax), last: uint(heightMax) }),
);

// A position is a height followed by the index of an event in that block.
const rangeKey = Uint8Array.of(0);
const entryKey = (subject: Uint8Array, position: Uint8Array): Uint8Array =>
  concatBytes(Uint8Array.of(1), subject, position);
/** Holds the subject of an entry, so that pruning reads only what it deletes. */
const positionKey = (position: Uint8Array): Uint8Array => concatBytes(Uint8Array.of(2), position);

function change(key: Uint8Array, value: Uint8Array | null): StoreChange {
  return { bucket: 'admin', key, value };
}

export function createAdminLog(store: Store): AdminLog {
  let first = 1;
  let last = 0;
  const range = (): StoreChange => change(rangeKey, rangeCodec.encode({ first, last }));
  const continueAfter = (height: number): void => {
    if (last !== height) first = height + 1;
    last = height;
  };
  return {
    restore: async (finalHeight) => {
      const stored = await store.get('admin', rangeKey);
      if (stored !== null) ({ first, last } = rangeCodec.decode(stored));
      continueAfter(finalHeight);
    },
    changes: ({ height, timeMs }, events) => {
      continueAfter(height - 1);
      last = height;
      const entries = events.flatMap((event, index) => {
        if (event.kind !== 'admin') return [];
        const { subject, actor, action, details } = event;
        const entry: AdminLogEntry = { height, timeMs, actor: hex(actor), action, details };
        const position = concatBytes(uint64(height), uint64(index));
        return [
          change(entryKey(subject, position), utf8(JSON.stringify(entry))),
          change(positionKey(position), subject),
        ];
      });
      return [...entries, range()];
    },
    read: async (subject, { cursor, limit }) => {
      const found = await store.range('admin', {
        from: entryKey(subject, uint64(first)),
        to: entryKey(subject, cursor === undefined ? uint64(last + 1) : unhex(cursor)!),
        limit: limit + 1,
        reverse: true,
      });
      const page = found.slice(0, limit);
      return {
        data: page.map(([, value]) => parseJson(new TextDecoder().decode(value)) as AdminLogEntry),
        next: found.length > limit ? hex(page.at(-1)![0].subarray(1 + subject.length)) : null,
        firstHeight: first,
      };
    },
    prune: async (belowHeight) => {
      first = Math.max(first, belowHeight);
      const end = positionKey(uint64(belowHeight));
      for await (const page of pages(store, 'admin', positionKey(uint64(0)), end)) {
        const deleted = page.flatMap(([key, subject]) => [
          change(key, null),
          change(entryKey(subject, key.subarray(1)), null),
        ]);
        await store.batch([range(), ...deleted], { durable: false });
      }
    },
  };
}
