// Goal: the n4, n7 and crash campaigns pass on many more seeds, each under rules 1, 2, 4, 5 and 6.
// Method: 10,000 seeds that continue after those of the quick tests. A failure prints the command that
// reruns its seed through the quick test files.
import { expect, test } from 'vitest';
import { ownShare } from '../support/share.ts';
import { caseOf, faultsOf } from './campaign.ts';

const campaigns = [
  { seats: 4, crashes: false, from: 40, count: 4_000 },
  { seats: 7, crashes: false, from: 24, count: 2_000 },
  { seats: 4, crashes: true, from: 24, count: 3_000 },
  { seats: 7, crashes: true, from: 12, count: 1_000 },
];

const versions = [1, 2, 4, 5, 6];

// With this size, every campaign divides evenly among eight parts.
const chunk = 125;
const chunks = campaigns.flatMap(({ seats, crashes, from, count }) =>
  Array.from({ length: count / chunk }, (_, i) => ({ seats, crashes, from: from + i * chunk })),
);

test.each(ownShare(chunks).flatMap((one) => versions.map((version) => ({ ...one, version }))))(
  `rules $version, $seats seats, crashes $crashes, no violation in ${chunk} seeds from $from`,
  (one) => {
    const { seats, crashes, from, version } = one;
    const cases = Array.from({ length: chunk }, (_, i) => ({
      ...caseOf(from + i, seats),
      crashes,
      version,
    }));
    expect(faultsOf(cases)).toEqual([]);
  },
);
