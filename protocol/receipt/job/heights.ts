/** The heights whose headers a receipt needs. */
import { hidesClaims, type JobRecord } from '../../ledger/job-record.ts';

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
 * views. The parent of b, b and b + 1 determine the draw of each later wave, and the beacon of c + 1
 * picks its openings. Hidden lanes have no openings, so they do not need the heights of commits.
 */
export function neededHeights({ record, ended, anchorHeight }: HeightQuestion): readonly number[] {
  const { includedHeight: h } = record;
  const heights = new Set([h - 1, h, h + 1, anchorHeight, ended]);
  const isHidden = hidesClaims(record);
  for (const { waves } of record.lanes)
    for (const [wave, { base, commitClose }] of waves.entries()) {
      // Skipped views since the commits of a wave were closed count in the next draw.
      if (!isHidden && commitClose !== null && wave + 1 < waves.length) heights.add(commitClose);
      if (wave === 0) continue;
      heights
        .add(base - 1)
        .add(base)
        .add(base + 1);
      if (!isHidden && commitClose !== null) heights.add(commitClose + 1);
    }
  return [...heights].filter((height) => height > 0).sort((a, b) => a - b);
}
