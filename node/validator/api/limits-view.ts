/** The limits of the network as the API shows them, with the open votes to change them. */
import {
  electorateOf,
  limitChangeDetails,
  limitProposals,
} from '../../../protocol/ledger/epochs/limit-motions.ts';
import { limitsOf } from '../../../protocol/ledger/limits.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import type { LimitsView } from '../../api-schema/limits-view.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';

export function limitsViewOf({ rules, state }: AnwansiNode): LimitsView {
  const { header, map } = state().final;
  const cursor = new StateCursor(map);
  const { tableBytes, leastFee, issued, passed, last } = limitsOf(cursor, rules);
  const limits = { tableBytes, leastFee: `${leastFee}`, issued: `${issued}`, at: header.height };
  if (!rules.features.limitMotions) return limits;
  const electorate = electorateOf(cursor, rules.genesis);
  const proposals = limitProposals(cursor, electorate, header.timeMs).map(({ change, seats }) => ({
    change: limitChangeDetails(change),
    seats,
  }));
  const motions = {
    next: passed + 1,
    last: last && limitChangeDetails(last),
    needed: electorate.needed,
    proposals,
  };
  return { ...limits, motions };
}
