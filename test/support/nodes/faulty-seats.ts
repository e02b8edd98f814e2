/** Runs a network with faulty seats through the real command line, and checks how it reports them. */
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { nativeSuite } from '../../../node/base/crypto.ts';
import { auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import {
  documentOf,
  type Ended,
  type Place,
  type Started,
  startAnwansi,
} from '../cli/anwansi-process.ts';

/** The verdicts that a seat with each fault may have when its lane closes. */
const expected = {
  // A liar that is also late has not revealed its lie yet.
  'wrong-result': /^(dissenting|silent|abstaining|unopened)$/,
  silent: /^silent$/,
  equivocate: /^(equivocating|silent)$/,
} as const;
export type Fault = keyof typeof expected;

const printed: Record<string, string> = {
  dissenting: 'reported a different result',
  silent: 'did not answer',
  abstaining: 'declined',
  equivocating: 'signed conflicting',
  unopened: 'did not provide',
};

/** Counts primes on a network of seven seats, the last `faulty` of which have the fault. */
export function startFaulty(place: Place, fault: Fault, faulty: number): Started {
  const words = ['run', 'primes', '--params', '{"from":0,"to":1000000}', '--json', '-v'];
  const flags = ['--nodes', '7', '--faulty', String(faulty), '--fault', fault];
  return startAnwansi([...words, ...flags], { place });
}

type Seat = { readonly lane: number; readonly seat: number; readonly verdict: string };

/**
 * For two faulty seats of seven: asserts that the result is correct, and that the output and the
 * receipt name the faulty seats.
 */
export function expectNamed(ended: Ended, fault: Fault): void {
  expect(ended.exitCode, ended.err).toBe(0);
  const { data } = documentOf(ended);
  expect(data.result.text).toBe('78498');
  expect(data.work.subtasks).toBeGreaterThanOrEqual(2);
  const seats = data.work.seats as Seat[];
  const faulty = seats.filter(({ seat }) => seat >= 5);
  // There are two lanes of three seats, so at least one faulty seat is drawn.
  expect(faulty.length, ended.err).toBeGreaterThan(0);
  for (const { lane, seat, verdict } of faulty) {
    expect(verdict, ended.err).toMatch(expected[fault]);
    expect(ended.err).toMatch(new RegExp(`lane ${lane}:.* ${seat}(, \\d)* ${printed[verdict]}`));
    if (verdict === 'dissenting')
      expect(ended.err).toContain(`Validator ${seat} gave a conflicting`);
  }
  const { lanes } = auditReceipt(readFileSync(data.receipt.file), devTrust, {
    suite: nativeSuite,
  });
  const audited = lanes!.flatMap(({ lane, seats: drawn }) =>
    drawn.map((seat) => ({ lane, ...seat })),
  );
  expect(seats).toEqual(audited);
  // In each lane, enough seats agree, and none of them is faulty.
  for (const { lane } of lanes!) {
    const agreed = audited.filter((one) => one.lane === lane && one.verdict === 'agreed');
    expect(new Set(agreed.map(({ seat }) => seat)).size).toBeGreaterThanOrEqual(3);
  }
  expect(ended.err).toContain(`network of 7 validators, ${fault}: seats 5, 6\n`);
  expect(ended.err).not.toContain('too many validators are faulty');
}
