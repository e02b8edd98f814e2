/**
 * Detects headers that no chain can have reached yet.
 *
 * Votes for such a header conflict with no other votes, so a quorum risks no bond by signing one.
 */
import { mark } from '../assert.ts';
import type { Genesis } from '../ledger/genesis.ts';
import type { Header } from '../ledger/header.ts';
import { featuresOf, versionAt } from '../versions.ts';

/** How far a reader's clock may lag behind the clocks of the seats. */
export const readerSlackMs = 5 * 60_000;

/**
 * Whether chain time can have jumped up to this header. In epoch 0, a network can switch only to rules 8.
 * @see spec/protocol/time.md V108
 */
export function mayFollowJump(
  header: Pick<Header, 'epoch' | 'version'>,
  genesis: Genesis,
): boolean {
  mark('V108');
  const { anyBlockSwitch, timeJumps } = featuresOf(versionAt(header, genesis));
  return header.epoch > 0 || anyBlockSwitch ? timeJumps : featuresOf(genesis.version).timeJumps;
}

/**
 * Why no chain from this genesis can have this header, regardless of the clock; null if it can.
 * @see spec/protocol/receipt.md V79
 */
export function whyImpossible(
  header: Pick<Header, 'height' | 'epoch' | 'timeMs' | 'version'>,
  genesis: Genesis,
): string | null {
  const { height, epoch, timeMs } = header;
  const { timeMs: startMs, epochMs = 0, parameters } = genesis;
  const ageMs = timeMs - startMs;
  const because =
    ageMs > height * parameters.stepMaxMs && !mayFollowJump(header, genesis)
      ? `has a timestamp that is too late for a chain of ${height} blocks`
      : epoch > height || epoch * epochMs > ageMs
        ? `claims epoch ${epoch}, which cannot have started by its timestamp`
        : null;
  if (because !== null) mark('V79');
  return because;
}

/**
 * Whether a chain time is ahead of the reader's clock; false if the reader has no clock.
 * @see spec/protocol/receipt.md V80
 */
export function isFuture(timeMs: number, { parameters }: Genesis, nowMs?: number): boolean {
  if (nowMs === undefined || timeMs <= nowMs + parameters.clockSlackMs + readerSlackMs)
    return false;
  mark('V80');
  return true;
}
