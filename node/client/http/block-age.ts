/**
 * Decides how old a block is, although the reader's clock may be off, be corrected, or stand still in sleep.
 *
 * A block has two ages, and the greater one counts:
 *
 * - Its *clock age* is the distance from the reader's clock. By default, that clock may be 70 s ahead.
 * - Its *elapsed age* is the time that the reader has seen pass, less the progress of the chain meanwhile.
 *   It needs no right clock, but it starts at 0 with the first verified block.
 *
 * `python/anwansi/client/block_age.py` has the same rules.
 */
import { stallMs } from '../../api-schema/schemas.ts';
import { spanText } from '../../base/text.ts';

/** With the default age of 20 s, a first answer may be 90 s behind the reader's clock. */
const clockSlackMs = 70_000;
/** The chain may fall behind by 1% of the elapsed time, so that no drift of a clock adds up. */
const leastPace = 0.99;

/** The latest verified block, with its elapsed age and the reader's two clocks at its arrival. */
export type BlockSighting = {
  readonly timeMs: number;
  readonly ageMs: number;
  readonly wallMs: number;
  readonly monotonicMs: number;
};

export type BlockAge = {
  readonly limitMs: number;
  /** The time until the block is stale. */
  readonly leftMs: number;
  /** What to tell the user once it is, as the rest of a sentence about the node. */
  readonly reason: string;
  /** True if only the reader's clock makes the block too old. */
  readonly isByClock: boolean;
};

function elapsedAgeMs(last: BlockSighting | null, timeMs: number): number {
  if (last === null) return 0;
  const spans = [performance.now() - last.monotonicMs, Date.now() - last.wallMs];
  // The clocks disagree after sleep or a correction. That ages the known blocks, but not a new one.
  const passedMs = timeMs > last.timeMs ? Math.min(...spans) * leastPace : Math.max(...spans);
  return Math.max(0, last.ageMs + passedMs - (timeMs - last.timeMs));
}

/** Takes the time of a verified block. A node's mere claim could make all other blocks look old. */
export function sightingAfter(last: BlockSighting | null, timeMs: number): BlockSighting {
  if (last !== null && timeMs <= last.timeMs) return last;
  const ageMs = elapsedAgeMs(last, timeMs);
  return { timeMs, ageMs, wallMs: Date.now(), monotonicMs: performance.now() };
}

/** What a node says about itself. */
export type NodeState =
  | { readonly kind: 'unknown' | 'synced' | 'catching-up' }
  | { readonly kind: 'syncing' | 'stalled'; readonly code: string };

/** @param maxAgeMs - A limit that the caller has chosen gets no slack for the clock. */
export function blockAge(
  last: BlockSighting | null,
  timeMs: number,
  node: NodeState,
  maxAgeMs?: number,
): BlockAge {
  const elapsedMs = elapsedAgeMs(last, timeMs);
  const offMs = Date.now() - timeMs;
  const isDefault = maxAgeMs === undefined;
  const clockMs = isDefault ? forgivenMs(offMs, node) : offMs;
  const limitMs = maxAgeMs ?? stallMs;
  const isStalled = isDefault && node.kind === 'stalled';
  const leftMs = isStalled ? 0 : limitMs - Math.max(elapsedMs, clockMs);
  const isByClock = elapsedMs < limitMs && clockMs >= limitMs;
  const old = `serves a block that is ${spanText(Math.max(elapsedMs, isByClock ? offMs : 0))} old`;
  return { limitMs, leftMs, isByClock, reason: old + causeText(node, isByClock) };
}

/** The default clock age. Only a clock that agrees with the block can overrule a node that doubts itself. */
function forgivenMs(offMs: number, node: NodeState): number {
  return 'code' in node ? Math.abs(offMs) : offMs - clockSlackMs;
}

function causeText(node: NodeState, isByClock: boolean): string {
  if ('code' in node) return `, and reports that it is not current (${node.code})`;
  if (node.kind === 'catching-up')
    return ', because chain time is catching up after an outage; to read meanwhile, raise --max-age or maxAgeMs';
  if (!isByClock) return '';
  return node.kind === 'unknown'
    ? " by this computer's clock, so either the node is behind or that clock is ahead"
    : " by this computer's clock, but reports that it is current, so that clock is probably ahead";
}
