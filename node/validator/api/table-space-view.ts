/** How much of the limit on all tables is used, and how long the rest will last. */
import { limitsOf } from '../../../protocol/ledger/limits.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { tableStore } from '../../../protocol/ledger/tables/store.ts';
import type { StateMap } from '../../../protocol/merkle/map.ts';
import type { TableSpace } from '../../api-schema/schemas.ts';
import { tableSpaceText } from '../../api-schema/table-space-text.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';

/** Early enough to switch the rules, and to vote for more space. The alert in `packaging/alerts.yml` has the same values. */
const warningAt = { days: 90, share: 0.9 };

export function usedTableBytes(map: StateMap): number {
  return tableStore(new StateCursor(map)).bytes().get() ?? 0;
}

/** @param bytesPerDay - The recent growth of all tables; null if it is not known. */
export function tableSpaceOf(node: AnwansiNode, bytesPerDay: number | null): TableSpace {
  const { map } = node.state().final;
  const limitBytes = limitsOf(new StateCursor(map), node.rules).tableBytes;
  const usedBytes = usedTableBytes(map);
  const daysLeft = bytesPerDay ? Math.floor((limitBytes - usedBytes) / bytesPerDay) : null;
  const space = { usedBytes, limitBytes, bytesPerDay, daysLeft };
  const isLow =
    usedBytes > warningAt.share * limitBytes || (daysLeft !== null && daysLeft < warningAt.days);
  const warning = isLow ? `The space for tables is running out: ${tableSpaceText(space)}.` : null;
  return { ...space, warning };
}
