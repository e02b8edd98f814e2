/** Runs and samples stages, each at most once, and as soon as its sources are done. */
import { type Hex, joinBytes } from '../../../../protocol/bytes.ts';
import { fuelCallMax, valueBytesMax } from '../../../../protocol/params.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { surveyText } from '../../reader/kernel.ts';
import {
  type RowOrder,
  type Stage,
  scannedTable,
  scanSegments,
  sourcesOf,
  stageParameters,
  stagesUpTo,
} from '../planner/stages/stage.ts';
import type { StageSizes } from './advice.ts';
import {
  addSums,
  fillerItem,
  type PieceSum,
  pieceCountMax,
  piecesOf,
  sumDigest,
  sumsOf,
} from './exchange.ts';
import type { ReadableItems, ScannedTable, StageHost } from './host.ts';
import {
  bytesOf,
  checkRoom,
  itemBytes,
  itemRoom,
  OversizeError,
  type PackedItem,
  packItems,
  partitionBytes,
  readItem,
  type StoredPiece,
  total,
} from './packing.ts';
import { estimateOf, hasOverflowed, type OutputEstimate, spaced } from './sample.ts';

export type FinishedStage<Proof> = {
  readonly jobs: readonly Proof[];
  readonly pieces: readonly StoredPiece[];
  readonly written: PieceSum;
  /** The value of the last stage. */
  readonly result?: Uint8Array | undefined;
};

const sampledItemCount = 5;
/** A sample refuses a query only if it exceeds the limit by this factor. */
const sampleMargin = 1.25;
/** The fuel that an item should use. The rest is for rows that cost more than the sampled ones. */
const itemFuelTarget = Number(fuelCallMax) / 4;
const noClaim = new Uint8Array();

export class StageExecutor<Proof> {
  readonly finished = new Map<Hex, FinishedStage<Proof>>();
  /** By the id without partitioning. */
  readonly estimates = new Map<Hex, OutputEstimate>();
  readonly #runs = new Map<Hex, Promise<FinishedStage<Proof>>>();
  readonly #samples = new Map<Hex, Promise<OutputEstimate>>();
  readonly #host: StageHost<Proof>;
  readonly #tables: readonly ScannedTable[];
  readonly #sizes: StageSizes;
  readonly #rowOrder: RowOrder;

  constructor(
    host: StageHost<Proof>,
    tables: readonly ScannedTable[],
    sizes: StageSizes,
    rowOrder: RowOrder,
  ) {
    this.#host = host;
    this.#tables = tables;
    this.#sizes = sizes;
    this.#rowOrder = rowOrder;
  }

  /** Runs the last stage, and all that it needs. @throws SqlError, OversizeError */
  async finish(last: Stage, claim: Uint8Array): Promise<Uint8Array> {
    await this.#foresee([last]);
    return (await this.#execute(last, claim)).result!;
  }

  /** Adds to `estimates`. The sources of these stages have to run for that. */
  async estimate(stages: readonly Stage[]): Promise<void> {
    await this.#foresee(stages);
    await Promise.all(
      stages.map(async (stage) => this.estimates.set(stage.contentId, await this.#sample(stage))),
    );
  }

  /** Waits for the jobs that a discarded plan has started. */
  async settle(): Promise<void> {
    await Promise.allSettled([...this.#samples.values(), ...this.#runs.values()]);
  }

  /** Refuses what the samples of scans show to be too large, before any of these stages is paid for. */
  async #foresee(stages: readonly Stage[]): Promise<void> {
    const waiting = stages.flatMap(stagesUpTo).filter(({ id }) => !this.#runs.has(id));
    const scans = waiting.filter(({ kind }) => kind === 'scan');
    const sizes = new Map(
      await Promise.all(
        scans.map(async (scan) => [scan.id, (await this.#sample(scan)).partitions] as const),
      ),
    );
    for (const stage of waiting)
      checkRoom(stage, ({ id }) => sizes.get(id) ?? [], sampleMargin * itemRoom);
  }

  readonly #piecesOf = ({ id }: Stage): readonly StoredPiece[] => this.finished.get(id)!.pieces;

  /** Runs the sources of a stage, and returns its parameters. */
  async #prepare(stage: Stage, claim: Uint8Array = noClaim): Promise<Uint8Array> {
    for (const source of sourcesOf(stage))
      if (!this.#runs.has(source.id)) this.#runs.set(source.id, this.#execute(source));
    await Promise.all(sourcesOf(stage).map(({ id }) => this.#runs.get(id)));
    checkRoom(
      stage,
      (source) => partitionBytes(this.#piecesOf(source), source.partitioning?.count ?? 1),
      itemRoom,
    );
    const broadcast = addSums(
      sourcesOf(stage, true).map(({ id }) => this.finished.get(id)!.written),
    );
    return stageParameters(stage, sumDigest(broadcast), claim);
  }

  /** `name` is set if these are the table's own items. */
  #scanItems(stage: Stage): ReadableItems & { readonly name?: string } {
    const table = this.#tables.find(({ name }) => name === scannedTable(stage))!;
    if (table.items === 0)
      return { items: 1, bytes: fillerItem.length, item: async () => fillerItem };
    if (this.#rowOrder === 'sorted' || table.items === 1) return table;
    const item = async (): Promise<Uint8Array> =>
      joinBytes(await Promise.all(Array.from({ length: table.items }, (_, at) => table.item(at))));
    return { items: 1, bytes: table.bytes, item };
  }

  #sample(stage: Stage): Promise<OutputEstimate> {
    if (!this.#samples.has(stage.id))
      this.#samples.set(
        stage.id,
        stage.kind === 'scan' ? this.#sampleScan(stage) : this.#sampleExchange(stage),
      );
    return this.#samples.get(stage.id)!;
  }

  async #sampleScan(stage: Stage): Promise<OutputEstimate> {
    const parameters = await this.#prepare(stage);
    const input = this.#scanItems(stage);
    const samples = spaced(input.items, sampledItemCount).map(async (index) => {
      const item = await input.item(index);
      return {
        value: await this.#host.tryItem(parameters, item),
        bytes: item.length,
        rows: surveyText(item).lines,
      };
    });
    return estimateOf(stage, await Promise.all(samples), input);
  }

  /**
   * The bytes of its own pieces that an item has fuel for. Each row may be compared with many broadcast
   * rows. One piece also pays for reading those, so the cost of a second piece decides.
   */
  async #affordableBytes(stage: Stage, parameters: Uint8Array): Promise<number> {
    const { item } = this.#sizes;
    const own = sourcesOf(stage, false).flatMap(this.#piecesOf);
    const broadcast = sourcesOf(stage, true).flatMap(this.#piecesOf);
    if (stage.partitionsRead > 0 || own.length < 2 || broadcast.length === 0) return item;
    const piece = own.reduce((a, b) => (b.length > a.length ? b : a));
    const fuelOf = async (pieces: readonly StoredPiece[]): Promise<number> => {
      let fuel = 0;
      await this.#host.tryItem(
        parameters,
        await readItem({ partitions: [], own: pieces, broadcast }),
        (used) => {
          fuel = Number(used);
        },
      );
      return fuel;
    };
    const bytesAt = (fuel: number): number => (piece.length * itemFuelTarget) / Math.max(1, fuel);
    const first = await fuelOf([piece]);
    if (bytesAt(first) >= Math.min(item, bytesOf(own))) return item;
    if (first > itemFuelTarget || 2 * piece.length + bytesOf(broadcast) > itemRoom)
      return piece.length;
    return Math.min(item, bytesAt((await fuelOf([piece, piece])) - first));
  }

  async #sampleExchange(stage: Stage): Promise<OutputEstimate> {
    const parameters = await this.#prepare(stage);
    const units = packItems(stage, this.#piecesOf, 0);
    const bytes = total(units.map(({ own }) => bytesOf(own)));
    // The output of a merge or a LIMIT does not grow with its item, so only a full item predicts it.
    const wanted =
      stage.kind === 'merge' || stage.steps.shape.mode === 'rows'
        ? this.#sizes.item
        : this.#sizes.sample;
    const room = Math.min(
      wanted,
      await this.#affordableBytes(stage, parameters),
      (itemRoom - bytesOf(units[0]!.broadcast)) * 0.7,
    );
    const some = spaced(
      units.length,
      Math.max(1, Math.floor((units.length * room) / (bytes + 1))),
    ).map((at) => units[at]!);
    const merged = {
      ...some[0]!,
      partitions: some.flatMap((unit) => unit.partitions),
      own: some.flatMap((unit) => unit.own),
    };
    const item = itemBytes(merged) <= itemRoom ? merged : some[0]!;
    const value = await this.#host.tryItem(parameters, await readItem(item));
    return estimateOf(stage, [{ value, bytes: bytesOf(item.own) }], {
      items: Math.ceil(bytes / this.#sizes.item),
      bytes,
    });
  }

  /** Runs a stage, and again with smaller items for as long as one of them writes too much. */
  async #execute(stage: Stage, claim?: Uint8Array): Promise<FinishedStage<Proof>> {
    const parameters = await this.#prepare(stage, claim);
    let finished =
      stage.kind === 'scan' ? await this.#runJobs(stage, parameters, this.#scanItems(stage)) : null;
    const read = bytesOf(sourcesOf(stage, false).flatMap(this.#piecesOf));
    const growth = Math.max(1, (this.estimates.get(stage.contentId)?.bytes ?? 0) / (read + 1));
    const affordable = await this.#affordableBytes(stage, parameters);
    let tried = 0;
    for (
      let target = Math.min(affordable, this.#sizes.item / growth);
      stage.kind !== 'scan' && finished === null && target >= 1;
      target /= 8
    ) {
      const items = packItems(stage, this.#piecesOf, target);
      if (items.length > tried) finished = await this.#runJobs(stage, parameters, itemsOf(items));
      tried = items.length;
    }
    if (finished === null)
      throw new OversizeError(
        [stage, ...sourcesOf(stage)],
        `a few rows grow to more than ${valueBytesMax / 2 ** 20} MiB in the stage "${stage.label}"; check that each join has a condition, or aggregate its rows`,
      );
    if (finished.written.count > pieceCountMax / 2n)
      throw new SqlError(
        'SQL_TOO_LARGE',
        `the stage "${stage.label}" writes more rows than an exchange can prove; filter or aggregate them first`,
      );
    this.finished.set(stage.id, finished);
    return finished;
  }

  /** Null if an item wrote more than a value can hold. */
  async #runJobs(
    stage: Stage,
    parameters: Uint8Array,
    input: ReadableItems & { readonly name?: string },
  ): Promise<FinishedStage<Proof> | null> {
    const isLast = stage.kind === 'last';
    const pieces: StoredPiece[][] = [];
    let written = addSums([]);
    let result: Uint8Array | undefined;
    let isComplete = true;
    const keep = async (index: number, bytes: Uint8Array): Promise<void> => {
      if (isLast) result = bytes;
      if (isLast || pieces[index] !== undefined) return;
      isComplete &&= !hasOverflowed(bytes);
      const ranges = isComplete ? piecesOf(bytes) : [];
      const value = ranges.length > 0 ? await this.#host.store(bytes) : null;
      if (pieces[index] !== undefined) return;
      written = addSums([written, sumsOf(bytes)!.written]);
      pieces[index] = ranges.map((range) => ({ ...range, value: value! }));
    };
    const jobs: Proof[] = [];
    for (const { first, count } of scanSegments(input.items)) {
      const job = {
        label: stage.label,
        parameters,
        isLast,
        items: count,
        bytes: Math.round((input.bytes * count) / input.items),
        item: (index: number) => input.item(first + index),
        ...(input.name !== undefined && { scan: { table: input.name, first } }),
      };
      jobs.push(await this.#host.runJob(job, (index, value) => keep(first + index, value)));
      if (!isComplete) return null;
    }
    return { jobs, pieces: pieces.flat(), written, result };
  }
}

function itemsOf(items: readonly PackedItem[]): ReadableItems {
  return {
    items: items.length,
    bytes: total(items.map(itemBytes)),
    item: (index) => readItem(items[index]!),
  };
}
