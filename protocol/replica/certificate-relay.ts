/**
 * Holds back a certificate that the other nodes will form by themselves.
 *
 * If every seat has cast a vote, a quorum of honest seats has gossiped it, so nobody needs our certificate.
 * Certificates would otherwise be almost half of a small network's messages.
 */
import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import type { Certificate, Vote } from '../consensus/message.ts';
import { isCollectorSize } from './presence.ts';
import type { ReplicaState } from './state.ts';

/** A certificate waits for at most the view timeout divided by this. */
const holdParts = 16;
/** An observer that is far behind drops votes, and needs a certificate at least once in this many views. */
const relayedViews = 16;

/**
 * Returns false if a new certificate must be published at once.
 * @see spec/protocol/replica.md R96
 */
export function holdCertificate(state: ReplicaState, certificate: Certificate): boolean {
  const { engine, ledger } = state.rules;
  const allVotesAreGossiped = !isCollectorSize(engine.seats);
  const mayWait = state.busy && certificate.kind !== 'skip';
  if (!allVotesAreGossiped || !mayWait || certificate.view % relayedViews === 0) return false;
  mark('R96');
  const missing = new Set(ledger.seats.keys());
  for (const seat of certificate.seats) missing.delete(seat);
  state.heldCertificates.set(certificate, { missing, sinceMs: state.now });
  return true;
}

/** Drops a held certificate if this vote is the last one for its subject. */
export function noteLateVote({ heldCertificates }: ReplicaState, vote: Vote): void {
  for (const [certificate, { missing }] of heldCertificates) {
    const { kind, epoch, view, block } = certificate;
    const isSameRound = kind === vote.kind && epoch === vote.epoch && view === vote.view;
    if (!isSameRound || !sameBytes(block, vote.block)) continue;
    missing.delete(vote.seat);
    if (missing.size === 0) heldCertificates.delete(certificate);
  }
}

/** Publishes the certificates whose last votes are overdue. Returns when the next one is due, if any. */
export function relayOverdueCertificates(
  { heldCertificates, rules, now }: ReplicaState,
  publish: (certificate: Certificate) => void,
): number | null {
  let nextAt: number | null = null;
  for (const [certificate, { sinceMs }] of heldCertificates) {
    const dueAt = sinceMs + Math.floor(rules.engine.viewTimeoutMs / holdParts);
    const isOfThisEpoch = certificate.epoch === rules.engine.epoch;
    if (isOfThisEpoch && sinceMs <= now && now < dueAt) nextAt ??= dueAt;
    else {
      heldCertificates.delete(certificate);
      publish(certificate);
    }
  }
  return nextAt;
}
