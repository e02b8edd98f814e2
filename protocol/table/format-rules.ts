/** What each format of tables must provide, and what their implementations share. */
import type { Codec } from '../codec/codec.ts';
import { CodecError } from '../codec/error.ts';
import type { TableFormat } from './encoding/format.ts';
import type { GroupLog } from './encoding/orders.ts';
import type { PageLimits } from './encoding/page.ts';
import {
  callBaseFuel,
  type FailedPart,
  type Gathered,
  type GatherInput,
  type InFormat,
  type RoundInput,
} from './encoding/rounds.ts';
import { tableFailure } from './failure.ts';
import type { GroupRows } from './group-rows.ts';
import { type TableWork, unlessFailed } from './host.ts';
import type { GatherMeter } from './messages.ts';
import { newPartTally, type PartTally } from './part.ts';
import type { GroupTransactions } from './transact/order.ts';

/** Only tests pass `limits`, to get many pages from few rows. */
export type FormatRules<Format extends TableFormat> = {
  /** The rows on which a group runs. `transactions` is null if the group cannot run any. */
  openGroup(
    log: GroupLog,
    limits?: PageLimits,
  ): TableWork<{ readonly rows: GroupRows; readonly transactions: GroupTransactions | null }>;
  gather(
    input: InFormat<GatherInput, Format>,
    meter: GatherMeter,
    limits?: PageLimits,
  ): TableWork<Gathered>;
  stepParts(
    lane: LaneParts,
    round: InFormat<RoundInput, Format>,
    limits?: PageLimits,
  ): TableWork<SteppedLane>;
};

/** One item of a round: its number, and the content id of its part. */
export type NumberedPart = { readonly part: number; readonly cid: Uint8Array };
/** `onPart` is called after each part, so that the host can report its progress. */
export type LaneParts = {
  readonly parts: readonly NumberedPart[];
  readonly onPart: (() => void) | undefined;
};
export type SteppedLane = { readonly value: Uint8Array; readonly fuel: bigint };

type PartValue<Output> = (Output & { readonly kind: 'done'; readonly part: number }) | FailedPart;

/** Runs the parts of a lane in turn, and encodes their values. */
export function* stepLane<Output extends object>(
  { parts, onPart }: LaneParts,
  format: Codec<readonly PartValue<Output>[]>,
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
