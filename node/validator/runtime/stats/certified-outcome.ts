/** Describes what each seat has done in a certificate lane, and why it was paid or not. */
import type { CertifiedLane, CertifiedSlot } from '../../../../protocol/lane/certified/lane.ts';
import { rulesOfLane } from '../../../../protocol/ledger/job-record.ts';
import { orderOfLane } from '../../../../protocol/ledger/jobs/draw.ts';
import { certifiedEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import { type DutyStatus, dutyRowOf, type LaneOfJob } from './duty-row.ts';
import type { LaneObserver, ObservedLane } from './observed-lane.ts';

export const certifiedObserver: LaneObserver = {
  open: (cursor, at) => {
    const lane = certifiedEntry(cursor, at.id, at.number).get();
    return lane && observed(at, lane);
  },
  ended: ({ id, record, certified = [] }) =>
    certified.map((lane, number) => observed({ id, record, number }, lane)),
};

/** The chain names no seat of a lane until its certificate does. */
function observed(at: LaneOfJob, lane: CertifiedLane): ObservedLane {
  const slots = lane.slots.map((slot) => ({ ...slot, wave: 0, commit: null }));
  const waves = [{ base: lane.base }];
  return {
    state: { outcome: lane.outcome, waves, slots },
    acceptedClaim: lane.claim,
    firstSeats: ({ network, genesis }) => {
      if (lane.outcome !== 'open') return [];
      const { perLane } = rulesOfLane(at.id, at.record, genesis.parameters, at.number);
      return orderOfLane(at.record, at.number, network).slice(0, perLane);
    },
    verdicts: () => slots.map(({ verdict }) => verdict),
    isOverdue: () => false,
    paidSlots: () => slots.filter(({ isPaid }) => isPaid),
    dutyRows: (_parameters, seat, paid) =>
      slots
        .filter((slot) => slot.seat === seat)
        .map((slot) =>
          dutyRowOf(
            { ...at, lane: { waves, closed: lane.closed }, paid },
            slot,
            statusOf(lane, slot),
            slot.isPaid && at.record.fee === 0n ? 'what the orders pay is not listed here' : null,
          ),
        ),
  };
}

function statusOf({ closed }: CertifiedLane, { verdict, isPaid }: CertifiedSlot): DutyStatus {
  const certificate = `the certificate at height ${closed}`;
  switch (verdict) {
    case 'agreed':
      return [
        'counted',
        `its vote is in ${certificate}${isPaid ? '' : '; not paid: it stood in for another seat, in a block of its own'}`,
      ];
    case 'dissenting':
      return ['dissenting', `its answer differs from the one in ${certificate}`];
    case 'unproven':
      return [
        'dissenting',
        `it named the answer in ${certificate}, without a proof that it knew it`,
      ];
    case 'abstaining':
      return ['abstained', `${certificate} says that it could not run the lane`];
    case 'passed-over':
      return ['late', `it was passed over: ${certificate} has the votes of other seats`];
  }
}
