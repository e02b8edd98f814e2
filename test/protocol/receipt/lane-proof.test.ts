// Goal: the proof of a job's lanes shows the same validators as its receipt, and only with a trusted network.
// Method: a ledger with a silent seat settles a job under early and current rules.
import { expect, test } from 'vitest';
import { issueLaneProof } from '../../../protocol/receipt/job/issue.ts';
import { checkLaneProof, laneProofCodec } from '../../../protocol/receipt/job/lane-proof.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { scene } from '../../support/receipt/scene.ts';

test.each([1, 2, 6])('under rules %i', (version) => {
  const { world, id, trust, audit } = scene({ seats: 7, version, roles: { 1: 'silent' } });
  const { receipt, lanes } = audit();
  const bytes = laneProofCodec.encode(issueLaneProof(world.pieces(id), receipt!.job, null));
  const options = { trust, suite: world.keys.suite, nowMs: world.tip.header.timeMs };
  const proved = checkLaneProof(id, bytes, options).value!;
  expect(proved.lanes.map(({ seats }) => seats)).toEqual(lanes!.map(({ seats }) => seats));
  for (const [code, given, changed] of [
    ['AUDIT_OTHER_NETWORK', bytes, { trust: devTrust }],
    ['AUDIT_FUTURE', bytes, { nowMs: 0 }],
    ['RECEIPT_MALFORMED', bytes.slice(1), {}],
  ] as const)
    expect(checkLaneProof(id, given, { ...options, ...changed })).toMatchObject({
      code,
      value: null,
    });
});
