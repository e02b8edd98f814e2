/** Reads and formats a node's index of administrative changes. */

import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { AdminChangeView, AdminLogPage } from '../../api-schema/admin-log-view.ts';
import type { ReportedFreshness } from '../../api-schema/schemas.ts';
import { quotedName } from '../../base/text.ts';
import type { PageOptions } from '../../client/http/http.ts';
import { nameOf } from '../../verifier/submitters.ts';
import { isSchedule, scheduleText } from '../../verifier/tables/schedule-origin.ts';
import { latestList, shortened } from './connect.ts';

export type AdminChanges = ReportedFreshness & {
  readonly verified: false;
  readonly firstHeight: number;
  readonly changes: readonly AdminChangeView[];
  /** Whether the limit left out older changes. */
  readonly truncated: boolean;
};

export async function readAdminChanges(
  ask: (page: PageOptions) => Promise<AdminLogPage>,
  limit: number,
): Promise<AdminChanges> {
  let firstHeight = 0;
  const { data: found, ...freshness } = await latestList(async (options) => {
    const page = await ask(options);
    ({ firstHeight } = page);
    return page;
  }, limit + 1);
  const changes = found.slice(0, limit);
  return { verified: false, firstHeight, changes, truncated: found.length > limit, ...freshness };
}

/** The first digits of a key, after its name in the trust file. */
export function shortAccount(key: string, trust: Trust | null, digits = shortened(key)): string {
  if (isSchedule(key)) return scheduleText;
  const name = nameOf(key, trust);
  return name === null ? digits : `${quotedName(name)} ${digits}`;
}

/** The time and the account that begin a line of a log. */
export function logPrefix(timeMs: number, account: string, trust: Trust | null): string {
  return `${new Date(timeMs).toISOString().slice(0, 19)}Z  ${shortAccount(account, trust)}`;
}

export function adminChangeLine(change: AdminChangeView, trust: Trust | null = null): string {
  const { height, timeMs, actor, action, details } = change;
  const fields = Object.entries(details).map(([name, one]) => ` ${name} ${JSON.stringify(one)}`);
  const named = fields
    .join(',')
    .replace(/"([\da-f]{64})"/g, (quoted, key: string) => shortAccount(key, trust, quoted));
  return `${logPrefix(timeMs, actor, trust)}  ${action}${named}  (height ${height}, unverified)`;
}

/** Says where the changes come from, and which may be missing. */
export function adminLogNote({ firstHeight, truncated }: AdminChanges): string {
  const more = truncated ? ' Raise --limit to see older changes.' : '';
  return `Administrative changes are unverified: they come from this node's index of blocks, which starts at height ${firstHeight}.${more}`;
}
