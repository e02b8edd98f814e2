/** The health checks of certificate lanes: seats that are always passed over, and results that differ. */
import type { Finding } from '../../api-schema/schemas.ts';
import { seatsText, spanText } from '../../base/text.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { isAlwaysPassedOver, type SeatTurns } from '../runtime/stats/lane-turns.ts';

/** A result that differs is reported for this long, so that the operator still finds it after a night. */
export const differingMs = 24 * 3_600_000;
/** Counts are given for this many seats. */
const detailedSeatCountMax = 4;

export const differingRemedy =
  'Check the memory and the disk of this computer, and that it runs an unmodified release. If other operators see this warning too, keep your data directories, and see docs/operating/monitoring.md, “Validators that are passed over or outvoted”.';

type NumberedTurns = SeatTurns & { readonly seat: number };

/** Only warnings, because the node stays useful. Empty on a healthy network, and before rules 7. */
export function laneFindings(
  node: Pick<AnwansiNode, 'seat' | 'turns'>,
  nowMs: number,
): readonly Finding[] {
  const { seats, differing } = node.turns();
  const all = seats.map((turns, seat) => ({ ...turns, seat }));
  const own = all.find(({ seat }) => seat === node.seat);
  const others = all.filter((turns) => turns !== own);
  const isRecent = (event: { readonly timeMs: number } | null | undefined): boolean =>
    event != null && nowMs - event.timeMs <= differingMs;
  const latestText = ({ job, timeMs }: NonNullable<SeatTurns['outvoted']>): string =>
    `most recently ${spanText(Math.max(0, nowMs - timeMs))} ago, in job ${job}`;
  const findings: Omit<Finding, 'state'>[] = [];

  if (own !== undefined && isAlwaysPassedOver(own))
    findings.push({
      name: 'own votes',
      cause: `This seat is always passed over: no certificate has had its vote in its last ${own.missed} lanes.`,
      consequence: 'Other validators do its work on tables, and earn its fees.',
      remedy:
        'Check the load of this computer, its connection to the other validators, and its log. The warning ends with the next vote that counts.',
    });

  // After a restart, the chain can show a dissent that this process has not noticed itself.
  const ownDissent =
    differing ?? (own?.outvoted && { ...own.outvoted, count: own.counts.outvoted });
  if (ownDissent && isRecent(ownDissent))
    findings.push({
      name: 'own results',
      cause: `This seat’s result differed from the accepted one in ${lanesText(ownDissent.count)}, ${latestText(ownDissent)}.`,
      consequence:
        'Either this node computes wrong results, or more validators have colluded than the table allows for.',
      remedy: differingRemedy,
    });

  const passedOver = others.filter(isAlwaysPassedOver);
  if (passedOver.length > 0)
    findings.push({
      name: 'other votes',
      cause: causeText(
        'Certificates always pass over',
        passedOver,
        ({ missed }) => `has no vote in its last ${missed} lanes`,
      ),
      consequence: 'Other validators do that work, so the network tolerates fewer further faults.',
      remedy:
        'Ask the operators of these seats to run `anwansi node doctor`. Their nodes may be down, slow or far away.',
    });

  const outvoted = others.filter((turns) => isRecent(turns.outvoted));
  if (outvoted.length > 0)
    findings.push({
      name: 'other results',
      cause: causeText(
        'Certificates have outvoted',
        outvoted,
        ({ counts, outvoted }) =>
          `signed a result that was not accepted in ${lanesText(counts.outvoted)}, ${latestText(outvoted!)}`,
      ),
      consequence:
        'An outvoted validator is faulty or dishonest, unless more validators have colluded than the table allows for.',
      remedy:
        'Ask the operators of these seats to run `anwansi node doctor`. If it continues, consider expelling them.',
    });
  return findings.map((finding) => ({ ...finding, state: 'warning' }));
}

function lanesText(count: number): string {
  return count === 1 ? '1 lane' : `${count} lanes`;
}

function causeText(
  start: string,
  found: readonly NumberedTurns[],
  detail: (turns: SeatTurns) => string,
): string {
  const details = found
    .slice(0, detailedSeatCountMax)
    .map((turns) => `Seat ${turns.seat} ${detail(turns)}.`);
  return [`${start} ${seatsText(found.map(({ seat }) => seat))}.`, ...details].join(' ');
}
