/** A node's Prometheus metrics, served on a separate port. */
import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from '@prometheus-io/client';
import { hex } from '../../../protocol/bytes.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import type { Peer } from '../../api-schema/schemas.ts';
import type { AnwansiNode, NodeEvent } from '../runtime/node-interface.ts';
import { type App, guardedApp } from './app.ts';
import type { ApiEvent, ApiLog } from './dependencies.ts';
import { describeLanes } from './lane-metrics.ts';
import {
  countOrders,
  describeLedger,
  gaugeAdder,
  type LedgerMetricsDeps,
} from './ledger-metrics.ts';
import type { GuardOptions } from './request-guard.ts';
import { route } from './route.ts';
import { hearingOf, statusOf } from './status-view.ts';

/** A gauge whose value is read on every scrape. */
export type Measure = {
  /** `anwansi_…`, in base units. */
  readonly name: string;
  readonly help: string;
  readonly read: () => number | Promise<number>;
};

export type MetricsDeps = LedgerMetricsDeps & {
  readonly software: string;
  readonly peers: () => readonly Peer[];
  readonly measures: readonly Measure[];
  /** How often peers have exceeded each limit of their budget. */
  readonly exceeded?: () => Readonly<Record<string, number>>;
  readonly sandboxFailures?: Readonly<Record<string, number>> | undefined;
  /** Whether to include metrics of the process. Only one node per process may. */
  readonly process: boolean;
};

export type Metrics = {
  readonly registry: Registry;
  /** Counts an event of the API. */
  readonly heard: (event: ApiEvent) => void;
  readonly stop: () => void;
};

const methods = ['GET', 'HEAD', 'POST', 'DELETE'];

/** Creates the metrics. No label holds a job, a peer or a content id, so cardinality is bounded. */
export function createMetrics(deps: MetricsDeps): Metrics {
  const registry = new Registry();
  // By default, the library samples the event loop's utilization ten times a second.
  const defaults = { register: registry, eventLoopUtilizationTimeout: 1_000 };
  if (deps.process) collectDefaultMetrics(defaults);
  describeNode(deps, registry);
  describeLedger(deps, registry);
  describeLanes(deps.node, registry);
  countDamagedPages(deps.node, registry);
  countByLabel(registry, 'limit', () => deps.exceeded?.(), {
    name: 'anwansi_peer_budget_exceeded_total',
    help: 'Times that a connection was closed because of a limit on peers.',
  });
  countByLabel(registry, 'kind', () => deps.sandboxFailures, {
    name: 'anwansi_sandbox_failures_total',
    help: 'Sandbox processes that died or were stuck.',
  });
  const gauge = gaugeAdder(registry);
  for (const { name, help, read } of [...pageMeasures(deps.node), ...deps.measures])
    gauge(name, help, read);
  const countJob = countJobs(registry);
  const countAnswer = countAnswers(registry);
  const orders = countOrders(registry);
  const unwatch = deps.node.watch((event) => {
    countJob(event);
    orders.follow(event);
  });
  const heard = (event: ApiEvent): void => {
    countAnswer(event);
    orders.heard(event);
  };
  return { registry, heard, stop: unwatch };
}

function describeNode({ node, software, peers }: MetricsDeps, registry: Registry): void {
  const registers = [registry];
  const labelNames = ['version', 'node', 'network'];
  new Gauge({
    name: 'anwansi_build_info',
    help: 'Version of the software.',
    labelNames,
    registers,
  }).set(
    { version: software, node: process.version, network: hex(node.rules.network).slice(0, 16) },
    1,
  );
  const gauge = gaugeAdder(registry);
  const final = () => node.state().final.header;
  gauge('anwansi_node_start_time_seconds', 'Start time of the node.', () => node.startedAt / 1000);
  gauge('anwansi_chain_finalized_height', 'Height of the last final block.', () => final().height);
  gauge('anwansi_chain_head_height', 'Height of the highest block that is known.', () =>
    [...node.state().tree.values()].reduce(
      (most, { header }) => Math.max(most, header.height),
      final().height,
    ),
  );
  gauge(
    'anwansi_chain_head_timestamp_seconds',
    'Chain time of the last final block.',
    () => final().timeMs / 1000,
  );
  gauge('anwansi_sync_state', '1 syncing or stalled, 2 synced.', () =>
    statusOf(node, { software, peers: 0, addresses: [] }).sync === 'synced' ? 2 : 1,
  );
  gauge('anwansi_epoch', 'Number of the epoch.', () => node.rules.epoch);
  gauge('anwansi_seated', '1 if the node votes with a seat, 0 if it only observes.', () =>
    node.seat === null ? 0 : 1,
  );
  const hearing = () => hearingOf(node, Date.now());
  gauge('anwansi_validators', 'Validators in this epoch.', () => node.rules.seats.length);
  gauge(
    'anwansi_validators_online',
    'Validators that were recently active.',
    () => hearing().heard.length,
  );
  gauge(
    'anwansi_validators_quorum',
    'Validators needed to finalize a block.',
    () => hearing().needed,
  );
  gauge(
    'anwansi_collector_support_seats',
    'Seats known to support collectors; 0 in a small network.',
    () => node.state().presence.seats.size,
  );
  gauge('anwansi_blobs_bytes', 'Bytes of all blobs.', () => node.blobs.bytes());
  const connected: Gauge<'transport'> = new Gauge({
    name: 'anwansi_peers',
    help: 'Peers that are connected.',
    labelNames: ['transport'],
    registers,
    collect: () => {
      const counts = { tcp: 0, ws: 0 };
      for (const peer of peers())
        if (peer.connected) counts[/\/wss?(\/|$)/.test(peer.addresses[0] ?? '') ? 'ws' : 'tcp']++;
      for (const [transport, count] of Object.entries(counts)) connected.set({ transport }, count);
    },
  });
  const jobs: Gauge<'state'> = new Gauge({
    name: 'anwansi_jobs',
    help: 'Jobs of the last final state that have not ended.',
    labelNames: ['state'],
    registers,
    collect: () => {
      const cursor = new StateCursor(node.state().final.map);
      const counts = { ordered: 0, running: 0 };
      for (const id of cursor.open()) {
        const state = cursor.job(id)?.state;
        if (state === 'ordered' || state === 'running') counts[state]++;
      }
      for (const [state, count] of Object.entries(counts)) jobs.set({ state }, count);
    },
  });
}

function pageMeasures({ tables }: AnwansiNode): readonly Measure[] {
  return [
    {
      name: 'anwansi_table_pages_underreplicated',
      help: 'Table pages, or buckets in format 2, with at least one holder that lacks them or is unreachable.',
      read: () => tables.health().underreplicated,
    },
    {
      name: 'anwansi_table_pages_unavailable',
      help: 'Table pages, or buckets in format 2, that no reachable holder has.',
      read: () => tables.health().unavailable,
    },
    {
      name: 'anwansi_table_pages_handing_over',
      help: 'Table pages, or buckets in format 2, that this node keeps until their holders have them.',
      read: () => tables.health().handingOver,
    },
    {
      name: 'anwansi_table_scrub_timestamp_seconds',
      help: 'End of the last complete check of the pages on this disk; 0 if none since the start.',
      read: () => tables.health().scrubbedMs / 1000,
    },
  ];
}

/** Exports counts that another part of the node keeps. */
function countByLabel(
  registry: Registry,
  label: string,
  read: () => Readonly<Record<string, number>> | undefined,
  description: { readonly name: string; readonly help: string },
): void {
  const counter: Counter<string> = new Counter({
    ...description,
    labelNames: [label],
    registers: [registry],
    collect: () => {
      counter.reset();
      for (const [value, count] of Object.entries(read() ?? {})) counter.labels(value).inc(count);
    },
  });
}

function countDamagedPages({ tables }: AnwansiNode, registry: Registry): void {
  const damaged: Counter = new Counter({
    name: 'anwansi_table_pages_damaged_total',
    help: 'Table pages, or buckets in format 2, that were found damaged or missing on this disk.',
    registers: [registry],
    collect: () => {
      damaged.reset();
      damaged.inc(tables.health().damaged);
    },
  });
}

/** Counts ended jobs, and their duration in chain time. */
function countJobs(registry: Registry): (event: NodeEvent) => void {
  const registers = [registry];
  const finished = new Counter({
    name: 'anwansi_jobs_finished_total',
    help: 'Jobs that have ended.',
    labelNames: ['outcome'],
    registers,
  });
  const finality = new Histogram({
    name: 'anwansi_job_finality_seconds',
    help: 'Chain time from the block that ordered a job to the one that ended it.',
    buckets: [1, 2, 5, 10, 20, 40, 80, 160, 320],
    registers,
  });
  return (event) => {
    if (event.kind !== 'final') return;
    const cursor = new StateCursor(event.chain.map);
    for (const { record } of event.ended) {
      finished.inc({ outcome: record.state });
      const from = cursor.recent(record.includedHeight)?.timeMs;
      const to = cursor.recent(record.ended!)?.timeMs ?? event.chain.header.timeMs;
      if (from !== undefined) finality.observe((to - from) / 1000);
    }
  };
}

function countAnswers(registry: Registry): (event: ApiEvent) => void {
  const registers = [registry];
  const requests = new Counter({
    name: 'anwansi_api_requests_total',
    help: 'Requests by route, method and status.',
    labelNames: ['route', 'method', 'code'],
    registers,
  });
  const duration = new Histogram({
    name: 'anwansi_api_request_duration_seconds',
    help: 'Time until the response starts.',
    labelNames: ['route', 'method'],
    buckets: [0.001, 0.005, 0.02, 0.1, 0.5, 2, 10, 60],
    registers,
  });
  const name = 'anwansi_events_clients';
  const streams = new Gauge({ name, help: 'Open streams of events.', registers });
  const submitted = new Counter({
    name: 'anwansi_jobs_submitted_total',
    help: 'Jobs that were submitted here for the first time.',
    registers,
  });
  const receipts = new Counter({
    name: 'anwansi_receipts_issued_total',
    help: 'Receipts issued by this node.',
    registers,
  });
  return (event) => {
    if (event.kind === 'submitted') submitted.inc();
    if (event.kind === 'receipt') receipts.inc();
    if (event.kind === 'streams') streams.set(event.open);
    if (event.kind !== 'answered') return;
    const method = methods.includes(event.method) ? event.method : 'other';
    requests.inc({ route: event.route, method, code: event.status });
    duration.observe({ route: event.route, method }, event.ms / 1000);
  };
}

/** An application that serves only the metrics, for a separate server. */
export function createMetricsApp(
  { registry }: Pick<Metrics, 'registry'>,
  options: GuardOptions,
  log: ApiLog,
): App {
  return guardedApp(options, log, [
    route(
      routes.metrics,
      async () =>
        new Response(await registry.metrics(), {
          headers: { 'content-type': registry.contentType },
        }),
    ),
  ]);
}
