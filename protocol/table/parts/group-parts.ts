/** Makes the parts of one group for its host, and hands their records to the serial run. */
import { assert } from '../../assert.ts';
import type { Paced } from '../../pace.ts';
import { largeGroupLimits, type TableOrder } from '../encoding/orders.ts';
import type { GroupProfile } from '../encoding/profile.ts';
import type { TransactRows } from '../host.ts';
import { type GroupPart, type PartsReply, type TableWork, unlessFailed } from '../host.ts';
import { largeOrderLimits } from '../limits.ts';
import type { OrderCalls, SequenceTerms } from '../transact/sequence.ts';
import type { TrieView } from '../trie/view.ts';
import { type CallDivision, partsOfLane } from './division.ts';
import type { PartOrder } from './part.ts';
import { Profiler } from './profile.ts';
import { noRecord } from './record.ts';

/** The parts share this for their rows, and again for their records. With their line feeds, those fit into 16 MiB. */
export const partsBytesMax = 15 * 1024 * 1024;

/** What the parts need from the transactions of their group. */
export type PartSource = {
  readonly table: Uint8Array;
  readonly view: TrieView;
  readonly terms: SequenceTerms;
  /** @throws TableFault if the order's lines are malformed */
  readonly callsOf: (order: TableOrder) => TableWork<OrderCalls>;
  /** New rows without any writes, on the group's starting version. */
  readonly openRows: () => TransactRows;
};

export class GroupParts {
  readonly #orders: readonly TableOrder[];
  readonly #division: CallDivision;
  readonly #source: PartSource;
  readonly #profiler = new Profiler();
  /** For each part, how many of its records earlier orders have taken. */
  readonly #taken: number[];
  /** The places of the orders whose lines are malformed, so that only one part has to parse them. */
  readonly #malformed = new Set<number>();
  #reply: PartsReply | undefined;

  constructor(orders: readonly TableOrder[], division: CallDivision, source: PartSource) {
    this.#orders = orders;
    this.#division = division;
    this.#source = source;
    this.#taken = division.sizes.map(() => 0);
  }

  /** Lets the host run any parts, or get their records from others. Call this before the first order. */
  *offer(): TableWork<void> {
    this.#reply = yield* this.#ask([...this.#division.sizes.keys()], false);
  }

  /** The records of a lane's parts, one part after another. */
  *recordLane(lanes: number, lane: number): TableWork<readonly string[]> {
    const own = partsOfLane(this.#division.sizes.length, lanes, lane);
    const reply = yield* this.#ask(own, true);
    return own.flatMap((_, at) => {
      const records = reply?.records[at];
      assert(records != null, 'a host runs the parts that are required, or abstains');
      return records;
    });
  }

  *#ask(parts: readonly number[], isRequired: boolean): TableWork<PartsReply | undefined> {
    const { sizes } = this.#division;
    return (yield {
      kind: 'parts',
      table: this.#source.table,
      view: this.#source.view,
      isRequired,
      parts: parts.map((part) => ({ calls: sizes[part]!, open: () => this.#open(part) })),
    }) as PartsReply | undefined;
  }

  *#open(part: number): ReturnType<GroupPart['open']> {
    const { partsOfLines, sizes, calls } = this.#division;
    const orders: PartOrder[] = [];
    for (const [place, parts] of partsOfLines.entries()) {
      if (!parts.includes(part)) continue;
      const own: number[] = [];
      for (let at = 0; at < parts.length; at++) if (parts[at] === part) own.push(at);
      const whole = yield* this.#callsAt(place);
      const count = own.length;
      if (whole === null) orders.push({ context: '', lines: [], fuel: 0n, limit: 0n, count });
      else {
        const limit = (whole.limit * BigInt(count)) / BigInt(parts.length);
        orders.push({ ...whole, lines: own.map((at) => whole.lines[at]!), limit, count });
      }
    }
    const { terms, openRows } = this.#source;
    const shareOf = (all: bigint): bigint => (all * BigInt(sizes[part]!)) / BigInt(calls);
    const bytesOf = (all: number): number => Number(shareOf(BigInt(all)));
    const task = {
      ...terms,
      kind: 'part',
      orders,
      groupFuel: shareOf(largeGroupLimits.fuel),
      fuelMax: shareOf(largeGroupLimits.fuel + largeOrderLimits.fuel),
      bytes: bytesOf(partsBytesMax),
      spare: { fuel: shareOf(terms.spare.fuel), bytes: bytesOf(terms.spare.bytes) },
    } as const;
    return { task, rows: openRows() };
  }

  /** Null if the order is malformed. */
  *#callsAt(place: number): TableWork<OrderCalls | null> {
    if (this.#malformed.has(place)) return null;
    const calls = yield* unlessFailed(this.#source.callsOf(this.#orders[place]!));
    if (!('failure' in calls)) return calls;
    this.#malformed.add(place);
    return null;
  }

  isDivided(place: number): boolean {
    return this.#division.partsOfLines[place]!.length > 0;
  }

  /** The records of an order's lines; undefined if there are none. Call this once for each order, in turn. */
  takeRecords(place: number): readonly string[] | undefined {
    const records = this.#reply?.records;
    if (!this.isDivided(place) || !records?.some((some) => some !== null)) return undefined;
    return Array.from(
      this.#division.partsOfLines[place]!,
      (part) => records[part]?.[this.#taken[part]!++] ?? noRecord,
    );
  }

  /** Call this once for each order whose messages have run, in turn. */
  noteOrder(place: number, footprints: readonly string[]): Paced<void> {
    return this.#profiler.add(this.#division.partsOfLines[place]!, footprints);
  }

  /** Null if no divided order has run. */
  *profile(): Paced<GroupProfile | null> {
    const profile = yield* this.#profiler.finish();
    if (profile !== null) this.#reply?.noteProfile?.(profile);
    return profile;
  }
}
