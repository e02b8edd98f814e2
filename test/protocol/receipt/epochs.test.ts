// Goal: a reader who knows only the genesis can verify what later seats signed, however often the seats
// have changed. Nobody else can forge a handover.
// Method: run jobs on real ledgers whose seats join, leave and change keys over many epochs. Then forge
// one thing at a time in the handovers that a receipt carries.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { nativeSuite } from '../../../node/base/crypto.ts';
import type { Action } from '../../../protocol/account/transaction.ts';
import { hex } from '../../../protocol/bytes.ts';
import { voteMessage } from '../../../protocol/consensus/message.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor, stateKeys } from '../../../protocol/ledger/state.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import type { Handover } from '../../../protocol/receipt/handover.ts';
import {
  auditReceipt,
  type Conclusion,
  concludeAudit,
} from '../../../protocol/receipt/job/audit.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { parseReceipt, type Receipt, receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { checkpointOf, devPolicy, devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { budgets } from '../../support/budgets.ts';
import { rounds } from '../../support/effort.ts';
import {
  acts,
  changing,
  changingGenesis,
  epochOf,
  join,
  keyOf,
  nextEpoch,
  order,
  rekey,
  seatOf,
} from '../../support/ledger/changing-world.ts';
import { devWorld, type LedgerWorld, smallProgram } from '../../support/ledger/world.ts';
import { elsewhere, rendered } from '../../support/receipt/scene.ts';
import { auditOf, proofOf } from '../../support/receipt/state-proof-scene.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('receipt', elsewhere('epochs'));

/** Runs a job, which may end in a later epoch than it began in. */
function runJob(world: LedgerWorld): Uint8Array {
  // The closing block of an epoch orders no job.
  while (world.tip.header.timeMs + 1_000 >= endOf(world)) nextEpoch(world);
  return world.run([world.job(smallProgram)])[0]!;
}
const endOf = (world: LedgerWorld): number => {
  const first = world.chains.find(({ header }) => header.epoch === epochOf(world));
  return (first?.header.timeMs ?? 0) + 10_000;
};

const receiptOf = (world: LedgerWorld, id: Uint8Array): Receipt => issueReceipt(world.pieces(id));

function concluded(world: LedgerWorld, receipt: Receipt): Conclusion {
  const trust = checkpointOf(world.genesis, devPolicy);
  const { suite } = world.keys;
  return concludeAudit(auditReceipt(receiptCodec.encode(receipt), trust, { suite }), rendered);
}

/** The digests of the successive seat sets on the chain. */
const setsOf = (world: LedgerWorld): readonly string[] =>
  world.chains
    .map(({ header }) => hex(header.seatSetHash))
    .filter((digest, at, all) => digest !== all[at - 1]);

describe('with any owner requests over ten or more epochs', () => {
  const options = fc.record({
    who: fc.nat({ max: 9 }),
    what: fc.constantFrom('join', 'leave', 'rekey'),
    other: fc.nat({ max: 30 }),
  });
  const epochs = fc.array(fc.array(options, { maxLength: 3 }), { minLength: 10, maxLength: 14 });

  test('jobs of every epoch are verified, and carry one handover for each change', () => {
    let changes = 0;
    fc.assert(
      fc.property(epochs, fc.nat({ max: 9 }), (requests, busy) => {
        const world = changing(5);
        const ids: Uint8Array[] = [];
        for (const [epoch, some] of requests.entries()) {
          const signed = some.map(({ who, what, other }) => {
            const key = keyOf(world, who);
            const actions: Readonly<Record<typeof what, Action>> = {
              join: join(world, who),
              leave: { kind: 'leave', key },
              rekey: rekey(world, who, other),
            };
            return acts(world, who, actions[what]);
          });
          order(world, ...signed);
          if (epoch === busy || epoch === requests.length - 1) ids.push(runJob(world));
          nextEpoch(world);
        }
        const sets = setsOf(world);
        changes += sets.length - 1;
        for (const id of ids) {
          const receipt = receiptOf(world, id);
          expect(receipt.handovers?.length ?? 0).toBe(sets.length - 1);
          const { verdict, findings } = concluded(world, receipt);
          expect(findings.filter(({ status }) => status !== 'ok')).toEqual([]);
          expect(verdict).toBe('verified');
        }
        const proof = auditOf(world, proofOf(world, stateKeys.epoch()));
        expect(proof.findings.filter(({ status }) => status !== 'ok')).toEqual([]);
      }),
      { numRuns: rounds(12, 4) },
    );
    expect(changes).toBeGreaterThan(rounds(20, 6));
  }, 120_000);
});

test('a job that is redrawn after its epoch has ended keeps its original seat set', () => {
  const world = changing(5);
  const leave: Action = { kind: 'leave', key: keyOf(world, 0) };
  order(world, acts(world, 7, join(world, 7)), acts(world, 0, leave));
  nextEpoch(world);
  while (endOf(world) - world.tip.header.timeMs > 3_000) world.block();
  const first = world.nextRules().seatSet;
  // All seats stay silent until another wave is drawn.
  world.roles.get = () => {
    const cursor = new StateCursor(world.tip.map);
    const [open] = cursor.open();
    return laneEntry(cursor, open!, 0).existing().waves.length > 1 ? 'honest' : 'silent';
  };
  const id = runJob(world);
  const record = world.ended.flat().find((one) => hex(one.id) === hex(id))!.record;
  expect(record.plan!.seatSetHash).toEqual(first);
  expect(hex(world.chains[record.ended!]!.header.seatSetHash)).not.toBe(hex(first));
  expect(record.lanes.some(({ waves }) => waves.length > 1)).toBe(true);
  const receipt = receiptOf(world, id);
  const { verdict, findings } = concluded(world, receipt);
  expect(findings.filter(({ status }) => status !== 'ok')).toEqual([]);
  expect(verdict).toBe('verified');
});

test('handovers cannot be omitted or repeated even if the original seats have returned', () => {
  const world = changing(5);
  for (const action of [join(world, 7), { kind: 'leave', key: keyOf(world, 7) } as const]) {
    order(world, acts(world, 7, action));
    for (let epoch = 0; epoch < 3; epoch++) nextEpoch(world);
  }
  expect(world.nextRules().seats).toEqual(world.genesis.seats);
  const { handovers = [], ...bare } = proofOf(world, stateKeys.epoch());
  const proofs = [
    { ...bare, handovers },
    bare,
    { ...bare, handovers: [...handovers, ...handovers] },
  ];
  expect(proofs.map((proof) => auditOf(world, proof).code)).toEqual([
    null,
    'AUDIT_FINAL_HEADER',
    'AUDIT_HANDOVER',
  ]);
});

describe('a receipt is refuted', () => {
  const world = changing(5);
  const change = (joins: number, leaves: number): void => {
    const leave: Action = { kind: 'leave', key: keyOf(world, leaves) };
    order(world, acts(world, joins, join(world, joins)), acts(world, leaves, leave));
    nextEpoch(world);
    nextEpoch(world);
  };
  change(7, 1);
  change(8, 2);
  change(9, 3);
  const honest = receiptOf(world, runJob(world));
  const handovers = honest.handovers!;
  const told = (changes: Partial<Receipt>): string | null =>
    concluded(world, { ...honest, ...changes }).code;
  const second = (changes: Partial<Handover>): string | null =>
    told({ handovers: handovers.with(1, { ...handovers[1]!, ...changes }) });

  test('only if altered: the original is verified and reports the epochs that it crossed', () => {
    expect(handovers.length).toBe(3);
    const { verdict, findings } = concluded(world, honest);
    expect(verdict).toBe('verified');
    const finality = findings.find(({ check }) => check === 'finality')!;
    const { epoch } = honest.final;
    expect(finality.because).toMatch(`changed 3 times between epochs 0 and ${epoch}`);
  });

  test('with a handover missing, repeated or out of order', () => {
    const { handovers: _, ...without } = honest;
    expect(concluded(world, without).code).toBe('AUDIT_FINAL_HEADER');
    for (const at of [0, 1])
      expect(told({ handovers: handovers.toSpliced(at, 1) })).toBe('AUDIT_HANDOVER');
    expect(told({ handovers: handovers.slice(0, 2) })).toBe('AUDIT_FINAL_HEADER');
    expect(told({ handovers: [handovers[0]!, ...handovers] })).toBe('AUDIT_HANDOVER');
    expect(told({ handovers: handovers.toReversed() })).toBe('AUDIT_HANDOVER');
  });

  test('with seats that differ from the state, or with a non-canonical change', () => {
    const { change: made } = handovers[1]!;
    const stranger = { place: 0, seat: seatOf(world, 40) };
    for (const wrong of [
      { ...made, came: [] },
      { ...made, left: [] },
      { ...made, came: [stranger] },
      { ...made, came: made.came.map(({ seat }) => ({ place: 0, seat })) },
      { left: [0, 1, 2, 3, 4], came: [] },
      { ...made, left: [...made.left, ...made.left] },
      { ...made, came: made.came.map(({ seat }) => ({ place: 4_000, seat })) },
    ])
      expect(second({ change: wrong })).toBe('AUDIT_HANDOVER');
  });

  test('with too few votes, votes of earlier seats, or votes for another header', () => {
    const { votes, header } = handovers[1]!;
    expect(second({ votes: votes.slice(1) })).toBe('AUDIT_HANDOVER');
    expect(second({ votes: handovers[0]!.votes })).toBe('AUDIT_HANDOVER');
    expect(second({ header: { ...header, stateRoot: handovers[0]!.header.stateRoot } })).toBe(
      'AUDIT_HANDOVER',
    );
    // The genesis seats sign the last header as if they were still the current seats.
    const { final } = honest;
    const { epoch, view } = final;
    const subject = { kind: 'final', epoch, view, block: headerHash(final) } as const;
    const old = honest.votes.map(({ seat }) => ({
      seat,
      signature: world.keys.seat(seat).sign(voteMessage(world.rules.network, subject, seat)),
    }));
    expect(told({ votes: old })).toBe('AUDIT_CERTIFICATE');
  });

  test('with a state entry that its header does not prove', () => {
    const { epoch, epochProof } = handovers[0]!;
    expect(second({ epoch })).toBe('AUDIT_HANDOVER');
    expect(second({ epochProof })).toBe('AUDIT_HANDOVER');
    expect(second({ epoch: new Uint8Array(3) })).toBe('AUDIT_HANDOVER');
  });

  test('with a malformed state entry, even if a quorum signed that state', () => {
    const { height } = handovers[1]!.header;
    const key = stateKeys.epoch();
    const signed = (epoch: Uint8Array): Partial<Handover> => {
      const map = mapUpdate(world.chains[height]!.map, [{ key, value: epoch }]);
      const { final, votes, mapProof } = proofOf(world, key, { height, map });
      return { header: final, votes, epoch, epochProof: mapProof };
    };
    expect(second(signed(handovers[1]!.epoch))).toBeNull();
    expect(second(signed(new Uint8Array(3)))).toBe('AUDIT_HANDOVER');
  });

  test('with handovers of another network', () => {
    const other = changing(5, 4);
    order(other, acts(other, 7, join(other, 7)));
    for (let epoch = 0; epoch < 3; epoch++) nextEpoch(other);
    const [foreign] = other.handovers(other.tip.header.height);
    expect(told({ handovers: handovers.with(0, foreign!) })).toBe('AUDIT_HANDOVER');
  });
});

test('a receipt after thirty epochs and ten seat changes is small and needs few signatures', () => {
  const plain = devWorld(7, 2);
  const world = devWorld(7, 2, changingGenesis(plain));
  let next = 7;
  for (let epoch = 0; epoch < 30; epoch++) {
    if (epoch % 3 === 0) {
      const leave: Action = { kind: 'leave', key: keyOf(world, next - 7) };
      const joining = acts(world, next, join(world, next));
      expect(order(world, joining, acts(world, next - 7, leave))).toEqual([]);
      next += 1;
    }
    nextEpoch(world, 4_000);
  }
  const bytes = receiptCodec.encode(receiptOf(world, runJob(world)));
  expect(parseReceipt(bytes).handovers!.length).toBe(10);
  let checks = 0;
  const verify: typeof nativeSuite.verify = (...signed) => {
    checks += 1;
    return nativeSuite.verify(...signed);
  };
  const audit = auditReceipt(bytes, devTrust, { suite: { ...nativeSuite, verify } });
  expect(concludeAudit(audit, rendered).verdict).toBe('verified');
  expect(bytes.length).toBeLessThan(budgets.bytes.receiptAfterThirtyEpochs);
  // Each handover, and the receipt itself, has at most eight votes. The lanes add a few signatures.
  expect(checks).toBeLessThan(12 * 8);
  expect(checks).toBeGreaterThan(10 * 5);
}, 120_000);
