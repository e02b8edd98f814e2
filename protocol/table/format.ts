/** Chooses the rules of a table's format: format 2 (`trie/`), or format 1 (`legacy/`). */
import { CodecError } from '../codec/error.ts';
import type { TableFormat } from './encoding/format.ts';
import { type PageLimits, pageLimits } from './encoding/page.ts';
import {
  callBaseFuel,
  type Gathered,
  type GatherInput,
  type RoundInput,
} from './encoding/rounds.ts';
import { tableFailure } from './failure.ts';
import type { FormatRules, PartValue } from './format-rules.ts';
import { type TableWork, unlessFailed } from './host.ts';
import { pagedRules } from './legacy/format.ts';
import { byteFuel } from './limits.ts';
import { newPartTally } from './part.ts';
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
  limits: PageLimits = pageLimits,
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
export function* stepParts(
  parts: readonly { readonly part: number; readonly cid: Uint8Array }[],
  round: RoundInput,
  limits: PageLimits = pageLimits,
  onPart?: () => void,
): TableWork<{ readonly value: Uint8Array; readonly fuel: bigint }> {
  const { stepPart, encodeParts } = rulesOfFormat(round.format);
  const values: PartValue[] = [];
  let fuel = 0n;
  for (const { part, cid } of parts) {
    const tally = newPartTally();
    const result = yield* unlessFailed(stepPart(cid, round, tally, limits));
    fuel += callBaseFuel + tally.fuel;
    onPart?.();
    // Only the lowest failed part is reported, and later parts are higher.
    if ('failure' in result) {
      values.push({ kind: 'failed', part, failure: result.failure });
      break;
    }
    values.push({ kind: 'done', part, ...result });
  }
  try {
    return { value: encodeParts(values), fuel };
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    const failure = tableFailure('TABLE_TOO_LARGE', 'a round makes too many pages');
    return { value: encodeParts([{ kind: 'failed', part: parts[0]!.part, failure }]), fuel };
  }
}
