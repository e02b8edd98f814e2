/** Connects a node to its fleet, and reports on the fleet through health findings, metrics and status. */
import { X509Certificate } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import { tryOrNull } from '../../../protocol/errors.ts';
import type { Finding } from '../../api-schema/schemas.ts';
import { readBounded } from '../../base/files.ts';
import type { Executor } from '../../base/interfaces.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { savedText } from '../../base/saved-text.ts';
import type { Measure } from '../api/metrics.ts';
import { dial, type FleetLogin, requestMs, seatUser } from '../fleet/connection.ts';
import { FleetError } from '../fleet/error.ts';
import { openFleet } from '../fleet/fleet.ts';
import { type FleetStatus, fleetStatusSchema, readJson } from '../fleet/messages.ts';
import { askStatus } from '../fleet/queue.ts';
import { checkServer } from '../fleet/stream.ts';
import { fleetLanes } from '../runtime/fleet-lanes.ts';
import type { FleetLanes, NodeDeps } from '../runtime/resources.ts';
import type { Config } from './config.ts';
import { OperatorError } from './error.ts';
import { checkPrivate } from './keys.ts';
import type { Log } from './log.ts';

const fileBytesMax = 1024 * 1024;

export type SeatFleet = {
  readonly lanes: (deps: NodeDeps) => FleetLanes;
  readonly findings: () => readonly Finding[];
  readonly measures: readonly Measure[];
  readonly close: () => Promise<void>;
};

type FleetPlace = {
  readonly config: Pick<Config, 'fleet'>;
  readonly paths: Pick<OperatorPaths, 'config'>;
};

/** Does not wait for the server, because a seat must vote even without it. @throws OperatorError */
export async function startFleet(
  options: FleetPlace & { readonly executor: Executor; readonly log: Log },
): Promise<SeatFleet> {
  const { config, executor, log } = options;
  const { lease_ms: leaseMs, attempts, recheck, local } = config.fleet;
  const fleet = openFleet({
    login: await seatLogin(options),
    leaseMs,
    attempts,
    recheck,
    local,
    executor,
    log: {
      info: (facts, message) => log.info({ module: 'fleet', ...facts }, message),
      warn: (facts, message) => log.warn({ module: 'fleet', ...facts }, message),
    },
  });
  return {
    lanes: (deps) => fleetLanes(deps, fleet),
    findings: () => fleetFindings(fleet.status(), local),
    measures: gauges.map(([name, help, read]) => ({
      name: `anwansi_fleet_${name}`,
      help,
      read: () => read(fleet.status()),
    })),
    close: fleet.close,
  };
}

/**
 * Relative paths are resolved against the folder of the node's settings file.
 * @throws OperatorError, FleetError
 */
export async function seatLogin({ config: { fleet }, paths }: FleetPlace): Promise<FleetLogin> {
  const { url } = fleet;
  if (url === undefined) throw new FleetError('FLEET_NONE', `${paths.config} has no fleet.url`);
  const read = async (key: 'credentials_file' | 'ca_file', fault: typeof certificateFault) => {
    const refusal = (origin: string, reason: string): OperatorError =>
      new OperatorError({ code: 'CONFIG_VALUE', key: `fleet.${key}`, origin, reason });
    if (fleet[key] === undefined) throw refusal(paths.config, 'it is needed with fleet.url');
    const file = resolve(dirname(paths.config), fleet[key]);
    const bytes = await readBounded(file, fileBytesMax);
    if (bytes === null) throw refusal(file, 'there is no such file');
    const text = (bytes === 'too-long' ? null : savedText(bytes))?.trim() ?? '';
    const reason = fault(text);
    if (reason !== null) throw refusal(file, reason);
    if (key === 'credentials_file') await checkPrivate(file);
    return text;
  };
  const password = await read('credentials_file', (text) =>
    /^\S{1,1024}$/.test(text) ? null : 'expected the password alone, as in seat.key of the fleet',
  );
  const ca = fleet.ca_file === undefined ? null : await read('ca_file', certificateFault);
  return { url, user: seatUser, password, ca };
}

export function certificateFault(text: string): string | null {
  const certificate = tryOrNull(() => new X509Certificate(text));
  return certificate === null ? 'expected a certificate in PEM, as in ca.pem of the fleet' : null;
}

/** Requests the fleet's status from the running node, over NATS. @throws OperatorError, FleetError */
export async function askFleet(place: FleetPlace): Promise<FleetStatus> {
  const login = await seatLogin(place);
  const nats = await dial(login);
  let bytes: Uint8Array | null;
  try {
    bytes = await askStatus(nats, requestMs);
    // A node does not stay connected to an unsuitable server, so it cannot report the reason itself.
    if (bytes === null) await checkServer(nats);
  } finally {
    await nats.close();
  }
  if (bytes === null)
    throw new FleetError('FLEET_UNREACHABLE', `${login.url} answers, but no node uses it`);
  const status = readJson(fleetStatusSchema, bytes);
  if (status === null) throw new FleetError('FLEET_VERSION', 'the node runs a different version');
  return status;
}

const processCount = ({ workers }: FleetStatus): number =>
  workers.reduce((sum, { processes }) => sum + processes, 0);
const ignoredOf = ({ workers }: FleetStatus) => workers.filter(({ ignored }) => ignored !== null);

const gauges: readonly (readonly [string, string, (status: FleetStatus) => number])[] = [
  ['connected', '1 if the node is connected to its NATS server.', (s) => +(s.problem === null)],
  ['workers', 'Worker processes that accept tasks.', processCount],
  ['cores', 'Total cores of the workers.', (s) => s.cores],
  ['ignored_workers', 'Workers that gave a wrong answer.', (s) => ignoredOf(s).length],
  ['open_tasks', 'Tasks that wait for workers, or run on them.', (s) => s.tasks.open],
  ['done_tasks', 'Tasks that workers have done since the start.', (s) => s.tasks.done],
  ['local_tasks', 'Tasks that the node ran itself since the start.', (s) => s.tasks.local],
  ['repeated_tasks', 'Tasks that were given out again since the start.', (s) => s.tasks.repeated],
  ['rechecked_tasks', 'Tasks that were compared since the start.', (s) => s.tasks.rechecked],
];

/** Fleet problems are only warnings: a node without its fleet still votes and is still ready. */
function fleetFindings(status: FleetStatus, local: boolean): readonly Finding[] {
  const { problem, cores, tasks } = status;
  const warning = { name: 'fleet', state: 'warning' } as const;
  const wrong = ignoredOf(status).map(({ name, ignored }) => ({
    ...warning,
    cause: `The worker ${name} gave a wrong answer for ${ignored}.`,
    consequence: 'It is ignored until the node restarts. A lane with a wrong answer is not paid.',
    remedy: 'Check that machine, and remove its line from users.conf of the fleet.',
  }));
  const consequence = local
    ? 'The node runs its lanes on its own cores, and may be late with large ones.'
    : 'The seat abstains from its lanes, and is not paid for them.';
  if (problem !== null) {
    const remedy = 'Start nats-server; check fleet.url, the password and the certificate.';
    return [{ ...warning, cause: `No connection: ${problem}.`, consequence, remedy }, ...wrong];
  }
  if (cores === 0) {
    const remedy = 'Start one: `anwansi worker start --config NAME.toml`; see its log.';
    return [{ ...warning, cause: 'No worker takes tasks.', consequence, remedy }, ...wrong];
  }
  const cause =
    `Workers: ${processCount(status)}, with ${cores} cores. ` +
    `Tasks: ${tasks.done} done, ${tasks.repeated} repeated.`;
  const fine = { consequence: 'None.', remedy: 'Nothing to do.' };
  return [{ name: 'fleet', state: 'ok', cause, ...fine }, ...wrong];
}
