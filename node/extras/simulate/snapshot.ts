/** The state of simulated machines between two blocks, and its serialization as a string. */
import { z } from 'zod';
import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { tableHeadCodec, tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { blobCid, verifyListBlob } from '../../../protocol/merkle/blob.ts';
import {
  emptyMap,
  mapEntries,
  mapRoot,
  mapUpdate,
  type StateMap,
} from '../../../protocol/merkle/map.ts';
import { digestBytes } from '../../../protocol/params.ts';
import { demand, SimulationError } from './error.ts';

export type BlockState = {
  readonly map: StateMap;
  readonly height: number;
  readonly timeMs: number;
  /** When each open job ends, by its id. */
  readonly due: Readonly<Record<string, number>>;
};

const bytes = z.hex().transform((text) => unhex(text)!);
const snapshotSchema = z.strictObject({
  rules: z.int(),
  height: z.int().min(0),
  timeMs: z.int().min(0),
  due: z.record(z.hex(), z.int()),
  root: z.hex(),
  entries: z.array(z.strictObject({ key: bytes, value: bytes })),
  blobs: z.record(z.hex(), bytes).default({}),
});

export function formatSnapshot(
  { map, ...block }: BlockState,
  rules: number,
  blobs: ReadonlyMap<string, Uint8Array>,
): string {
  const entries = [...mapEntries(map)].map(({ key, value }) => ({
    key: hex(key),
    value: hex(value),
  }));
  const stored = [...blobs].map(([cid, blob]) => [cid, hex(blob)]);
  return JSON.stringify({
    rules,
    ...block,
    root: hex(mapRoot(map)),
    entries,
    ...(stored.length > 0 && { blobs: Object.fromEntries(stored) }),
  });
}

function isTableOfFormat2({ key, value }: Record<'key' | 'value', Uint8Array>): boolean {
  const isHead = sameBytes(key, tableKeys.head(key.subarray(-digestBytes)));
  return isHead && tableHeadCodec.decode(value).format === 2;
}

/** Adds the snapshot's blobs to `store`. */
export function parseSnapshot(
  text: string,
  version: number,
  store: Map<string, Uint8Array>,
): BlockState {
  try {
    const { rules, root, entries, blobs, ...block } = snapshotSchema.parse(JSON.parse(text));
    const map = mapUpdate(emptyMap, entries);
    if (entries.some(isTableOfFormat2))
      throw new SimulationError('SIMULATION_TABLE_FORMAT', 'the snapshot has a table of format 2');
    demand(rules === version, `the snapshot uses protocol version ${rules}, not ${version}`);
    demand(hex(mapRoot(map)) === root, 'the snapshot is damaged');
    for (const [cid, blob] of Object.entries(blobs)) {
      const isIntact = hex(blobCid(blob)) === cid || verifyListBlob(unhex(cid)!, blob) !== null;
      demand(isIntact, 'the snapshot is damaged');
      store.set(cid, blob);
    }
    return { ...block, map };
  } catch (error) {
    if (error instanceof SimulationError) throw error;
    throw new SimulationError('SIMULATION_INVALID', 'expected the text of a snapshot');
  }
}
