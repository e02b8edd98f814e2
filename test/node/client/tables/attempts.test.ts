// Goal: whatever its attempts return, a write is applied at most once, stops, keeps to its budget, and
// never denies an effect that it may have had.
// Method: check laws on every sequence of up to eight outcomes, for every kind of caller. Each twin changes
// one decision. The fate is compared with a model on every sequence of up to five events.

import { expect, test } from 'vitest';
import {
  type AttemptOutcome as AttemptEnd,
  nextAttempt as afterEnd,
  type WriteAttempt as BatchAttempt,
  firstAttempt,
  idAttemptCountMax,
} from '../../../../node/client/tables/batches/attempts.ts';
import { WriteFate } from '../../../../node/client/tables/batches/fate.ts';
import {
  busyRetries,
  firstOffer,
  nextOffer,
  resendCountMax,
} from '../../../../node/client/tables/order/retry.ts';

type WriteAttempt = BatchAttempt & typeof firstOffer;
type AttemptOutcome = AttemptEnd | { kind: 'order-refused'; code: string; isHeadFresh: boolean };

/** Both decisions as a write meets them. Each attempt begins with its first offer. */
function nextAttempt(last: WriteAttempt, outcome: AttemptOutcome): WriteAttempt | null {
  if (outcome.kind === 'order-refused') return nextOffer(last, outcome);
  const next = afterEnd(last, outcome);
  return next && { ...next, ...firstOffer };
}

function combinations<const T extends Record<string, readonly unknown[]>>(choices: T) {
  return Object.entries(choices).reduce<object[]>(
    (all, [name, values]) =>
      all.flatMap((one) => values.map((value) => ({ ...one, [name]: value }))),
    [{}],
  ) as { [Name in keyof T]: T[Name][number] }[];
}

const both = [false, true];
const outage = 'TABLE_JOB_FAILED';
const replaced = 'TABLE_OTHER_PROGRAM';
const advancing: (string | null)[] = [outage, replaced, 'TABLE_BUDGET', 'TABLE_DAMAGED'];
const codes = [null, 'TABLE_VERSION', 'TABLE_NOT_SMALL', ...advancing];
const starts = combinations({
  caller: ['direct', 'writer'],
  hasId: both,
  isProgramPinned: both,
  messageCount: [1, 2],
  prefersOrder: [true, false],
  budget: [undefined, 10n],
  fuelMax: [undefined, 5n],
  largeFuelMax: [9n],
})
  .filter(({ hasId, prefersOrder }) => prefersOrder || !hasId)
  .map((terms) => ({ ...firstAttempt(terms), ...firstOffer }));
const ends = combinations({
  kind: ['order-ended'],
  code: codes,
  workCost: [1n],
  isOfTransactions: both,
  isRepeated: both,
  mayBeLarge: [true, false],
});
const refusals = combinations({
  kind: ['order-refused'],
  code: ['TABLE_BUSY', replaced, 'TABLE_NOT_WRITER'],
  isHeadFresh: both,
});
const outcomes: Record<WriteAttempt['route'], readonly AttemptOutcome[]> = {
  order: [...ends, ...refusals, { kind: 'needs-bulk' }],
  bulk: [...combinations({ kind: ['bulk-ended'], code: codes }), { kind: 'needs-order' }],
};

function brokenLaw(last: WriteAttempt, outcome: AttemptOutcome, next: WriteAttempt): string | null {
  const code = 'code' in outcome ? outcome.code : '';
  const isNew = next.number !== last.number;
  const hasEnded = outcome.kind === 'order-ended';
  if (code === null || code === 'TABLE_VERSION') return 'repeats a final outcome';
  if (outcome.kind === 'order-refused' && (isNew || next.route === 'bulk'))
    return 'trusts a refusal';
  if (hasEnded && next.number !== last.number + 1) return 'reuses or skips a tag';
  if (last.hasId && (next.route === 'bulk' || (isNew && !advancing.includes(code)))) return 'Z75';
  if (hasEnded && outcome.isOfTransactions && next.route === 'bulk') return 'transactions in bulk';
  // Beside its resends, a batch can grow twice.
  if (next.number - next.repeatedCount > resendCountMax + (last.hasId ? 0 : 2))
    return 'never stops';
  if (!last.hasId && isNew && last.isProgramPinned && code === replaced)
    return 'ignores a pinned program';
  const hasPaid = hasEnded && !(last.hasId && outcome.isRepeated);
  return next.budget === (last.budget && last.budget - BigInt(hasPaid)) ? null : 'overspends';
}

/** The decision is pure, so sequences that reach the same state continue as one. */
function search(decide: typeof nextAttempt): string | null {
  const seen = new Set<string>();
  const queue = starts.map((attempt) => ({ attempt, length: 1 }));
  for (const { attempt, length } of queue)
    for (const outcome of outcomes[attempt.route]) {
      const next = decide(Object.freeze(attempt), outcome);
      if (next === null) continue;
      const law = brokenLaw(attempt, outcome, next);
      if (law !== null) return law;
      if (length === 8) continue;
      const name = Object.values(next).join();
      if (!seen.has(name)) queue.push({ attempt: next, length: length + 1 });
      seen.add(name);
    }
  return null;
}

test('every short sequence of outcomes keeps the laws', () => {
  expect(search(nextAttempt)).toBeNull();
});

const changing =
  (change: (last: WriteAttempt) => Partial<WriteAttempt>): typeof nextAttempt =>
  (last, outcome) => {
    const next = nextAttempt(last, outcome);
    return next && { ...next, ...change(last) };
  };

test.each<[string, typeof nextAttempt]>([
  ['repeats a final outcome', (last, outcome) => nextAttempt(last, outcome) ?? last],
  ['trusts a refusal', changing(({ number }) => ({ number: number + 1 }))],
  ['reuses or skips a tag', changing(({ number }) => ({ number }))],
  ['overspends', changing(({ budget }) => ({ budget }))],
  ['never stops', changing(() => ({ fuelMax: undefined }))],
  ['Z75', (last, outcome) => nextAttempt({ ...last, hasId: false }, outcome)],
  [
    'ignores a pinned program',
    (last, end) => nextAttempt({ ...last, isProgramPinned: false }, end),
  ],
])('twin: %s', (law, decide) => expect(search(decide)).toBe(law));

const ended = (code: string, isRepeated = false) => ({ ...ends[0]!, code, isRepeated });
const refused = (code: string) => ({ ...refusals[0]!, code, isHeadFresh: true });

test.each<[string, Partial<WriteAttempt>, AttemptOutcome, number]>([
  ['a direct caller reports an outage', {}, ended(outage), 0],
  ['a writer resends in an outage', { caller: 'writer' }, ended(outage), resendCountMax],
  ['an id resends in an outage', { hasId: true }, ended('TABLE_NOT_STORED'), resendCountMax],
  ['an id skips earlier attempts', { hasId: true }, ended(outage, true), idAttemptCountMax - 1],
  ['a write follows a new program', {}, ended(replaced), resendCountMax],
  ['an offer follows a new program', {}, refused(replaced), resendCountMax],
  ['a direct caller reports a full queue', {}, refused('TABLE_BUSY'), 0],
  ['a writer waits for room', { caller: 'writer' }, refused('TABLE_BUSY'), busyRetries.count],
  ['a small order becomes large, and then bulk', {}, ended('TABLE_NOT_SMALL'), 2],
  ['a chosen budget is final', { budget: 9n }, ended('TABLE_BUDGET'), 0],
  ['an id stops when its budget is spent', { hasId: true, budget: 2n }, ended(outage), 1],
  ['a writer stops when its budget is spent', { caller: 'writer', budget: 1n }, ended(outage), 0],
  ['a writer splits its pack', { caller: 'writer', messageCount: 2 }, ended('TABLE_NOT_SMALL'), 0],
])('%s', (_title, terms, outcome, expectedCount) => {
  let attempt: WriteAttempt | null = { ...starts[0]!, ...terms };
  let count = 0;
  while (attempt?.route === 'order' && count <= expectedCount) {
    attempt = nextAttempt(attempt, outcome);
    if (attempt !== null) count++;
  }
  expect(count).toBe(expectedCount);
});

const events = ['a', 'b', 'unstored', 'failed', 'ticket', 'alone'] as const;

test.each(both)('the fate follows every short sequence of events (id: %s)', async (hasId) => {
  for (const sequence of combinations({ 1: events, 2: events, 3: events, 4: events, 5: events })) {
    const fate = new WriteFate({ hasId });
    /** Everything that may apply the write. */
    const open = new Set<string>(hasId ? ['other'] : []);
    for (const event of Object.values(sequence)) {
      if (event === 'ticket') {
        fate.suspectEarlierCall();
        open.add('other');
      } else if (event === 'alone') {
        fate.ruleOutOtherCalls();
        open.delete('other');
      } else if (event === 'failed') {
        fate.ruleOutAttempt();
        for (const tag of ['a', 'b']) open.delete(tag);
      } else {
        const isSafe = [...open].every((one) => one === event || (hasId && one === 'other'));
        const store = () => (event === 'unstored' ? Promise.reject() : open.add(event));
        await fate.beforeSend(event, store).catch(() => {});
        if (isSafe && event !== 'unstored' && !open.has(event)) expect.fail('a safe send failed');
        if (open.has('a') && open.has('b')) expect.fail('two tags are open');
      }
      if (fate.mayBeApplied !== open.size > 0) expect.fail(`${Object.values(sequence)}`);
    }
  }
});

test('nothing is sent beside an open ticket, and an open piece is not cut again', async () => {
  const fate = new WriteFate({ hasId: false });
  fate.beginPiece(4, { hasTicket: true });
  await expect(fate.beforeSend('a', () => {})).rejects.toThrow('only an id');
  expect(() => fate.beginPiece(4, { hasTicket: false })).toThrow('not cut again');
  fate.ruleOutOtherCalls();
  fate.beginPiece(4, { hasTicket: false });
  expect([fate.mayBeApplied, fate.mayPieceBeApplied]).toEqual([true, false]);
});
