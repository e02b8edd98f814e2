/** Asks the holders of a table of format 1 which of their pages they have. */
import { randomInt } from 'node:crypto';
import { type Hex, hex } from '../../../../protocol/bytes.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { tableHolders } from '../../../../protocol/ledger/tables/storing.ts';
import type { SurveyedTable } from '../keeping.ts';
import { askedPageCountMax, encodePageRequest, readPageAnswer } from '../page-store/requests.ts';
import { type ListedPage, shareOf } from './page-supply.ts';

export type SeatCopies = {
  /** The pages in the seat's buckets. */
  readonly due: readonly ListedPage[];
  /** Those that it claims to have; none if it fails to send the sample; null if it does not answer. */
  readonly held: readonly ListedPage[] | null;
};

export type CopySurvey = SurveyedTable & {
  readonly pages: readonly ListedPage[];
  readonly rules: LedgerRules;
  /** Whether each seat must also send a few of the pages that it claims to have. */
  readonly isSampled: boolean;
};

const sampleCount = 4;

/** Returns one entry for each seat. */
export function surveyCopies(survey: CopySurvey): Promise<readonly SeatCopies[]> {
  const { table, head, pages, rules } = survey;
  const holders = tableHolders(head, rules);
  return Promise.all(
    rules.seats.map(async ({ publicKey }, seat) => {
      const due = shareOf(table, holders, seat, pages);
      return { due, held: await claimedPages(survey, hex(publicKey), due) };
    }),
  );
}

async function claimedPages(
  { table, ask, isSampled }: CopySurvey,
  key: Hex,
  due: readonly ListedPage[],
): Promise<readonly ListedPage[] | null> {
  const claimed: ListedPage[] = [];
  for (let at = 0; at < due.length; at += askedPageCountMax.presence) {
    const asked = due.slice(at, at + askedPageCountMax.presence);
    const cids = asked.map(({ cid }) => cid);
    const has = await ask(key, encodePageRequest('presence', table, cids));
    if (has === null) return null;
    claimed.push(...asked.filter((_, index) => has[index] === 1));
  }
  if (claimed.length === 0 || !isSampled) return claimed;
  const sample = Array.from({ length: sampleCount }, () => claimed[randomInt(claimed.length)]!.cid);
  const answer = await ask(key, encodePageRequest('pages', table, sample));
  if (answer === null) return null;
  const sent = readPageAnswer(sample, answer);
  return sent === null || sent.includes(null) ? [] : claimed;
}

/** Divides the pages by whether all, only some, or none of their holders have them. */
export async function classifyPages(
  survey: CopySurvey,
): Promise<Partial<Record<'all' | 'some' | 'none', readonly ListedPage[]>>> {
  const holderCount = tableHolders(survey.head, survey.rules)[0]!.length;
  const copies = new Map<ListedPage, number>();
  for (const { held } of await surveyCopies(survey))
    for (const page of held ?? []) copies.set(page, (copies.get(page) ?? 0) + 1);
  return Object.groupBy(survey.pages, (page) => {
    if (!copies.has(page)) return 'none';
    return copies.get(page) === holderCount ? 'all' : 'some';
  });
}
