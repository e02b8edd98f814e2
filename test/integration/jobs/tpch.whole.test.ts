// Goal: the 22 queries of TPC-H, in DuckDB's wording, give DuckDB's results with receipts that verify.
// Method: scale 0.01 on an embedded network, with size targets so small that it is partitioned like a
// larger scale.
// Needs: tpch

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { verify } from '../../../node/client/verify.ts';
import { type EmbeddedNetwork, startNetwork } from '../../../node/embedded/embedded.ts';
import { isStaged } from '../../../protocol/receipt/job/staged.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { isLong } from '../../support/effort.ts';
import { sqlInStages } from '../../support/programs/forced-stages.ts';
import {
  generateTpch,
  lacksTpch,
  rowDifference,
  type TpchQuery,
  tpchNumbers,
  tpchTables,
} from '../../support/tpch/tpch.ts';

test('the comparison notices a missing, moved or changed row', () => {
  const expected = [
    ['a', 0],
    ['b', 2.5],
  ];
  expect(
    rowDifference(
      [
        ['a', 0n],
        ['b', 2.5],
      ],
      expected,
    ),
  ).toBeNull();
  for (const other of [
    expected.slice(1),
    expected.toReversed(),
    expected.with(0, ['a']),
    expected.with(1, ['b', 2.500001]),
  ])
    expect(rowDifference(other, expected)).not.toBeNull();
  expect(rowDifference([[null]], [[0]])).not.toBeNull();
});

/** The gate runs one query of each kind. The plans of all 22 are pinned in `npm test`. */
const numbers = isLong ? tpchNumbers : [1, 3, 4, 13, 15, 16, 17, 22];

// These tests need TPCH_PYTHON.
describe.skipIf(lacksTpch)('TPC-H at scale 0.01 in stages', () => {
  let folder: string;
  let queries: readonly TpchQuery[];
  let network: EmbeddedNetwork;
  beforeAll(async () => {
    folder = temporaryFolder('tpch');
    queries = await generateTpch(0.01, folder);
    network = await startNetwork({ seats: 4 });
  });
  afterAll(async () => {
    await network?.stop();
    await removeTemporaryFolder(folder);
  });

  test.each(numbers)('query %i equals DuckDB, and its receipt verifies', async (number) => {
    const query = queries[number - 1]!;
    const tables = tpchTables(query, folder);
    const { rows, receipt } = await sqlInStages(query.original, { ...network, tables }, 50);
    expect(rowDifference(rows, query.rows)).toBeNull();
    expect(isStaged(receipt)).toBe(true);
    expect((await verify(receipt, { trust: devTrust })).verdict).toBe('verified');
  });
});
