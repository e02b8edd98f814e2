// Goal: a split group is shown with its parts, signers and conflicts, and nothing calls it certain while a
// sampled lane could have supplied a part.
// Method: a bare ledger with scripted seats, which certify only the lanes that a test chooses.
import { expect, test } from 'vitest';
import { splitLines } from '../../../node/cli/table/split-lines.ts';
import { verifiedSplit } from '../../../node/client/split/job.ts';
import { stateConfidence } from '../../../node/verifier/confidence.ts';
import { hex } from '../../../protocol/bytes.ts';
import { quickParameters } from '../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { tableTaskOf, taskKeys, taskStore } from '../../../protocol/ledger/tasks/store.ts';
import { mapGet } from '../../../protocol/merkle/map.ts';
import { one } from '../../../protocol/ratio.ts';
import { auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { issueLaneProof } from '../../../protocol/receipt/job/issue.ts';
import { checkLaneProof, laneProofCodec } from '../../../protocol/receipt/job/lane-proof.ts';
import { receiptCodec, receiptMagic } from '../../../protocol/receipt/job/receipt.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { describeJob } from '../../../protocol/replica/job-progress.ts';
import { type ScriptedLane, scriptedLanes } from '../../support/ledger/certified-seats.ts';
import { swappingProgram } from '../../support/tables/model.ts';
import { TableWorld } from '../../support/tables/world.ts';

const sharedKey = 'hot\u202e\u001b[2J';

/** Orders a heavy group of 32 calls. The first call of each of its four parts writes the same key. */
function splitGroup(seats: number, lossExponent: number) {
  const world = new TableWorld(seats, 1, { version: 7, parameters: quickParameters });
  world.stepMs = 100;
  world.host.transaction = (...given) => {
    const ran = swappingProgram(...given);
    return ran.kind === 'ok' ? { ...ran, fuel: 2n ** 23n } : ran;
  };
  const table = world.create({ separator: '/', lossExponent });
  const lines = Array.from({ length: 32 }, (_, at) => [at % 8 === 0 ? sharedKey : `k${at}`, at]);
  const terms = { entry: 'transact', fuel: 2n ** 24n, fuelMax: 2n ** 30n } as const;
  const order = () => world.order(table, lines, { ...terms, budget: 1_000_000n });
  world.step([1, order()]);
  world.settle(table);
  const ordering = world.signed(world.keys.account(1), { kind: 'table', change: order() });
  expect(world.block([ordering], { stepMs: 100 })).toEqual([]);
  if (scriptedLanes(world).length === 0) world.block([], { stepMs: 100 });
  const lanes = scriptedLanes(world);
  const { job } = lanes[0]!.rules;
  const signed = {
    job: taskStore(new StateCursor(world.tip.map)).task(job).existing().job,
    signature: new Uint8Array(64),
  };
  const task = tableTaskOf(mapGet(world.tip.map, taskKeys.task(job))!);
  const trust = checkpointOf(world.genesis, devPolicy);
  const certify = (lane: ScriptedLane): void => {
    expect(world.block([{ kind: 'statement', signed: lane.due()! }], { stepMs: 100 })).toEqual([]);
  };
  const proof = () => issueLaneProof(world.pieces(job), signed, null);
  const split = () => {
    const options = { trust, suite: world.keys.suite, nowMs: world.tip.header.timeMs };
    const proved = checkLaneProof(job, laneProofCodec.encode(proof()), options);
    expect(proved.code, proved.because).toBeNull();
    return verifiedSplit(hex(job), { ...proved.value!, task });
  };
  return { world, table, job, lanes, trust, certify, proof, split };
}

test.each([true, false])('a lane of parts that has a certificate: %s', (isCertified) => {
  const { lanes, certify, split } = splitGroup(4, 9);
  if (isCertified) certify(lanes[1]!);
  certify(lanes[0]!);
  const job = split();
  expect(job).toMatchObject({ state: 'settled', verified: true });
  expect(job.profile).toEqual({ calls: 32, conflicts: 3, keys: [{ key: sharedKey, count: 3 }] });
  const around = { rootBefore: '', rootAfter: '', guarantee: '', verified: true, caveat: null };
  const rows = (more: object) =>
    splitLines({ ...around, jobs: [{ ...job, ...more }] }).map((line) =>
      line.trim().split(/ {2,}/),
    );
  const [merging, other] = lanes.map(({ rules }) => rules.order.slice(0, 2).join(', '));
  const hash = expect.stringMatching(/^…\w{8}$/);
  expect(rows({ groupParts: 4 }).slice(2, 4)).toEqual([
    isCertified
      ? ['run', 'A, C', other, hash, other]
      : ['run', 'A, C', '-', 'not certified in time', '-'],
    ['run, merge', 'B, D', merging, hash, merging],
  ]);
  expect(rows({})[3]![1]).toBe('some');
  expect(rows({})[5]![0]).toMatch(/^3 of 32 calls .* keys: "hot\\u202e\\u001b\[2J" \(3\)\.$/);
});

test.each([
  ['sampled', 100, 1, /probability of at most 1(\.0)?e-1|probability of at most 0\.1/],
  ['certain', 16, 9, /is correct unless \d+ or more validators colluded/],
])('on a %s plan, the bound does not depend on the votes for lane 0', (kind, seats, loss, text) => {
  const { world, table, job, lanes, trust, certify, proof, split } = splitGroup(seats, loss);
  const { adversarial, order, needed } = lanes[0]!.rules;
  certify(lanes[1]!);
  expect(describeJob(world.tip, job, world.nextRules())!.bound).toEqual(one);
  // With so many seats passed over, lane 0 needs more than K votes.
  const silent = [...order.keys()].find((others) => needed(others) > adversarial)!;
  for (const seat of order.slice(0, silent)) world.roles.set(seat, 'silent');
  certify(lanes[0]!);
  const votes = split().lanes.map(({ drawn }) => drawn.filter(({ status }) => status === 'agreed'));
  expect(votes[0]!.length).toBeGreaterThan(adversarial);
  expect(votes[1]!.length > adversarial).toBe(kind === 'certain');

  const { lossExponent, adversary } = world.store.head(table).existing();
  const terms = { lossExponent, adversary, rules: 7, subject: 'the root' };
  expect(stateConfidence(terms, [seats])).toMatch(text);

  // The audit of a job's receipt counts votes, so it must not accept the job of a group.
  const { logs, task: _, handovers: __, ...evidence } = proof();
  const receipt = receiptCodec.encode({
    ...evidence,
    magic: receiptMagic,
    jobPath: [],
    lanes: logs.map((log) => ({
      log,
      leaves: [{ subtask: 0, result: { ok: false, class: 'trap', item: 0 } }],
      value: null,
    })),
    program: new Uint8Array(),
  });
  const audit = auditReceipt(receipt, trust, { suite: world.keys.suite });
  expect(audit.findings).toContainEqual(
    expect.objectContaining({ check: 'history', status: 'ok' }),
  );
  expect(audit).toMatchObject({ verdict: 'refuted', assurance: null });
});
