/** The certificates that a leader can put into its block. */
import { mark } from '../../assert.ts';
import { type Hex, hex, sameBytes } from '../../bytes.ts';
import type { BlockItem } from '../../ledger/block.ts';
import type { ChainState } from '../../ledger/chain.ts';
import { certifiedEntry } from '../../ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../ledger/state.ts';
import type { ReplicaState } from '../state.ts';
import type { Voting } from './state.ts';

/** Whether the next block on a chain could close a lane. */
export function canClose({ rules, draw, earlyBlock }: Voting, chain: ChainState): boolean {
  if (earlyBlock !== null && sameBytes(earlyBlock, chain.hash)) return true;
  const lane = certifiedEntry(new StateCursor(chain.map), rules.job, rules.lane).get();
  return lane?.outcome === 'open' && sameBytes(lane.drawId, draw.drawId);
}

/** @see spec/protocol/voting.md VT12 */
export function offeredCertificates(
  { votings }: ReplicaState,
  parent: ChainState,
): readonly BlockItem[] {
  return [...votings.lanes.values()].flatMap((voting) => {
    if (voting.certificate === null || !canClose(voting, parent)) return [];
    mark('VT12');
    return { kind: 'statement', signed: voting.certificate } as const;
  });
}

/** Whether our certificates would end a task in the next block on a chain. */
export function endsTask({ votings }: ReplicaState, chain: ChainState): boolean {
  if (votings.lanes.size === 0) return false;
  if (votings.ending?.chain === chain) return votings.ending.endsTask;
  const open = [...votings.lanes.values()].filter(
    (voting) => !voting.rules.isOptional && canClose(voting, chain),
  );
  const unfinished = new Set<Hex>(
    open.filter(({ certificate }) => certificate === null).map(({ rules }) => hex(rules.job)),
  );
  // One abstention ends the whole task.
  const ends = open.some(
    ({ rules, certificate }) =>
      certificate?.statement.result.kind === 'abstain' || !unfinished.has(hex(rules.job)),
  );
  votings.ending = { chain, endsTask: ends };
  return ends;
}
