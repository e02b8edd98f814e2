/** The state of simulated machines between two blocks, and its serialization as a string. */
import { z } from 'zod';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { blobCid, verifyListBlob } from '../../../protocol/merkle/blob.ts';
import {
  emptyMap,
  mapEntries,
  mapRoot,
  mapUpdate,
  type StateMap,
} from '../../../protocol/merkle/map.ts';
import { featuresOf, isKnownVersion } from '../../../protocol/versions.ts';
import { demand, SimulationError } from './error.ts';
import type { SimulatedJobs } from './jobs.ts';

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
  patches: z.array(bytes).default([]),
});

export function formatSnapshot(
  { map, ...block }: BlockState,
  rules: number,
  { blobs, patches }: SimulatedJobs,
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
    ...(patches.length > 0 && { patches: patches.map(hex) }),
    ...(stored.length > 0 && { blobs: Object.fromEntries(stored) }),
  });
}

/** Adds the snapshot's blobs and the versions of its tables to `jobs`. */
export function parseSnapshot(
  text: string,
  jobs: SimulatedJobs,
): { readonly rules: number; readonly last: BlockState } {
  try {
    const { rules, root, entries, blobs, patches, ...block } = snapshotSchema.parse(
      JSON.parse(text),
    );
    const map = mapUpdate(emptyMap, entries);
    demand(
      isKnownVersion(rules) && featuresOf(rules).tables,
      `the snapshot uses protocol version ${rules}, which this release cannot simulate`,
    );
    demand(hex(mapRoot(map)) === root, 'the snapshot is damaged');
    for (const [cid, blob] of Object.entries(blobs)) {
      const isIntact = hex(blobCid(blob)) === cid || verifyListBlob(unhex(cid)!, blob) !== null;
      demand(isIntact, 'the snapshot is damaged');
      jobs.blobs.set(cid, blob);
    }
    for (const patch of patches) jobs.applyPatch(patch);
    return { rules, last: { ...block, map } };
  } catch (error) {
    if (error instanceof SimulationError) throw error;
    throw new SimulationError('SIMULATION_INVALID', 'expected the text of a snapshot');
  }
}
