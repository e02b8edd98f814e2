/**
 * Renewed checkpoints: what a reader has learned about the seats since the genesis.
 *
 * Seats that have left have nothing at stake, and anyone who collects their keys can sign another
 * history. A *renewal* pins each change of the seats up to some epoch, so that no other succession
 * is accepted. Former seats can still sign anything about their own time: a policy with `recent`
 * rejects their files.
 *
 * If the checkpoint was so old that its seats may have left, the file that renews it could itself be
 * such a forgery. That renewal is *unconfirmed*: the reader keeps getting the warnings of the old
 * checkpoint until a file from a second source shows the same succession.
 */
import { assert, mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { epochCodec, heldEpochCount } from '../../ledger/epoch-record.ts';
import { type Genesis, genesisCodec } from '../../ledger/genesis.ts';
import { isFuture, mayFollowJump, whyImpossible } from '../chain-time.ts';
import type { Receipt } from '../job/receipt.ts';
import type { Checkpoint, Renewal } from './trust.ts';

/** The part of a receipt or state proof that shows which seats signed it. */
export type SignedHistory = Pick<Receipt, 'final' | 'handovers'>;

export function renewalOf({ final: { epoch, timeMs }, handovers = [] }: SignedHistory): Renewal {
  const changes = handovers.map(({ header, epoch: entry }) => ({
    after: header.epoch,
    seats: epochCodec.decode(entry).next,
  }));
  return { epoch, timeMs, changes };
}

/** The part of a renewal that does not depend on a single source. */
export function confirmedRenewal(renewed: Renewal | undefined): Renewal | undefined {
  if (renewed?.confirmed === undefined) return renewed;
  const { epoch, timeMs } = renewed.confirmed;
  return { epoch, timeMs, changes: renewed.changes.filter(({ after }) => after < epoch) };
}

/**
 * Whether a header is in the checkpoint's epoch, but more than a whole epoch later. A jump of chain time
 * extends its epoch, so the checkpoint would otherwise be stale until that epoch ends.
 * @see spec/protocol/time.md V109
 */
export function hasOutlastedEpoch(
  { renewed }: { readonly renewed?: Pick<Renewal, 'epoch' | 'timeMs'> | undefined },
  header: SignedHistory['final'],
  genesis: Genesis,
): boolean {
  const { epochMs = 0 } = genesis;
  const { epoch, timeMs } = renewed ?? { epoch: 0, timeMs: genesis.timeMs };
  if (epochMs === 0 || header.epoch !== epoch || !mayFollowJump(header, genesis)) return false;
  mark('V109');
  return header.timeMs > timeMs + epochMs;
}

/**
 * Moves a checkpoint forward to the epoch of a file. Returns the same object if that epoch is not
 * later and no jump of chain time has extended it, or if it cannot have begun. If the checkpoint was more than two epochs old, the renewal is
 * unconfirmed until {@link confirmTrust} is called with a file from another source.
 * @param verified - A receipt or state proof that was verified with this checkpoint.
 * @param nowMs - The reader's clock, `Date.now()`. Without it, the time of the file is used.
 * @see spec/protocol/receipt.md V75, V96
 */
export function renewTrust(
  trust: Checkpoint,
  verified: SignedHistory & Partial<Pick<Receipt, 'genesis'>>,
  nowMs?: number,
): Checkpoint {
  assert(sameBytes(verified.final.network, trust.network), 'a verified file is of this network');
  const { final, genesis: carried } = verified;
  const genesis = carried === undefined ? null : genesisCodec.decode(carried);
  const isLaterEpoch = final.epoch > (trust.renewed?.epoch ?? 0);
  if (!isLaterEpoch && (genesis === null || !hasOutlastedEpoch(trust, final, genesis)))
    return trust;
  if (genesis !== null && (whyImpossible(final, genesis) || isFuture(final.timeMs, genesis, nowMs)))
    return trust;
  mark('V75');
  const renewed = renewalOf(verified);
  const { epoch, timeMs } = confirmedRenewal(trust.renewed) ?? {
    epoch: 0,
    timeMs: genesis?.timeMs ?? 0,
  };
  // Under a `recent` policy, the file would not have verified if the checkpoint were too old.
  const wereBondsHeld =
    trust.policy.recent === true ||
    (genesis !== null && (nowMs ?? final.timeMs) <= timeMs + heldEpochCount * genesis.epochMs!);
  if (wereBondsHeld) return { ...trust, renewed };
  mark('V96');
  return { ...trust, renewed: { ...renewed, confirmed: { epoch, timeMs } } };
}

/**
 * Confirms a renewal up to the epoch of a file. Returns the same object if that confirms nothing new.
 * @param verified - A receipt or state proof that was verified with this checkpoint. It must come from
 * a source that is independent of the one that renewed the checkpoint; only the caller can know that.
 * @see spec/protocol/receipt.md V97
 */
export function confirmTrust(trust: Checkpoint, verified: SignedHistory): Checkpoint {
  assert(sameBytes(verified.final.network, trust.network), 'a verified file is of this network');
  const { epoch, timeMs } = verified.final;
  if (trust.renewed?.confirmed === undefined) return trust;
  const coversRenewal = epoch >= trust.renewed.epoch && timeMs >= trust.renewed.timeMs;
  if (epoch <= trust.renewed.confirmed.epoch && !coversRenewal) return trust;
  mark('V97');
  const { confirmed: _, ...renewed } = trust.renewed;
  if (epoch >= renewed.epoch) return { ...trust, renewed };
  return { ...trust, renewed: { ...renewed, confirmed: { epoch, timeMs } } };
}

/**
 * Whether two renewals can belong to the same chain.
 * @see spec/protocol/receipt.md V76
 */
export function isOneSuccession(one: Renewal, other: Renewal): boolean {
  const early = one.epoch <= other.epoch ? one : other;
  const late = early === one ? other : one;
  return (
    early.changes.every(({ after, seats }, at) => {
      const same = late.changes[at];
      return same?.after === after && sameBytes(same.seats, seats);
    }) && late.changes.slice(early.changes.length).every(({ after }) => after >= early.epoch)
  );
}

/** Why a file with valid handovers contradicts a checkpoint; null if it does not. */
export function otherSuccession(
  { renewed }: { readonly renewed?: Renewal | undefined },
  file: SignedHistory,
): string | null {
  if (renewed === undefined || isOneSuccession(renewed, renewalOf(file))) return null;
  mark('V76');
  const common = Math.min(renewed.epoch, file.final.epoch);
  return `the file and your trust file disagree on how the validators changed up to epoch ${common}`;
}

/**
 * Why a reader who requires recent seats cannot rely on a file's signers; null if the reader can.
 * @see spec/protocol/receipt.md V77, V78
 */
export function staleSeats(
  { renewed, policy }: Checkpoint,
  { handovers = [] }: SignedHistory,
  { epochMs = 0, timeMs }: Genesis,
  nowMs: number | undefined,
): { readonly code: string; readonly because: string } | null {
  if (policy.recent !== true || epochMs === 0) return null;
  const confirmed = confirmedRenewal(renewed);
  if (nowMs === undefined || nowMs > (confirmed?.timeMs ?? timeMs) + heldEpochCount * epochMs) {
    mark('V77');
    const age =
      nowMs === undefined
        ? 'its age cannot be checked without a clock'
        : 'its validators may have withdrawn their bonds; get a current trust file';
    const because = `your policy requires recent validators, but your trust file is from epoch ${confirmed?.epoch ?? 0} and ${age}`;
    return { code: 'AUDIT_TRUST_STALE', because };
  }
  const change = renewed?.changes[handovers.length];
  if (change === undefined) return null;
  mark('V78');
  const because =
    'your policy requires recent validators, but the set that signed this file changed after ' +
    `epoch ${change.after}; ask a node to issue the file again`;
  return { code: 'AUDIT_FORMER_SEATS', because };
}
