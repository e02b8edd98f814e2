// Goal: no job stops the chain: whatever is admitted is drawn and ends, under every version of the rules.
// Method: seeded jobs with each field at or beyond its limits, on real blocks with honest seats.
import { expect, test } from 'vitest';
import { nativeSha256 } from '../../node/crypto.ts';
import { installSha256 } from '../../protocol/crypto/hash.ts';
import { runJobsAtLimits } from '../support/job-limits.ts';

installSha256(nativeSha256);

test.each([1, 2, 3])('jobs at the limits of version %i are drawn and end', (version) => {
  expect(runJobsAtLimits(version - 1, 48)).toContain('settled');
});
