// Goal: a node that cannot continue reports that in its health and once to its watchers, and never
// earlier.
// Method: a real node whose network fails in the middle of an effect; ones whose lanes fail; and one that
// receives its own votes again, as well as a vote with its key that it did not make.
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { healthSchema, statusSchema } from '../../../../node/api-schema/schemas.ts';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import type { Network } from '../../../../node/base/interfaces.ts';
import { findingsOf } from '../../../../node/validator/operator/health-checks.ts';
import { type AnwansiNode, startNode } from '../../../../node/validator/runtime/node.ts';
import type { NodeEvent } from '../../../../node/validator/runtime/node-interface.ts';
import { type Vote, voteMessage } from '../../../../protocol/consensus/message.ts';
import { accept } from '../../../../protocol/errors.ts';
import { devSeatSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { readGossip } from '../../../../protocol/replica/validate-gossip.ts';
import { ballotCodec } from '../../../../protocol/replica/wire.ts';
import { createMemoryNetworks } from '../../../support/network/memory-network.ts';
import { ask, testApi } from '../../../support/nodes/api.ts';
import { createMachines, primesJob } from '../../../support/nodes/in-process.ts';
import { until } from '../../../support/until.ts';

const machines = await createMachines(4);
const { genesis, executor, directoryOf, root } = machines;
afterAll(() => machines.remove());

/** Starts all seats, optionally replacing their sandbox, and the network of the last one. */
async function startAll(change: {
  readonly network?: (real: Network) => Network;
  readonly executor?: typeof executor;
}) {
  const networks = createMemoryNetworks();
  const nodes = await Promise.all(
    genesis.seats.map((_, seat) => {
      const real = networks.create(`seat ${seat}`);
      const isLast = seat === genesis.seats.length - 1;
      return startNode({
        genesis,
        seat,
        keys: nativeKeys(devSeatSeed(seat)),
        network: isLast ? (change.network?.(real) ?? real) : real,
        executor: change.executor ?? executor,
        directory: directoryOf(seat),
        blobQuotaBytes: 256 * 1024 * 1024,
      });
    }),
  );
  return nodes;
}

/** The health that a node's API reports, using the findings of a real node. */
async function healthOf(node: AnwansiNode) {
  const { app } = testApi(
    { node, executor, scratch: root },
    {
      findings: async () =>
        (await findingsOf({ node, peers: () => [], directory: root })).filter(
          ({ name }) => name === 'node',
        ),
    },
  );
  const health = await ask(app, '/v1/health');
  const status = statusSchema.parse(await (await ask(app, '/v1/status')).json());
  return { code: health.status, body: healthSchema.parse(await health.json()), status };
}

const failuresOf = (node: AnwansiNode) => {
  const failures: Extract<NodeEvent, { kind: 'failed' }>[] = [];
  node.watch((event) => {
    if (event.kind === 'failed') failures.push(event);
  });
  return failures;
};

test('a replica failure is fatal: the node becomes unready and reports it once', async () => {
  let broken = false;
  const nodes = await startAll({
    network: (real) => ({
      ...real,
      publish: (topic, bytes) => {
        if (broken) throw new Error('the cable is cut in two');
        real.publish(topic, bytes);
      },
    }),
  });
  const node = nodes.at(-1)!;
  try {
    const failures = failuresOf(node);
    await until('blocks become final', () => node.state().final.header.height > 3);
    expect(node.failure()).toBeNull();
    expect((await healthOf(node)).code).toBe(200);
    broken = true;
    await until('it fails', () => failures.length > 0);
    expect(failures).toMatchObject([
      { fatal: true, reason: { message: 'the cable is cut in two' } },
    ]);
    expect(node.failure()).toEqual({ reason: failures[0]!.reason });
    const { code, body, status } = await healthOf(node);
    expect([code, body.state]).toEqual([503, 'unready']);
    expect(body.findings[0]).toMatchObject({ name: 'node', state: 'failed' });
    expect(body.findings[0]!.cause).toContain('the cable is cut in two');
    expect(status).toMatchObject({ sync: 'stalled', reason: { code: 'NODE_STOPPED' } });
    // The other nodes continue without it.
    const { height } = nodes[0]!.state().final.header;
    await until('they go on', () => nodes[0]!.state().final.header.height > height + 2);
    expect(failures).toHaveLength(1);
  } finally {
    await Promise.all(nodes.map((one) => one.stop()));
  }
});

test('a failed lane is not fatal: the node keeps running and stays ready', async () => {
  const unable = async () => {
    throw new Error('no sandbox today');
  };
  const nodes = await startAll({
    executor: { ...executor, runSubtask: unable, runSubtasks: unable },
  });
  try {
    // The draw is random, so every sandbox fails, and the test follows a seat that was drawn.
    const failures = nodes.map(failuresOf);
    await nodes[0]!.submit(await primesJob(machines, nodes[0]!));
    await until('a lane fails', () => failures.flat().length > 0);
    const seat = failures.findIndex(({ length }) => length > 0);
    const node = nodes[seat]!;
    expect(failures[seat]![0]).toMatchObject({
      fatal: false,
      reason: { message: 'no sandbox today' },
    });
    const { height } = node.state().final.header;
    await until('it continues', () => node.state().final.header.height > height + 2);
    expect(node.failure()).toBeNull();
    expect((await healthOf(node)).code).toBe(200);
  } finally {
    await Promise.all(nodes.map((one) => one.stop()));
  }
});

test('a vote signed with its key by another process raises a warning; its own votes do not', async () => {
  const [networks, keys] = [createMemoryNetworks(), nativeKeys(devSeatSeed(0))];
  const peer = networks.create('peer');
  const own: Vote[] = [];
  const tell = (vote: Vote) => peer.publish('votes', ballotCodec.encode({ kind: 'vote', vote }));
  await peer.start({
    judge: () => accept,
    heard: (topic, bytes) => {
      const message = readGossip(topic, bytes);
      if (message?.topic === 'votes' && message.ballot.kind === 'vote')
        own.push(message.ballot.vote);
    },
    answer: async () => new Uint8Array(0),
  });
  const node = await startNode({
    ...{ genesis, seat: 0, keys, executor, network: networks.create('seat 0') },
    ...{ directory: join(root, 'twin'), blobQuotaBytes: 1024 ** 2 },
  });
  try {
    const failures = failuresOf(node);
    await until('it votes', () => own.length > 0);
    const [vote] = own;
    expect((await healthOf(node)).status.warnings).toEqual([]);
    const other = { ...vote!, view: vote!.view + 40 };
    const signature = keys.sign(voteMessage(node.rules.network, other, 0));
    tell({ ...other, signature });
    await until('it has noted that', () => node.unknownVote() !== null);
    expect(node.unknownVote()).toMatchObject({ view: other.view });
    expect((await healthOf(node)).status.warnings).toMatchObject([{ code: 'KEY_SIGNS_ELSEWHERE' }]);
    const found = await findingsOf({ node, peers: () => [], directory: root });
    expect(found.find(({ name }) => name === 'key')).toMatchObject({ state: 'warning' });
    // A peer may have kept such a vote from before the disk was lost, so it must not stop the seat from
    // voting.
    tell(vote!);
    const said = own.length;
    await until('it votes on', () => own.length > said);
    expect(node.unknownVote(), 'its own vote is known').toMatchObject({ view: other.view });
    expect([failures, node.failure()]).toEqual([[], null]);
  } finally {
    await node.stop();
    await peer.stop();
  }
});
