// Goal: no peer can flood the network with jobs that cannot be paid for, or with more than the network
// can order. Funded jobs pass, and no peer is penalized for messages that it only forwards.
// Method: real signed jobs and a real replica state, with a fake clock.
import { expect, test } from 'vitest';
import {
  jobBytesPerSecondMax,
  judgeByChain,
  withoutGuestJobs,
} from '../../../../node/validator/runtime/gossip-admission.ts';
import { signedTransactionCodec } from '../../../../protocol/account/transaction.ts';
import { accept, ignore } from '../../../../protocol/errors.ts';
import { type Job, signedJobCodec } from '../../../../protocol/job/job.ts';
import { genesisChain } from '../../../../protocol/ledger/chain.ts';
import { boot, nothingKept } from '../../../../protocol/replica/boot.ts';
import { judgeGossip } from '../../../../protocol/replica/validate-gossip.ts';
import { laboratory, lone } from '../../../simulation/lone.ts';
import { simulatedJob, simulatedNetwork, strangerJob } from '../../../simulation/network.ts';
import { signedTransfer } from '../../../support/ledger/transactions.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine(
  'network',
  linesElsewhere('network', [
    [52, 55],
    [62, 62],
  ]),
);

const network = simulatedNetwork(4, 1);
const { header } = genesisChain(network.rules);
const paces = { repeatMs: 1_000, retryMs: 300, standstillMs: 3_000 };
const { state } = boot(
  { ledger: network.rules, seat: null, keys: null, ...paces },
  nothingKept,
  network.startMs,
);

let now = 0;
const judge = judgeByChain(
  (topic, bytes) => judgeGossip(topic, bytes, network.rules),
  () => state,
  () => now,
);
const told = (make: typeof simulatedJob, changes: Partial<Job>, from = 'a'): string => {
  const verdict = judge('jobs', signedJobCodec.encode(make(network, header, changes)), from);
  return verdict.verdict === 'accept' ? 'accept' : `${verdict.verdict} ${verdict.code}`;
};

test('a job that its submitter can pay for is forwarded, and an unfunded one is ignored', () => {
  expect(told(simulatedJob, {})).toBe('accept');
  expect(told(strangerJob, {})).toBe('ignore JOB_ESCROW');
  // The missing funds are still reported if the job has another fault.
  expect(told(strangerJob, { anchorHash: new Uint8Array(32) })).toBe('ignore JOB_ESCROW');
  expect(told(simulatedJob, { subtasks: 9 })).toBe('reject JOB_MORE_SUBTASKS_THAN_ITEMS');
});

test('a peer that sends more jobs than the network can order is throttled, and others are not', () => {
  const parameters = new Uint8Array(32_768);
  const flood = Array.from({ length: 300 }, (_, nonce) =>
    told(simulatedJob, { parameters, nonce: BigInt(nonce) }, 'flood'),
  );
  expect(flood[0]).toBe('accept');
  expect(flood.at(-1)).toBe('ignore PEER_TOO_MANY_JOBS');
  const passed = flood.filter((one) => one === 'accept').length * parameters.length;
  expect(passed).toBeGreaterThan(jobBytesPerSecondMax);
  expect(told(simulatedJob, { parameters }, 'b')).toBe('accept');
  now += 1_000;
  expect(told(simulatedJob, { parameters }, 'flood')).toBe('accept');
});

test('a peer that sends many statements by strangers is throttled, and others are not', () => {
  const known = new Uint8Array(1);
  let judged = 0;
  const judgeStatement = judgeByChain(
    (_topic, bytes) => {
      judged += 1;
      return bytes === known ? accept : ignore('STATEMENT_SIGNATURE');
    },
    () => state,
    () => now,
  );
  const tell = (bytes: Uint8Array, from: string): string => {
    const verdict = judgeStatement('statements', bytes, from);
    return verdict.verdict === 'accept' ? 'accept' : verdict.code;
  };
  for (let count = 0; count < 1_000; count++) tell(new Uint8Array(2), 'stranger');
  expect(judged).toBe(512);
  expect(tell(known, 'stranger')).toBe('PEER_TOO_MANY_STATEMENTS');
  expect(tell(known, 'b')).toBe('accept');
  now += 1_000;
  expect(tell(known, 'stranger')).toBe('accept');
});

test('unfunded jobs get a limited number of checks, even if time passes between them', () => {
  const flood = Array.from({ length: 3_000 }, () => {
    now += 1;
    return told(strangerJob, {}, 'poor');
  });
  const checked = flood.filter((one) => one === 'ignore JOB_ESCROW').length;
  expect(checked).toBeGreaterThan(1_024);
  expect(checked).toBeLessThanOrEqual(1_024 + 3 * 128 + 1);
  expect(told(simulatedJob, {}, 'b')).toBe('accept');
  now += 1_000;
  expect(told(simulatedJob, {}, 'poor')).toBe('accept');
});

test.each([
  ['a pause of this node', 250, 'accept'],
  ['slow validation', 12_000, 'ignore'],
])('after %s, the next job of the peer gets the verdict', (_, chargedMs, verdict) => {
  let awakeMs = 0;
  const slowly = (): typeof accept => {
    now += 12_000;
    awakeMs += chargedMs;
    return accept;
  };
  const judge = judgeByChain(
    slowly,
    () => state,
    () => now,
    undefined,
    () => awakeMs,
  );
  judge('jobs', Uint8Array.of(1), 'peer');
  expect(judge('jobs', Uint8Array.of(2), 'peer').verdict).toBe(verdict);
});

test.each([
  [1, 150],
  [50, 800],
])('%i peers whose jobs are slow to validate get at most %i ms per second', (peers, mostMs) => {
  const [slow, quick] = [Uint8Array.of(1), Uint8Array.of(2)];
  let judgedMs = 0;
  const slowly = judgeByChain(
    (_topic, bytes) => {
      if (bytes === slow) [now, judgedMs] = [now + 20, judgedMs + 20];
      return accept;
    },
    () => state,
    () => now,
  );
  const flood = (seconds: number): number => {
    const [beganMs, before] = [now, judgedMs];
    for (let turn = 0; now < beganMs + 1_000 * seconds; turn++, now++)
      slowly('jobs', slow, `peer ${turn % peers}`);
    return (judgedMs - before) / seconds;
  };
  expect(flood(1)).toBeGreaterThan(mostMs);
  flood(20);
  expect(flood(20)).toBeLessThanOrEqual(mostMs + 1);
  expect(slowly('jobs', quick, 'honest')).toBe(accept);
});

test('a transaction that the pool would not keep is not forwarded', () => {
  const lab = laboratory(4, 1);
  const replica = lone(lab);
  const judgeOne = judgeByChain(
    () => accept,
    replica.state,
    () => 0,
  );
  const keys = lab.network.keys(1_000);
  const bid = (price: bigint): Uint8Array =>
    signedTransactionCodec.encode(signedTransfer(keys, keys.publicKey, lab.genesis, { price }));
  replica.hear('jobs', bid(80n));
  const verdicts = [80n, 81n, 91n].map((price) => judgeOne('jobs', bid(price), 'a'));
  expect(verdicts).toEqual([accept, ignore('TRANSACTION_UNDERBID'), accept]);
});

test('a job is ignored if it comes from a guest', () => {
  const filtered = withoutGuestJobs(
    () => accept,
    (peer) => peer === 'guest',
  );
  const job = signedJobCodec.encode(simulatedJob(network, header, {}));
  expect(filtered('jobs', job, 'guest')).toEqual(ignore('JOB_FROM_GUEST'));
  expect(filtered('jobs', job, 'member')).toEqual(accept);
  expect(filtered('statements', job, 'guest')).toEqual(accept);
});
