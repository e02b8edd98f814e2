/**
 * Remembers when chain time has jumped, so that a jump does not expire a table's earlier versions or its journal.
 *
 * Such data is dated in chain time, and is kept for a period of running time. The state has only the sum of all
 * jumps, so the node stores that sum whenever it changes. A change that it learns of late only keeps data longer.
 */
import { mark } from '../../../../protocol/assert.ts';
import { codec } from '../../../../protocol/codec/codec.ts';
import { list, type ShapeOf, struct, uint } from '../../../../protocol/codec/schema.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { timeMsMax } from '../../../../protocol/params.ts';
import type { Store } from '../../../base/interfaces.ts';

/** Earlier jumps count as part of the oldest one that is kept. */
const jumpCountMax = 256;
const jumpsKey = Uint8Array.of(252);
const timesShape = struct({ runningMs: uint(timeMsMax), skippedMs: uint(timeMsMax) });
const jumpsCodec = codec('jumps', 32 * jumpCountMax, list(timesShape, jumpCountMax));

/** The running time and the skipped time of a block. */
type BlockTimes = ShapeOf<typeof timesShape>;

/** How much chain time was skipped during the last `periodMs` of running time. */
export type SkippedWithin = (periodMs: number) => number;

export class JumpLog {
  readonly #store: Store;
  #jumps: readonly BlockTimes[] = [];
  #final: BlockTimes = { runningMs: 0, skippedMs: 0 };

  constructor(store: Store) {
    this.#store = store;
  }

  async restore(final: ChainState): Promise<void> {
    const bytes = await this.#store.get('meta', jumpsKey);
    this.#jumps = bytes === null ? [] : jumpsCodec.decode(bytes);
    await this.follow(final);
  }

  /** Takes effect at once. Resolves when a new jump is stored. */
  async follow({ header, map }: ChainState): Promise<void> {
    const skippedMs = new StateCursor(map).skippedMs();
    this.#final = { runningMs: header.timeMs - skippedMs, skippedMs };
    if (skippedMs === (this.#jumps.at(-1)?.skippedMs ?? 0)) return;
    this.#jumps = [...this.#jumps, this.#final].slice(-jumpCountMax);
    const value = jumpsCodec.encode(this.#jumps);
    await this.#store.batch([{ bucket: 'meta', key: jumpsKey, value }], { durable: false });
  }

  /** @see spec/protocol/storage.md B25 */
  readonly skippedWithin: SkippedWithin = (periodMs) => {
    mark('B25');
    const { runningMs, skippedMs } = this.#final;
    const earlier = this.#jumps.findLast((jump) => jump.runningMs <= runningMs - periodMs);
    return skippedMs - (earlier?.skippedMs ?? 0);
  };
}
