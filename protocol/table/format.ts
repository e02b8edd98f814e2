/** Chooses the rules of a table's format: format 2 (`trie/`), or format 1 (`legacy/`). */
import type { TableFormat } from './encoding/format.ts';
import type { PageLimits } from './encoding/page.ts';
import type { Gathered, GatherInput, RoundInput } from './encoding/rounds.ts';
import type { FormatRules, NumberedPart, SteppedLane } from './format-rules.ts';
import { type TableWork, unlessFailed } from './host.ts';
import { pagedRules } from './legacy/format.ts';
import { byteFuel } from './limits.ts';
import { trieRules } from './trie/format.ts';

const formats: { readonly [Format in TableFormat]: FormatRules<Format> } = {
  1: pagedRules,
  2: trieRules,
};

export function rulesOfFormat<Format extends TableFormat>(format: Format): FormatRules<Format> {
  return formats[format];
}

/** The result of a gather, and the fuel that it has used. @see spec/protocol/table.md Z10 to Z13 */
export function* gather(
  input: GatherInput,
  limits?: PageLimits,
): TableWork<{ readonly gathered: Gathered; readonly fuel: bigint }> {
  const meter = { bytes: 0 };
  const result = yield* unlessFailed(rulesOfFormat(input.format).gather(input, meter, limits));
  return {
    gathered: 'failure' in result ? { kind: 'failed', ...result } : result,
    fuel: byteFuel * BigInt(meter.bytes),
  };
}

/**
 * The value of a lane that runs these parts, and the fuel that they have used.
 * @param onPart - Called after each part, so that the host can report its progress.
 */
export function stepParts(
  parts: readonly NumberedPart[],
  round: RoundInput,
  limits?: PageLimits,
  onPart?: () => void,
): TableWork<SteppedLane> {
  return rulesOfFormat(round.format).stepParts({ parts, onPart }, round, limits);
}
