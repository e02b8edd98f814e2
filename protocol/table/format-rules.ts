/** What each format of tables must provide. */
import type { TableFormat } from './encoding/format.ts';
import type { GroupLog } from './encoding/orders.ts';
import type { PageLimits } from './encoding/page.ts';
import type {
  FailedPart,
  Gathered,
  GatherInput,
  InFormat,
  PartOutput,
  RoundInput,
} from './encoding/rounds.ts';
import type { GroupRows } from './group-rows.ts';
import type { TableWork } from './host.ts';
import type { GatherMeter } from './messages.ts';
import type { PartTally } from './part.ts';
import type { GroupTransactions } from './transact/order.ts';

/** `Output` is what the step of one part makes. Only tests change `limits`, to get many pages from few rows. */
export type FormatRules<Format extends TableFormat, Output = PartOutput> = {
  /** The rows on which a group runs. `transactions` is null if the group cannot run any. */
  openGroup(
    log: GroupLog,
    limits: PageLimits,
  ): TableWork<{ readonly rows: GroupRows; readonly transactions: GroupTransactions | null }>;
  gather(
    input: InFormat<GatherInput, Format>,
    meter: GatherMeter,
    limits: PageLimits,
  ): TableWork<Gathered>;
  stepPart(
    cid: Uint8Array,
    round: InFormat<RoundInput, Format>,
    tally: PartTally,
    limits: PageLimits,
  ): TableWork<Output>;
  /** The value of a lane. @throws CodecError if it is too large */
  encodeParts(values: readonly PartValue<Output>[]): Uint8Array;
};

export type PartValue<Output = PartOutput> =
  | (Output & { readonly kind: 'done'; readonly part: number })
  | FailedPart;
