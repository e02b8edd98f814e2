// Goal: the laws of tables hold for many more seeds than the quick test runs.
// Method: as in table-laws.apart.test.ts, with other seeds and more batches.
import { expect, test } from 'vitest';
import { nativeSha256 } from '../../../../node/base/crypto.ts';
import { installSha256 } from '../../../../protocol/crypto/hash.ts';
import { liveTable } from '../../../support/tables/laws.ts';

installSha256(nativeSha256);

test.each(Array.from({ length: 90 }, (_, at) => 100 + at))(
  'the laws of tables hold: seed %i',
  (seed) => {
    expect(liveTable(seed, 10).broken).toEqual([]);
  },
);
