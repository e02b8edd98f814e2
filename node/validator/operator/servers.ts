/** Starts the servers that run alongside a node: first its HTTP API, then its metrics. */

import type { Peer } from '../../api-schema/schemas.ts';
import { isLoopback } from '../../base/loopback.ts';
import { release } from '../../base/release.ts';
import { createApi } from '../api/app.ts';
import { type ApiEvent, boundedLog } from '../api/dependencies.ts';
import { epochOf } from '../api/epoch-view.ts';
import { createMetrics, createMetricsApp, type Metrics } from '../api/metrics.ts';
import type { GuardOptions } from '../api/request-guard.ts';
import { startApi } from '../api/server.ts';
import { tableSpaceOf } from '../api/table-space-view.ts';
import { memberFindings, refusalFinding } from './closed-network.ts';
import { growthFinding, measureDisk, watchDisk } from './disk-forecast.ts';
import { freeBytes } from './disk-space.ts';
import { findingsOf } from './health-checks.ts';
import { hostFindings } from './host-checks.ts';
import type { Log } from './log.ts';
import type { ServerDeps, ServerStart } from './start.ts';
import { tableSpaceFinding, watchTableGrowth } from './table-growth.ts';

const software = `anwansi/${release}`;

// The metrics include counters of the API and share its token, so they start after it.
const measuring = new WeakMap<ServerDeps, { metrics: Metrics; token: GuardOptions['token'] }>();

const apiServer: ServerStart = async (parts) => {
  const { node, network, executor, scratch, config, paths, log, fleet, settings } = parts;
  const { host, port, allow_remote: allowRemote, allowed_hosts: allowedNames } = config.api;
  const isClosed = parts.genesis.closed !== null;
  const token = settings.needsToken ? settings.token : null;
  const canVote = (): boolean => {
    const { motions, admissions } = epochOf(node);
    return motions !== undefined && admissions !== undefined;
  };
  const peers = (): readonly Peer[] =>
    network.known().map((peer) => ({ ...peer, id: peer.id ?? '', addresses: [...peer.addresses] }));
  // Rate-limited, so that refused requests cannot fill the log.
  const logEvent = boundedLog((event) => logAnswer(log, event));
  const disk = {
    name: 'anwansi_disk_free_bytes',
    help: 'Free space on the disk of the data directory.',
    read: () => freeBytes(paths.data),
  };
  const forecast = await watchDisk(paths.diskUsage, () => measureDisk(parts), log);
  const diskFull = {
    name: 'anwansi_disk_full_days',
    help: 'Days until the disk is full at the present rate; +Inf if never, NaN if not known yet. history.keep_days prunes old blocks.',
    read: async () => (await forecast.daysLeft()) ?? Number.NaN,
  };
  const held = {
    name: 'anwansi_peer_held_bytes',
    help: 'Bytes that wait to be sent to peers, or to become a whole message.',
    read: () => network.usage().heldBytes,
  };
  const exceeded = () => network.usage().exceeded;
  const measures = [disk, diskFull, held, ...(fleet?.measures ?? [])];
  const growth = await watchTableGrowth(paths.tableUsage, node, log);
  const metrics = createMetrics({
    node,
    software,
    peers,
    measures,
    exceeded,
    sandboxFailures: parts.sandboxFailures,
    tableGrowth: growth.bytesPerDay,
    accounts: config.metrics.accounts,
    process: true,
  });
  measuring.set(parts, { metrics, token });
  const app = createApi({
    node,
    executor,
    scratch,
    software,
    peers,
    addresses: network.addresses,
    directory: network.directory,
    names: network.validatorNames.list,
    tableGrowth: growth.bytesPerDay,
    findings: async () => [
      ...(await findingsOf({ node, peers, directory: paths.data })),
      ...(await hostFindings()),
      growthFinding(await forecast.daysLeft(), config.history.keep_days),
      tableSpaceFinding(tableSpaceOf(node, growth.bytesPerDay())),
      ...(isClosed ? memberFindings(peers()) : []),
      ...(parts.gate?.refusedKeys().map((one) => refusalFinding(one, canVote())) ?? []),
      ...settings.findings(),
      ...(fleet?.findings() ?? []),
    ],
    duties: node.duties,
    stateProof: node.stateProof,
    token,
    tokenFolder: paths.tokens,
    origins: config.api.origins,
    openToRead: config.api.open_to_read,
    allowedHosts: isLoopback(host) ? allowedNames : [host, ...allowedNames],
    log: (event) => {
      metrics.heard(event);
      logEvent(event);
    },
  });
  const { address, stop } = await startApi({
    app,
    host,
    port,
    allowRemote,
    log: logEvent,
  });
  const stopSampling = forecast.start();
  const stopGrowth = growth.start();
  return { name: 'api', address, stop: () => stopSampling().then(stopGrowth).then(stop) };
};

const metricsServer: ServerStart = async (parts) => {
  const { metrics, token } = measuring.get(parts)!;
  const log = boundedLog((event) => logAnswer(parts.log, event));
  const app = createMetricsApp(
    metrics,
    { token, tokenFolder: parts.paths.tokens, openToLocal: true, allowedHosts: [] },
    log,
  );
  const { port } = parts.config.metrics;
  const listening = await startApi({ app, host: '127.0.0.1', port, allowRemote: false, log });
  return {
    name: 'metrics',
    address: listening.address,
    stop: async () => {
      metrics.stop();
      await listening.stop();
    },
  };
};

export const servers: readonly ServerStart[] = [apiServer, metricsServer];

/** Logs refusals and unexpected errors; successes and 404s, which polling causes, only at debug level. */
function logAnswer(log: Log, event: ApiEvent): void {
  const facts = { module: 'api', ...event };
  if (event.kind === 'unexpected') log.error(facts, 'a request failed');
  else if (
    event.kind === 'connection-refused' ||
    (event.kind === 'answered' && event.status >= 400 && event.status !== 404)
  )
    log.info(facts, 'refused');
  else log.debug(facts, event.kind);
}
