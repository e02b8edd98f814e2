// Goal: an auditor checks a lane's certificate itself, even if a quorum has signed a record of a forged one.
// Method: replay the certificates of a bare ledger, and altered ones with a record that has their hash.
import { expect, test } from 'vitest';
import type { LaneCertificate, SignedOf } from '../../../protocol/job/statement.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { checkLaneLog, type LaneAuditInput } from '../../../protocol/receipt/job/lane.ts';
import { logEntries } from '../../../protocol/receipt/job/lane-auditor.ts';
import { scriptedLanes } from '../../support/ledger/certified-seats.ts';
import { TableWorld } from '../../support/tables/world.ts';

const world = new TableWorld(4, 1, { version: 7 });
const table = world.create({ separator: '/' });
world.step([0, world.order(table, [['a', 'x']], { fuelMax: 2n ** 20n, entry: 'transact' })]);
const lane = scriptedLanes(world)[0]!;
const [silent, liar, third, fourth] = lane.rules.order as [number, number, number, number];
world.roles.set(silent, 'silent').set(liar, 'lie');
const honest = lane.due()!;
const result = honest.statement.result as ReturnType<typeof lane.votedBy>;
const [dissent] = result.dissents;
const forgeries = {
  'one voter': lane.certificate(lane.votedBy([third])),
  'a vote that another seat signed': lane.certificate({
    ...result,
    voters: [{ ...result.voters[0]!, seat: silent }, result.voters[1]!],
  }),
  'a dissent that another seat signed': lane.certificate({
    ...result,
    dissents: [{ ...dissent!, seat: silent }],
  }),
  'another draw': lane.certificate(result, { drawId: new Uint8Array(32) }),
};
const otherClaim = lane.certificate(lane.votedBy([third, fourth], 'fuel'));
world.settle(table);

function audit(signed: SignedOf<LaneCertificate>) {
  const { id, record } = world.ended.flat().at(-1)!;
  const closed = record.lanes[0]!;
  const log = [{ height: closed.closed!, signed }];
  const lanes = [{ ...closed, logRoot: listRoot(logEntries(log)) }];
  const input = {
    network: { ...world.rules, id: world.rules.network },
    proved: { id, record: { ...record, lanes }, plan: record.plan },
    headerAt: (height: number) => world.chains[height]!.header,
  };
  return checkLaneLog(0, { log }, input as unknown as LaneAuditInput);
}

test('the certificate shows who was passed over, and who was outvoted', () => {
  expect(audit(honest).value?.seats.map(({ seat, verdict }) => [seat, verdict])).toEqual([
    [silent, 'passed-over'],
    [liar, 'dissenting'],
    [third, 'agreed'],
    [fourth, 'agreed'],
  ]);
});

test.each(Object.entries(forgeries))('a certificate with %s is refused', (_, signed) => {
  expect(audit(signed).code).toBe('AUDIT_REPLAY');
});

test('a certificate for another claim than that of the record is refused', () => {
  expect(audit(otherClaim).code).toBe('AUDIT_ACCEPTANCE');
});
