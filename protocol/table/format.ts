/** The interface of a table format, and the choice between format 1 (`legacy/`) and format 2 (`trie/`). */
import type { Codec } from '../codec/codec.ts';
import { CodecError } from '../codec/error.ts';
import type { GroupLog } from './encoding/orders.ts';
import {
  callBaseFuel,
  type FailedPart,
  type Gathered,
  type GatherInput,
  type RoundInput,
  steppedCodec,
} from './encoding/rounds.ts';
import { steppedTrieCodec } from './encoding/trie-rounds.ts';
import { tableFailure } from './failure.ts';
import type { GroupRows } from './group-rows.ts';
import { type TableWork, unlessFailed } from './host.ts';
import { gatherPages } from './legacy/gather.ts';
import { PageOverlay } from './legacy/overlay.ts';
import { indexPages, type PageLimits, pageLimits, readPageList } from './legacy/page.ts';
import { stepPagedPart } from './legacy/step.ts';
import { byteFuel } from './limits.ts';
import { newPartTally, type PartTally } from './part.ts';
import { gatherTrie } from './trie/gather.ts';
import { TrieOverlay } from './trie/overlay.ts';
import { stepTriePart } from './trie/step.ts';

/** The rows on which a group runs. */
export function* openGroupRows(
  { root, format, patch }: GroupLog['terms'],
  limits: PageLimits,
): TableWork<GroupRows> {
  if (format === 2) return yield* TrieOverlay.open(root, patch ?? null);
  const pages = yield* readPageList(root);
  return new PageOverlay(root, pages, yield* indexPages(pages), limits);
}

/** The result of a gather, and the fuel that it has used. @see spec/protocol/table.md Z10 to Z13 */
export function* gather(
  input: GatherInput,
  limits: PageLimits = pageLimits,
): TableWork<{ readonly gathered: Gathered; readonly fuel: bigint }> {
  const meter = { bytes: 0 };
  const { fuel, patch = null } = input;
  const result = yield* unlessFailed(
    fuel === undefined
      ? gatherPages(input, limits, meter)
      : gatherTrie({ ...input, fuel, patch }, meter),
  );
  return {
    gathered: 'failure' in result ? { kind: 'failed', ...result } : result,
    fuel: byteFuel * BigInt(meter.bytes),
  };
}

/** One item of a round: its number, and the content id of its part. */
export type NumberedPart = { readonly part: number; readonly cid: Uint8Array };
export type SteppedLane = { readonly value: Uint8Array; readonly fuel: bigint };

/**
 * The value of a lane that runs these parts, and the fuel that they have used.
 * @param onPart - Called after each part, so that the host can report its progress.
 */
export function stepParts(
  parts: readonly NumberedPart[],
  round: RoundInput,
  limits: PageLimits = pageLimits,
  onPart?: () => void,
): TableWork<SteppedLane> {
  const { root } = round;
  return root === undefined
    ? stepLane(parts, steppedCodec, onPart, (cid, tally) =>
        stepPagedPart(cid, round, limits, tally),
      )
    : stepLane(parts, steppedTrieCodec, onPart, (cid, tally) =>
        stepTriePart(cid, { ...round, root }, tally),
      );
}

type PartValue<Output> = (Output & { readonly kind: 'done'; readonly part: number }) | FailedPart;

function* stepLane<Output extends object>(
  parts: readonly NumberedPart[],
  format: Codec<readonly PartValue<Output>[]>,
  onPart: (() => void) | undefined,
  step: (cid: Uint8Array, tally: PartTally) => TableWork<Output>,
): TableWork<SteppedLane> {
  const values: PartValue<Output>[] = [];
  let fuel = 0n;
  for (const { part, cid } of parts) {
    const tally = newPartTally();
    const result = yield* unlessFailed(step(cid, tally));
    fuel += callBaseFuel + tally.fuel;
    onPart?.();
    // Only the lowest failed part is reported, and later parts are higher.
    if ('failure' in result) {
      values.push({ kind: 'failed', part, failure: result.failure as FailedPart['failure'] });
      break;
    }
    values.push({ kind: 'done', part, ...result });
  }
  try {
    return { value: format.encode(values), fuel };
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    const failure = tableFailure('TABLE_TOO_LARGE', 'a round makes too many pages');
    return { value: format.encode([{ kind: 'failed', part: parts[0]!.part, failure }]), fuel };
  }
}
