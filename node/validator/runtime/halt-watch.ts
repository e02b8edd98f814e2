/** Notices a halt that cannot end by itself, because too many seats are waiting for their restores. */
import { mark } from '../../../protocol/assert.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import type { Signer } from '../../../protocol/crypto/signature.ts';
import { seatsReporting, type VoteReport, voteReport } from '../../../protocol/replica/resume.ts';
import type { Network } from '../../base/interfaces.ts';
import { collectReports, signReport } from '../network/vote-reports.ts';
import type { Driver } from './driver.ts';

/** How long a block must be overdue before the seats are asked, and how often they are asked then. */
export const haltCheckMs = 5_000;

export type HaltWatch = {
  /** Asks all peers for new reports. */
  readonly reports: () => Promise<readonly VoteReport[]>;
  /** The seats that are being restored, if the others are not a quorum; otherwise null. */
  readonly blockingSeats: () => readonly number[] | null;
};

export type HaltWatchDeps = {
  readonly network: Pick<Network, 'peers' | 'request'>;
  readonly driver: Pick<Driver, 'state' | 'whenWritten'>;
  /** Signs only reports; null for an observer. */
  readonly keys: Signer | null;
  readonly isRestoring: boolean;
};

export type RunningHaltWatch = HaltWatch & {
  /** Answers a peer's request for a report. */
  readonly answer: (request: Uint8Array) => Promise<Uint8Array>;
  /** Asks the seats if a block is overdue. Call it every `haltCheckMs`. Never rejects. */
  readonly check: (nowMs: number) => Promise<void>;
};

/** @see spec/protocol/halt.md Y56 */
export function watchHalt({ network, driver, keys, isRestoring }: HaltWatchDeps): RunningHaltWatch {
  let found: { readonly height: number; readonly seats: readonly number[] } | null = null;
  const reports: HaltWatch['reports'] = () => collectReports(network, driver.state().rules.ledger);
  return {
    reports,
    blockingSeats: () => (found?.height === driver.state().finalRef.height ? found.seats : null),
    answer: async (request) =>
      keys === null
        ? new Uint8Array(0)
        : driver.whenWritten((state) => {
            const report = voteReport(state, keys.publicKey, isRestoring);
            return signReport(state.rules.ledger.network, request, report, keys);
          }),
    check: async (nowMs) => {
      const state = driver.state();
      const { seats, genesis } = state.rules.ledger;
      const { height } = state.finalRef;
      const waitedMs = Math.abs(nowMs - state.finalArrivedMs);
      if (waitedMs < genesis.parameters.heartbeatMs + haltCheckMs) return;
      mark('Y56');
      const own = keys === null ? [] : [voteReport(state, keys.publicKey, isRestoring)];
      const all = [...own, ...(await reports())];
      const restoring = seatsReporting(seats, all, ({ votes }) => votes === 'restoring');
      const isBlocked = seats.length - restoring.length < quorum(seats.length);
      found = isBlocked ? { height, seats: restoring } : null;
    },
  };
}
