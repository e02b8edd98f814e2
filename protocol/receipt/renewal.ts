/**
 * Renewed checkpoints: what a reader has learned about the seats since the genesis.
 *
 * Seats that have left have nothing at stake, and whoever collects their keys can sign another
 * history. A *renewal* pins each change of the seats up to some epoch, so that no other succession
 * is accepted. Former seats can still sign anything about their own time: a policy with `recent`
 * does not take their word.
 */
import { assert, mark } from '../assert.ts';
import { sameBytes } from '../brand.ts';
import { epochCodec, heldEpochCount } from '../ledger/epochs/epoch.ts';
import { type Genesis, genesisCodec } from '../ledger/genesis.ts';
import { isFuture, whyImpossible } from './chain-time.ts';
import type { Receipt } from './receipt.ts';
import type { Checkpoint, Renewal } from './trust.ts';

/** The part of a receipt or state proof that says which seats signed it. */
export type SignedHistory = Pick<Receipt, 'final' | 'handovers'>;

function renewalOf({ final: { epoch, timeMs }, handovers = [] }: SignedHistory): Renewal {
  const changes = handovers.map(({ header, epoch: entry }) => ({
    after: header.epoch,
    seats: epochCodec.decode(entry).next,
  }));
  return { epoch, timeMs, changes };
}

/**
 * Moves a checkpoint forward to the epoch of a file. Returns the same object if that is no later one,
 * or cannot have begun.
 * @param verified - A receipt or state proof that was verified with this checkpoint.
 * @param nowMs - The reader's clock, `Date.now()`, if the audit had none.
 * @see spec/protocol/receipt.md V75
 */
export function renewTrust(
  trust: Checkpoint,
  verified: SignedHistory & Partial<Pick<Receipt, 'genesis'>>,
  nowMs?: number,
): Checkpoint {
  assert(sameBytes(verified.final.network, trust.network), 'a verified file is of this network');
  if (verified.final.epoch <= (trust.renewed?.epoch ?? 0)) return trust;
  const { final, genesis: carried } = verified;
  const genesis = carried === undefined ? null : genesisCodec.decode(carried);
  if (genesis !== null && (whyImpossible(final, genesis) || isFuture(final.timeMs, genesis, nowMs)))
    return trust;
  mark('V75');
  return { ...trust, renewed: renewalOf(verified) };
}

/**
 * Why a file with valid handovers contradicts a checkpoint; null if it does not.
 * @see spec/protocol/receipt.md V76
 */
export function otherSuccession({ renewed }: Checkpoint, file: SignedHistory): string | null {
  if (renewed === undefined) return null;
  const told = renewalOf(file);
  const common = Math.min(renewed.epoch, told.epoch);
  const [early, late] = renewed.epoch === common ? [renewed, told] : [told, renewed];
  const agrees =
    early.changes.every(({ after, seats }, at) => {
      const other = late.changes[at];
      return other?.after === after && sameBytes(other.seats, seats);
    }) && late.changes.slice(early.changes.length).every(({ after }) => after >= common);
  if (agrees) return null;
  mark('V76');
  return `up to epoch ${common}, its seats did not change as the trust file says`;
}

/**
 * Why a reader who asks for recent seats cannot rely on those that signed a file; null if he can.
 * @see spec/protocol/receipt.md V77, V78
 */
export function staleSeats(
  { renewed, policy }: Checkpoint,
  { handovers = [] }: SignedHistory,
  { epochMs = 0, timeMs }: Genesis,
  nowMs: number | undefined,
): { readonly code: string; readonly because: string } | null {
  if (policy.recent !== true || epochMs === 0) return null;
  if (nowMs === undefined || nowMs > (renewed?.timeMs ?? timeMs) + heldEpochCount * epochMs) {
    mark('V77');
    const age = nowMs === undefined ? 'no clock tells its age' : 'its bonds may be free by now';
    const because = `the trust file is of epoch ${renewed?.epoch ?? 0}, and ${age}`;
    return { code: 'AUDIT_TRUST_STALE', because };
  }
  const change = renewed?.changes[handovers.length];
  if (change === undefined) return null;
  mark('V78');
  const because = `it is signed by the seats of epoch ${change.after}, and they have changed since`;
  return { code: 'AUDIT_FORMER_SEATS', because };
}
