/** The heights whose headers a receipt needs. */

import type { JobRecord } from '../../ledger/job-record.ts';
import { laneAuditorOf } from './lane-kinds.ts';

/** What determines the needed headers; all of it is proved by a final state root. */
export type HeightQuestion = {
  readonly record: JobRecord;
  /** Height of the block in which the job ended. */
  readonly ended: number;
  readonly anchorHeight: number;
};

/**
 * The heights in ascending order, without 0, whose header is derived from the genesis.
 *
 * The parent of h, h and h + 1 determine the job's draw, and the anchor bounds the number of skipped
 * views. The parent of b, b and b + 1 determine the draw of each later wave.
 */
export function neededHeights({ record, ended, anchorHeight }: HeightQuestion): readonly number[] {
  const { includedHeight: h } = record;
  const heights = new Set([h - 1, h, h + 1, anchorHeight, ended]);
  const { extraHeights } = laneAuditorOf(record);
  for (const lane of record.lanes) {
    const draws = lane.waves.slice(1).flatMap(({ base }) => [base - 1, base, base + 1]);
    for (const height of [...draws, ...extraHeights(lane)]) heights.add(height);
  }
  return [...heights].filter((height) => height > 0).sort((a, b) => a - b);
}
