// Goal: a history that is longer than the state's ring of records verifies, and one edit in it is found.
// Method: sign two states of a table whose records wrap around, and verify the joined proofs.
import { expect, test } from 'vitest';
import { verify } from '../../../node/client/index.ts';
import {
  tableHeadCodec,
  tableKeys,
  transitionCodec,
  transitionCountMax,
} from '../../../protocol/ledger/tables/store.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import { issueStateProof, stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { issueTableHistory } from '../../../protocol/receipt/table/history-proof.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { piecesOf } from '../../support/receipt/state-proof-scene.ts';
import { tableScene } from '../../support/tables/scene.ts';
import { bankId } from '../../support/tables/world.ts';

test('verifies more transitions than the state keeps', { timeout: 600_000 }, async () => {
  const { world, table } = tableScene();
  const count = transitionCountMax + 1;
  const head = { ...world.head(table), version: count, transitions: count };
  const record = { ...world.records(table)[1]!, root: head.root };
  const entry = (number: number, changes: object = {}) => ({
    key: tableKeys.transition(table, number),
    value: transitionCodec.encode({ ...record, number, version: number, ...changes }),
  });
  const proofsOf = (entries: readonly ReturnType<typeof entry>[]): Uint8Array[] => {
    const pieces = piecesOf(world, table, { map: mapUpdate(world.tip.map, entries) });
    return entries.map(({ key }) => stateProofCodec.encode(issueStateProof({ ...pieces, key })));
  };
  const [headProof, ...later] = proofsOf([
    { key: tableKeys.head(table), value: tableHeadCodec.encode(head) },
    ...Array.from({ length: transitionCountMax }, (_, index) => entry(index + 1)),
  ]);
  const reportWith = (first: ReturnType<typeof entry>) => {
    const records = [...proofsOf([first]), ...later];
    const file = issueTableHistory({ since: 0, programs: [bankId], head: headProof!, records });
    return verify(file, { trust: devTrust });
  };
  expect((await reportWith(entry(0))).proved).toMatchObject({ programs: [{ versions: count }] });
  const edited = await reportWith(entry(0, { isEdit: true, program: null }));
  expect(edited.code).toBe('AUDIT_TABLE_EDITED');
});
