// Goal: real nodes use collectors over libp2p, also between seats that have no connection.
// Method: 18 seats and an observer in one process, each with about four peers. Record what they gossip
// and which direct frames they forward while they run a job.

import { readFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { Network } from '../../../../node/base/interfaces.ts';
import type { NetworkEvent } from '../../../../node/validator/network/limits.ts';
import {
  createLibp2pNetwork,
  type Libp2pNetwork,
} from '../../../../node/validator/network/network.ts';
import { devPeerSeed } from '../../../../node/validator/runtime/dev-network.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import { devParameters, networkId } from '../../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { usesCollectors } from '../../../../protocol/replica/presence.ts';
import { directCodec } from '../../../../protocol/replica/routes.ts';
import { readGossip } from '../../../../protocol/replica/validate-gossip.ts';
import { createMachines, primesJob, primesProgram } from '../../../support/nodes/in-process.ts';
import { until } from '../../../support/until.ts';

const seats = 18;

test('18 seats settle a job through collectors, and an observer follows it', async () => {
  const hosts: Libp2pNetwork[] = [];
  const gossipedVotes = new Map<number, number>();
  const forwarded = { votes: 0, statements: 0 };
  const recorded = (host: Network): Network => ({
    ...host,
    publish: (topic, bytes) => {
      const message = readGossip(topic, bytes);
      if (message?.topic === 'votes' && message.ballot.kind === 'vote') {
        const { view } = message.ballot.vote;
        gossipedVotes.set(view, (gossipedVotes.get(view) ?? 0) + 1);
      }
      host.publish(topic, bytes);
    },
    send: (peer, bytes) => {
      const frame = directCodec.decode(bytes);
      if (frame.kind === 'message' && frame.hops > 1) forwarded[frame.topic] += 1;
      return host.send!(peer, bytes);
    },
  });
  // All nodes share one thread, so the timeouts are long.
  const timeouts = { viewTimeoutMs: 12_000, viewTimeoutMaxMs: 24_000, commitWindowMs: 20_000 };
  const machines = await createMachines(seats, {
    changes: { parameters: { ...devParameters, ...timeouts, heartbeatMs: 1_000 } },
    each: (options) => ({
      ...options,
      ...(options.seat === seats ? { seat: null, keys: null } : {}),
      unchecked: true,
      network: recorded(hosts[options.seat!]!),
    }),
  });
  onTestFinished(machines.remove);
  const complaints: NetworkEvent[] = [];
  const log = (event: NetworkEvent): void => {
    if (event.kind === 'error' || (event.kind === 'judged' && event.verdict === 'reject'))
      complaints.push(event);
  };
  const network = networkId(machines.genesis);
  for (let at = 0; at <= seats; at++)
    hosts.push(await createLibp2pNetwork({ network, privateKeySeed: devPeerSeed(at), log }));
  const nodes = await machines.start([...hosts.keys()]);
  for (const [at, host] of hosts.entries())
    for (const step of [1, 5]) await host.dial(hosts[(at + step) % hosts.length]!.addresses()[0]!);
  await until('support', () => nodes.every((node) => usesCollectors(node.state())), 90_000);

  const observer = nodes[seats]!;
  const finalView = (): number => observer.state().final.header.view;
  const sinceMs = Date.now();
  const firstView = finalView() + 2;
  const signed = await primesJob(machines, nodes[0]!, 1_000);
  // Blobs travel at most two hops, which does not reach every node of this sparse network.
  for (const { blobs } of nodes) await blobs.put(await readFile(primesProgram));
  await nodes[0]!.submit(signed);
  const job = () => new StateCursor(observer.state().final.map).job(jobId(signed.job));
  await until('the job', () => job()?.state === 'settled' && finalView() > firstView + 6, 90_000);

  // A certificate needs 13 votes, so these views can only have been certified by collectors.
  const quiet = [...gossipedVotes].filter(([view, votes]) => view < finalView() && votes <= 4);
  expect(quiet.length).toBeGreaterThan((finalView() - firstView) / 2);
  expect(forwarded.votes).toBeGreaterThan(0);
  expect(forwarded.statements).toBeGreaterThan(0);
  expect(observer.seatsHeardSince(sinceMs).size).toBe(seats);
  expect(observer.clocksAhead().size).toBe(seats);
  expect(nodes.flatMap((node) => node.unknownVote() ?? [])).toEqual([]);
  expect(complaints).toEqual([]);
});
