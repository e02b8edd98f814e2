/** Writes a fleet's folder: the settings for its NATS server, its seat and its workers. */

import { execFile } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, rename, rm } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { poll } from '../../base/async.ts';
import { FileError, makeFolder, writeOnce, writeSecretOnce } from '../../base/files.ts';
import { systemCode } from '../../base/system-error.ts';
import { oneLine } from '../../base/text.ts';
import { seatUser, workerRights } from '../fleet/connection.ts';
import { FleetError } from '../fleet/error.ts';
import { readToml } from './config.ts';

const certificateDays = 3_650;
/** How long `fleet add` waits for a concurrent `fleet add` to finish, in milliseconds. */
const lockMs = 20_000;

/** The settings that a node needs under `[fleet]`. */
export type FleetSettings = Readonly<Record<'url' | 'credentials_file' | 'ca_file', string>>;

/** Returns what is wrong with a host name, or null if it is valid. */
export function hostFault(host: string): string | null {
  const isName = /^(?=.{1,253}$)[a-z\d]([a-z\d-]*[a-z\d])?(\.[a-z\d]([a-z\d-]*[a-z\d])?)*$/i;
  if (['0.0.0.0', '::'].includes(host)) return 'nobody can connect to this address';
  return isIP(host) !== 0 || isName.test(host) ? null : 'expected a host name or an IP address';
}

/** Returns what is wrong with a worker name, or null. The name is used as a token in NATS subjects. */
export function workerNameFault(name: string): string | null {
  if (name === seatUser) return 'this name is reserved for the validator';
  return /^[a-z\d][a-z\d_-]{0,47}$/.test(name)
    ? null
    : 'expected 1 to 48 lower-case letters, digits, - and _';
}

const newPassword = (): string => randomBytes(32).toString('hex');

/**
 * @throws FileError `DIRECTORY_UNUSABLE` if the directory already has a fleet; FleetError
 *   `FLEET_OPENSSL`
 */
export async function createFleet(
  directory: string,
  host: string,
  port: number,
): Promise<FleetSettings> {
  const at = (name: string): string => join(directory, name);
  const names = ['nats.conf', 'users.conf', 'server.key', 'ca.pem', 'seat.key', 'seat.toml'];
  const taken = names.find((name) => existsSync(at(name)));
  if (taken !== undefined) throw unusable(directory, `it has a ${taken} already`);
  await makeFolder(directory);
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  await writeSecretOnce(at('server.key'), `${privateKey.export({ type: 'pkcs8', format: 'pem' })}`);
  const certificate = await selfSigned(at('server.key'), host).catch(async (error: unknown) => {
    await rm(at('server.key'));
    throw error;
  });
  const password = newPassword();
  const address = `${isIP(host) === 6 ? `[${host}]` : host}:${port}`;
  const settings = {
    url: `tls://${address}`,
    credentials_file: at('seat.key'),
    ca_file: at('ca.pem'),
  };
  const isLocal = /^(127\.[\d.]+|::1|localhost)$/.test(host);
  await writeOnce(at('ca.pem'), certificate);
  await writeSecretOnce(at('seat.key'), `${password}\n`);
  await writeSecretOnce(at('users.conf'), `users: [\n${userLine(seatUser, { password })}]\n`);
  await writeOnce(at('nats.conf'), serverSettings(isLocal ? address : `0.0.0.0:${port}`));
  await writeOnce(at('seat.toml'), `[fleet]\n${tomlLines(settings)}\n`);
  return settings;
}

export function tomlLines(settings: Readonly<Record<string, string>>): string {
  return Object.entries(settings)
    .map(([key, value]) => `${key} = ${JSON.stringify(value)}`)
    .join('\n');
}

function serverSettings(listen: string): string {
  return `# The server of an Anwansi fleet. In this folder, run: nats-server -c nats.conf
listen: "${listen}"
pid_file: "nats.pid"
# The queue is in memory: the seat sends again what a restart has lost.
jetstream { store_dir: "store", max_mem: 1GB, max_file: 0 }
# The timeouts allow for machines whose cores are all busy.
tls { cert_file: "ca.pem", key_file: "server.key", timeout: 20 }
authorization {
  timeout: 20
  include "users.conf"
}
`;
}

function userLine(user: string, rest: object): string {
  return `  ${JSON.stringify({ user, ...rest })}\n`;
}

/** The server's certificate is self-signed, so there is no separate CA key to protect. */
async function selfSigned(keyFile: string, host: string): Promise<string> {
  const args = ['req', '-x509', '-new', '-key', keyFile, '-days', `${certificateDays}`];
  const name = `subjectAltName=${isIP(host) === 0 ? 'DNS' : 'IP'}:${host}`;
  try {
    const subject = ['-subj', '/CN=Anwansi fleet', '-addext', name];
    return (await promisify(execFile)('openssl', [...args, ...subject])).stdout;
  } catch (cause) {
    const message =
      systemCode(cause) === 'ENOENT'
        ? 'creating a fleet’s certificate requires openssl, which is not in PATH'
        : `openssl made no certificate: ${oneLine((cause as { stderr?: string }).stderr ?? '')}`;
    throw new FleetError('FLEET_OPENSSL', message, { cause });
  }
}

/**
 * Creates a NATS user and a settings file for a worker. Returns the path of the file.
 * @throws FleetError `FLEET_NONE`, FileError `DIRECTORY_UNUSABLE`
 */
export async function addWorker(directory: string, name: string): Promise<string> {
  const at = (file: string): string => join(directory, file);
  const missing = ['seat.toml', 'users.conf', 'ca.pem'].find((file) => !existsSync(at(file)));
  if (missing !== undefined) throw new FleetError('FLEET_NONE', `there is no ${at(missing)}`);
  const { url } = ((await readToml(at('seat.toml')))?.fleet ?? {}) as { url?: unknown };
  if (typeof url !== 'string') throw new FleetError('FLEET_NONE', `${at('seat.toml')} has no url`);
  const ca = await readFile(at('ca.pem'), 'utf8');
  const file = at(`${name}.toml`);
  const lock = at('users.lock');
  const draft = at('users.draft');
  const takeLock = async () => (await writeOnce(lock, '')) || undefined;
  if (!(await poll(takeLock, { intervalMs: 50, timeoutMs: lockMs })))
    throw unusable(directory, 'another `fleet add` is running; if none is, delete users.lock');
  try {
    const users = await readFile(at('users.conf'), 'utf8');
    const end = users.lastIndexOf(']');
    if (end < 0) throw unusable(at('users.conf'), 'its list of users has no end');
    if (new RegExp(`^(?:(?!#).)*"user":\\s*"${name}"`, 'm').test(users))
      throw unusable(directory, `users.conf has a worker ${name} already`);
    const password = newPassword();
    const settings = [
      '# A worker of an Anwansi fleet. Keep this file secret, with mode 600.',
      tomlLines({ url, name, password }),
      `ca = """\n${ca}"""\n`,
    ];
    if (!(await writeSecretOnce(file, settings.join('\n'))))
      throw unusable(directory, `it has a ${name}.toml already`);
    const line = userLine(name, { password, permissions: workerRights(name) });
    await rm(draft, { force: true });
    await writeSecretOnce(draft, users.slice(0, end) + line + users.slice(end));
    await rename(draft, at('users.conf'));
    return file;
  } finally {
    await rm(lock, { force: true });
  }
}

function unusable(path: string, reason: string): FileError {
  return new FileError({ code: 'DIRECTORY_UNUSABLE', path, reason, userId: null });
}
