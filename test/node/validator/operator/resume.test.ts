// Goal: a restored seat resumes only on a request of its operator, with fresh reports from enough seats
// that have kept their votes, and its fence is stored. Every node names a halt that cannot end.
// Method: a simulated network that has run for a while. Its replicas answer through the real wire format,
// and real data directories hold the request and the fence. test/simulation/halt.ts checks the fences.
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { poll } from '../../../../node/base/async.ts';
import type { Network } from '../../../../node/base/interfaces.ts';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { statusOf } from '../../../../node/validator/api/status-view.ts';
import { collectReports, signReport } from '../../../../node/validator/network/vote-reports.ts';
import { findingsOf } from '../../../../node/validator/operator/health-checks.ts';
import { openLog } from '../../../../node/validator/operator/log.ts';
import { finishRestore } from '../../../../node/validator/operator/restore.ts';
import { openResumeServer } from '../../../../node/validator/operator/resume.ts';
import {
  isUnfinished,
  readResumeStep,
  writeResumeStep,
} from '../../../../node/validator/operator/resume-file.ts';
import { watchHalt } from '../../../../node/validator/runtime/halt-watch.ts';
import type { AnwansiNode } from '../../../../node/validator/runtime/node-interface.ts';
import { storeDirectoryOf } from '../../../../node/validator/runtime/resources.ts';
import { readKept } from '../../../../node/validator/storage/chain/recovery.ts';
import { openLevelStore } from '../../../../node/validator/storage/level.ts';
import { offerSeat } from '../../../../protocol/account/seat.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { parentOf } from '../../../../protocol/consensus/chain.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import {
  planResumption,
  type VoteReport,
  voteReport,
} from '../../../../protocol/replica/resume.ts';
import type { ReplicaState } from '../../../../protocol/replica/state.ts';
import { chainAt } from '../../../../protocol/replica/tree.ts';
import { ballotCodec } from '../../../../protocol/replica/wire.ts';
import { epochWorld, order } from '../../../simulation/epochs.ts';
import { type Machine, realMachine } from '../../../simulation/machine.ts';
import { weathers } from '../../../simulation/weather.ts';
import { World } from '../../../simulation/world.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('sync', linesElsewhere('sync', [[54, 59]]));

const world = new World({ seed: 1, seats: 7, weather: weathers.calm });
world.run(5_000, () => false);
const { rules, keys } = world.network;
const state = world.nodes[0]!.state!;
const { view } = state.engine;
const log = openLog('silent', process.stderr);
const blockA = new Uint8Array(32).fill(1);
const blockB = new Uint8Array(32).fill(2);

function report(seat: number, change: Partial<VoteReport> = {}): VoteReport {
  return { key: keys(seat).publicKey, votes: 'kept', epoch: 0, view, block: null, ...change };
}
const witnesses = [1, 2, 3].map((seat) => report(seat));
const plan = (...reports: VoteReport[]) => planResumption(state, keys(0).publicKey, reports);

const fence = { epoch: 0, view, height: state.finalRef.height, block: null };

describe('the decision', () => {
  const voted = (seat: number) => report(seat, { block: blockA });

  test('names a block only if its voters and the unknown seats are a quorum', () => {
    expect(plan(...witnesses)).toEqual({ kind: 'fence', fence });
    expect(plan(voted(1), report(2), report(3))).toMatchObject({ fence: { block: blockA } });
    expect(plan(voted(1), report(2), report(3), report(4))).toEqual({ kind: 'fence', fence });
    const earlier = report(1, { view: view - 1, block: blockA });
    expect(plan(earlier, report(2), report(3))).toEqual({ kind: 'fence', fence });
  });

  test.each([
    ['is being restored', [report(3, { votes: 'restoring' })]],
    ['has resumed', [report(3, { votes: 'resumed' })]],
    ['has two processes', [report(3), report(3, { votes: 'restoring' })]],
    ['is replaced by a repeated answer', [report(2)]],
    ['is replaced by a stranger', [report(99)]],
  ])('refuses if the last witness %s', (_title, last) => {
    const unknown = [0, 3, 4, 5, 6];
    expect(plan(report(1), report(2), ...last)).toEqual({ kind: 'too-few-witnesses', unknown });
  });

  test.each([
    ['key-in-use', [report(0)]],
    ['key-in-use', [report(0, { votes: 'resumed' })]],
    ['behind', [report(4, { view: view + 1 })]],
    ['behind', [report(4, { epoch: 1, votes: 'restoring' })]],
    ['unneeded', [report(4), report(5, { votes: 'resumed' })]],
    ['two-proposals', [voted(4), report(4, { block: blockB })]],
    ['fence', [report(99, { epoch: 1, view: view + 1 })]],
  ])('ends with %s for the further reports %#', (kind, more) => {
    expect(plan(...witnesses, ...more).kind).toBe(kind);
  });

  test('at the end of an epoch, the next seats need witnesses too', () => {
    // No closing block gets Final votes of its own, so the tip also moves past it.
    const step: Machine['step'] = (at, input) => {
      const isBallot = input.kind === 'heard' && input.topic === 'votes';
      const ballot = isBallot ? ballotCodec.decode(input.bytes) : null;
      const isFinal = ballot?.kind === 'vote' && ballot.vote.kind === 'final';
      const chain = isFinal ? chainAt(at, hex(ballot.vote.block)) : null;
      const isLost = chain && new StateCursor(chain.map).epoch()!.closed === chain.header.height;
      return realMachine.step(at, isLost ? { kind: 'tick', now: input.now } : input);
    };
    const changing = epochWorld(
      { seed: 2, seats: 4, weather: 'calm', role: 'none', crashes: false, epochs: 3 },
      { newcomers: 1, machine: { ...realMachine, step } },
    );
    const { network } = changing;
    const keyOf = (machine: number) => network.keys(machine).publicKey;
    const offer = offerSeat(network.keys(4), keyOf(3), network.rules.network);
    order(changing, 0, 3, { kind: 'rekey', key: keyOf(3), ...offer });
    const outcomes = new Set<string>();
    changing.watchers.push(({ seat, state: at }) => {
      const parent = parentOf(at!.engine);
      const tip = parent && chainAt(at!, parent.id);
      if (seat !== 0 || tip?.header.epoch !== 1 || at!.rules.ledger.epoch !== 1) return;
      const { closed } = new StateCursor(tip.map).epoch()!;
      const kindWith = (machines: number[]) => {
        const reports = machines.map((one) => voteReport(at!, keyOf(one), false));
        return planResumption(at!, keyOf(0), reports).kind;
      };
      const place = closed === null ? 'before' : closed === tip.header.height ? 'at' : 'past';
      outcomes.add(`${place}: ${kindWith([1, 3])}, ${kindWith([1, 3, 4])}`);
    });
    changing.run(60_000, () => changing.nodes[0]!.state!.rules.ledger.epoch > 1);
    expect([...outcomes]).toEqual([
      'before: fence, fence',
      'at: too-few-witnesses, fence',
      'past: too-few-witnesses, fence',
    ]);
  });

  test('a seat reports as resumed until a final block has passed its fence', () => {
    const votesWith = (fenceView: number) => {
      const fenced = { ...state, rules: { ...state.rules, fence: { ...fence, view: fenceView } } };
      return voteReport(fenced, keys(0).publicKey, false).votes;
    };
    const { view: final } = state.finalRef;
    expect([final - 1, final - 2].map(votesWith)).toEqual(['resumed', 'kept']);
  });

  test('a report covers votes whose certificates were not stored', () => {
    const vote = { kind: 'final', epoch: 0, view: view + 3, block: blockA, seat: 0 } as never;
    const own = state.engine.own.with(view + 3, { notar: null, skip: null, final: vote });
    const ahead = { ...state, engine: { ...state.engine, own } };
    expect(voteReport(ahead, keys(0).publicKey, false).view).toBe(view + 4);
  });
});

/** The watch of one machine, whose peers answer from their replicas. */
function watchOf(seat: number | null, restoring: readonly number[], own: ReplicaState = state) {
  const request: Network['request'] = (peer, _protocol, body) =>
    watchOf(Number(peer), restoring).answer(body);
  const peers = [...Array(7).keys()].filter((other) => other !== seat).map(String);
  return watchHalt({
    network: { peers: () => peers, request },
    driver: { state: () => own, whenWritten: async (read) => read(own) },
    keys: seat === null ? null : keys(seat),
    isRestoring: seat !== null && restoring.includes(seat),
  });
}

describe('reports', () => {
  test('a replayed, forged or malformed answer is ignored', async () => {
    let first: Uint8Array | undefined;
    const answers: Record<string, (body: Uint8Array) => Uint8Array> = {
      honest: (body) => signReport(rules.network, body, report(1), keys(1)),
      replaying: (body) => (first ??= signReport(rules.network, body, report(2), keys(2))),
      forging: (body) => signReport(rules.network, body, report(3), keys(4)),
      foreign: (body) => signReport(blockA, body, report(5), keys(5)),
      malformed: (body) => body,
      older: () => {
        throw new Error('refused');
      },
    };
    const network: Pick<Network, 'peers' | 'request'> = {
      peers: () => Object.keys(answers),
      request: async (peer, _protocol, body) => answers[peer]!(body),
    };
    expect(await collectReports(network, rules)).toEqual([report(1), report(2)]);
    expect(await collectReports(network, rules)).toEqual([report(1)]);
  });

  test('a peer that sends the request back to its sender does not prevent the step', async () => {
    const request: Network['request'] = (peer, _protocol, body) =>
      watchOf(peer === 'stranger' ? 0 : Number(peer), [0]).answer(body);
    const peers = () => ['1', '2', '3', 'stranger'];
    const reports = await collectReports({ peers, request }, rules);
    expect(reports.at(-1)).toMatchObject({ key: keys(0).publicKey });
    expect(plan(...reports).kind).toBe('fence');
  });

  test('an answer has the specified encoding', () => {
    const signer = { publicKey: blockA, sign: () => new Uint8Array(64) };
    const said = { key: blockA, votes: 'restoring', epoch: 3, view: 4, block: null } as const;
    expect(hex(signReport(rules.network, new Uint8Array(33), said, signer))).toBe(
      `82855820${'01'.repeat(32)}020304f65840${'00'.repeat(64)}`,
    );
  });

  test.each([
    [0, [4, 5, 6], [4, 5, 6]],
    [4, [4, 5, 6], [4, 5, 6]],
    [null, [4, 5, 6], [4, 5, 6]],
    [0, [5, 6], null],
  ])('seat %s with the restored seats %j finds %j', async (seat, restoring, expected) => {
    const own = { ...state };
    const watch = watchOf(seat, restoring, own);
    await watch.check(state.finalArrivedMs + 1_000);
    expect(watch.blockingSeats()).toBeNull();
    await watch.check(state.finalArrivedMs + 60_000);
    expect(watch.blockingSeats()).toEqual(expected);
    own.finalRef = { ...own.finalRef, height: own.finalRef.height + 1 };
    expect(watch.blockingSeats()).toBeNull();
  });

  test('the status and the findings name the halt and the command, instead of advising to wait', async () => {
    const host = { software: 'test', peers: 0, addresses: [] };
    const setup = { rules, chain: state.final, isRestoring: true };
    const waiting = statusOf(viewNode(setup), host).warnings;
    expect(waiting).toMatchObject([{ remedy: expect.stringMatching(/^Wait\./) }]);
    const node = viewNode({ ...setup, blockingSeats: [4, 5, 6] });
    const remedy = expect.stringContaining('anwansi node resume');
    expect(statusOf(node, host).warnings).toMatchObject([
      { code: 'NETWORK_VOTES_LOST', meaning: expect.stringContaining('seats 4, 5, 6'), remedy },
      { code: 'NODE_RESTORING', remedy: expect.stringMatching(/^Waiting does not help/) },
    ]);
    expect(await findingsOf({ node, peers: () => [], directory: '.' })).toContainEqual(
      expect.objectContaining({ name: 'halt', state: 'failed', remedy }),
    );
  });
});

describe('the request', () => {
  async function served(
    heard: readonly number[],
    before: string | null = null,
    change: (node: AnwansiNode) => Partial<AnwansiNode> = () => ({}),
    settleMs = 0,
  ) {
    const paths = await operatorPaths(temporaryFolder('resume'));
    if (before !== null) await writeFile(paths.resume, before);
    const serve = await openResumeServer(paths, log, settleMs);
    const stopped = new AbortController();
    onTestFinished(() => {
      stopped.abort();
      return removeTemporaryFolder(paths.data);
    });
    const node: AnwansiNode = {
      ...viewNode({ rules, chain: state.final, heard }),
      state: () => state,
      halt: { reports: async () => witnesses, blockingSeats: () => null },
    };
    const start = (restoringKey: Uint8Array | null) => {
      const fence = serve({ node: { ...node, ...change(node) }, restoringKey }, stopped.signal);
      fence.catch(() => undefined);
      return fence;
    };
    const answer = () =>
      poll(
        async () => {
          const step = await readResumeStep(paths);
          return step === null || isUnfinished(step) ? undefined : step;
        },
        { intervalMs: 10, signal: stopped.signal },
      );
    return { paths, start, answer, ask: () => writeResumeStep(paths, { kind: 'requested' }) };
  }

  test('a request from before the start of the process is deleted', async () => {
    const { paths } = await served([], '{"kind":"requested"}');
    expect(existsSync(paths.resume)).toBe(false);
  });

  test('votes of the own key refuse the first request, and the restarted node answers the second', async () => {
    const { start, ask, answer } = await served([0]);
    await ask();
    const fence = start(keys(0).publicKey);
    expect(await answer()).toEqual({ kind: 'key-heard' });
    await ask();
    expect(await fence).toMatchObject({ view });
    start(null);
    expect(await answer()).toMatchObject({ kind: 'voting', resumed: true, hasQuorum: false });
  });

  const fenced = { ...state, rules: { ...state.rules, fence } };
  const everyone = [...Array(7).keys()].map((seat) => report(seat));
  const lostRow = { address: blockA, name: 't', rows: 1 };

  test.each([
    ['no final block has passed the fence', fenced, everyone, null],
    ['no quorum votes', state, witnesses, null],
    ['the network runs', state, everyone, [{ ...lostRow, address: hex(blockA) }]],
  ])('the report of lost rows while %s', async (_title, own, reports, lostTables) => {
    const { start, ask, answer } = await served([], null, (node) => ({
      state: () => own,
      halt: { ...node.halt, reports: async () => reports },
      tables: { ...node.tables, lost: async () => [lostRow] },
    }));
    await ask();
    start(null);
    expect(await answer()).toMatchObject({ kind: 'voting', lostTables });
  });

  test('the tables are checked after the first final block, and again if a holder is late', async () => {
    const states = [fenced];
    const findings = [[lostRow]];
    const change = (node: AnwansiNode): Partial<AnwansiNode> => ({
      state: () => states.shift() ?? state,
      halt: { ...node.halt, reports: async () => everyone },
      tables: { ...node.tables, lost: async () => findings.shift() ?? [] },
    });
    const { start, ask, answer } = await served([], null, change, 600_000);
    await ask();
    start(null);
    expect(await answer()).toMatchObject({ hasQuorum: true, lostTables: [] });
    expect([states, findings]).toEqual([[], []]);
  });

  test('the fence is stored until another restore ends', async () => {
    const { paths, start, ask } = await served([1]);
    await ask();
    const fence = await start(keys(0).publicKey);
    const stored = async () => {
      const directory = storeDirectoryOf(paths.data);
      const store = await openLevelStore({ directory, network: rules.network });
      return (await readKept(store, directory).finally(store.close)).fence;
    };
    await finishRestore(paths, rules.network, keys(0).publicKey, fence);
    expect(await stored()).toEqual(fence);
    await finishRestore(paths, rules.network, keys(0).publicKey);
    expect(await stored()).toBeUndefined();
  });
});
