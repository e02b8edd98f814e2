// Goal: the sentence that says how sure a result is never claims more than the receipt proves.
// Method: one example for each kind of guarantee.
import { expect, test } from 'vitest';
import { validatorWarnings } from '../../../node/base/validator-warnings.ts';
import { boundSentences } from '../../../node/verifier/bounds.ts';
import {
  confidenceSentences,
  jobConfidence,
  stateConfidence,
} from '../../../node/verifier/confidence.ts';
import { one, ratio } from '../../../protocol/ratio.ts';
import type { Assurance } from '../../../protocol/receipt/job/assurance.ts';
import { signerSentences } from '../../../protocol/receipt/signers.ts';

const base: Partial<Assurance> = {
  tier: 'exact',
  seats: 7,
  adversarial: 2,
  validators: [3],
  bound: null,
  loss: ratio(1n, 10n ** 9n),
  blocksUntilWrong: null,
};
const bound = ratio(1n, 10n ** 6n);

test.for<[Partial<Assurance>, RegExp]>([
  [{}, /^Computed independently by 3 of the 7 validators.*unless all 3 colluded\.$/],
  [{ validators: [2], adversarial: 1 }, /unless both colluded/],
  [{ validators: [1], adversarial: 0 }, /^Computed by 1 .*unless a validator was dishonest/],
  [{ validators: [4] }, /by 4 of .*unless 3 or more/],
  [{ validators: [3, 4] }, /^Each part .* at least 3 .*unless 3 or more/],
  [{ bound, blocksUntilWrong: 5_000n }, /no more than 2 .* at most 1e-6\..* 5,000 blocks/],
  [{ bound, isRedrawn: true }, /exceeds the requested 1e-9/],
  [{ bound: one }, /no guarantee/],
  [{ tier: 'none' }, /^Nothing was checked/],
  [{ segments: 2 }, /combines 2 jobs/],
])('explains the guarantee of job %#', ([changes, expected]) => {
  expect(jobConfidence({ ...base, ...changes } as Assurance)).toMatch(expected);
});

test('lists a waiting submitter and discarded stages as assumptions only where they apply', () => {
  const sentences = (kind: 'job' | 'stages', changes: Partial<Assurance>) =>
    boundSentences({ kind, assurance: { ...base, ...changes } as Assurance });
  const sampled = { bound, blocksUntilWrong: 5_000n };
  const ofJob = [expect.stringContaining('at most 1e-6'), expect.stringContaining('5,000 blocks')];
  expect(sentences('job', sampled)).toEqual(ofJob);
  expect(sentences('stages', sampled)).toEqual([...ofJob, expect.stringContaining('discarded')]);
  expect(sentences('stages', {})).toEqual([expect.stringContaining('only if 3 or more')]);
});

test('speaks of validators for chains', () => {
  const chain = { kind: 'chain', steps: [base as Assurance], hasOtherTables: false } as const;
  expect(confidenceSentences(chain, null as never).join()).toContain('validators colluded');
});

test.each([
  [[4], 9, 'It is correct unless 2 or more validators colluded.'],
  [[50], 9, 'unless 11 or more'],
  [[7, 4, 10], 9, 'unless 2 or more'],
  [[51], 9, 'a probability of at most 1e-9'],
  [[64, 4], 9, 'a probability of at most 1e-9'],
  [[50], 2, 'a probability of at most'],
])('a state on networks of %j seats with a loss of 1e-%i: %s', (sizes, lossExponent, text) => {
  const terms = { subject: 'it', lossExponent, adversary: '1/5', rules: 5 } as const;
  expect(stateConfidence(terms, sizes)).toContain(text);
});

test('displays a warning for each one that the JSON report has', () => {
  for (let bits = 0; bits < 64; bits++) {
    const has = (bit: number): boolean => (bits & (1 << bit)) !== 0;
    const signers = {
      seats: 5,
      takeover: { seats: 2, tokens: 200n },
      isDevelopment: has(0),
      joined: Number(has(1)),
      left: Number(has(2)),
      lastEpoch: has(3) ? 1 : null,
      mayHaveLeft: has(4),
      ...(has(5) && { confirmedEpoch: 1 }),
    };
    expect(validatorWarnings([signers])).toHaveLength(signerSentences(signers).length);
  }
});
