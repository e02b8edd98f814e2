/** The paths of a node's files, in its data directory or in the user's standard folders. */
import { existsSync } from 'node:fs';
import { basename, isAbsolute, join, resolve } from 'node:path';
import { ProtocolError } from '../../protocol/errors.ts';
import { defaultConfigFile } from './defaults.ts';

class HomeError extends ProtocolError {
  constructor(options?: ErrorOptions) {
    const message =
      'this user has no home folder (HOME is empty or missing), so there is no default data directory';
    super({ code: 'HOME_MISSING' }, message, options);
  }
}

/** The paths of all files of a node. They are absolute if the directory is. */
export type OperatorPaths = {
  /** The node's data directory, with `store` and `blobs`. */
  readonly data: string;
  readonly config: string;
  readonly keys: string;
  readonly seatKey: string;
  readonly peerKey: string;
  /** The public keys, which are needed to create a genesis. */
  readonly validator: string;
  readonly genesis: string;
  /** The trust file for auditors of this network. */
  readonly trust: string;
  /** The version of the rules that the operator is ready for. */
  readonly ready: string;
  /** Exists while a restored validator must not sign. */
  readonly restoring: string;
  /** The request of `node resume`, and the node's answer. */
  readonly resume: string;
  /** Names a key that has never signed. It is outside `keys`, so that it is not backed up with them. */
  readonly unused: string;
  /** The addresses of earlier peers. */
  readonly peers: string;
  /** The keys that refused seats have changed to. */
  readonly refused: string;
  /** Recent measurements of the disk, for the forecast of when it will be full. */
  readonly diskUsage: string;
  /** Recent measurements of the size of all tables. */
  readonly tableUsage: string;
  /** Files for sandboxed children, one folder for each process. */
  readonly scratch: string;
  readonly pid: string;
  readonly apiToken: string;
  /** The folder of the named API tokens. */
  readonly tokens: string;
  /** The folder of the keys that `node expel` has refused. */
  readonly expelled: string;
  /** The files that exist but are not read, each with the one that is read instead. */
  readonly ignored: () => readonly (readonly [file: string, used: string])[];
};

/**
 * The files of a node: all under `directory`, or in the system's standard folders (XDG on Linux).
 * @throws HomeError `HOME_MISSING`
 */
export async function operatorPaths(directory: string | null): Promise<OperatorPaths> {
  const {
    config,
    data,
    log: state,
  } = directory === null
    ? await defaultFolders('config', 'data', 'log')
    : { config: directory, data: directory, log: directory };
  const keys = join(data, 'keys');
  // Operators also put these two into the default data directory, or name that with --data-dir.
  const usual = await defaultFolders('config', 'data', 'log').catch(() => null);
  const others = usual?.data === resolve(data) ? usual : null;
  const filesIn = (name: string, ...folders: (string | undefined)[]): string[] =>
    [...new Set(folders)].flatMap((folder) => (folder === undefined ? [] : [join(folder, name)]));
  const tokenCredential = credential('api-token');
  const places = {
    config: filesIn(defaultConfigFile, config, data, others?.config),
    apiToken: [
      ...(tokenCredential ? [tokenCredential] : []),
      ...filesIn('api-token', state, data, others?.log),
    ],
  };
  const chosen = (files: readonly string[]): string => files.find(existsSync) ?? files[0]!;
  const used = { config: chosen(places.config), apiToken: chosen(places.apiToken) };
  const unread = (name: keyof typeof used) =>
    places[name]
      .filter((file) => file !== used[name] && existsSync(file))
      .map((file) => [file, used[name]] as const);
  return {
    data,
    ...used,
    keys,
    seatKey: credential('seat.key') ?? join(keys, 'seat.key'),
    peerKey: credential('peer.key') ?? join(keys, 'peer.key'),
    validator: join(data, 'validator.json'),
    genesis: join(data, 'genesis.cbor'),
    trust: join(data, 'trust.json'),
    ready: join(data, 'ready-rules'),
    restoring: join(data, 'restoring'),
    resume: join(data, 'resume.json'),
    unused: join(data, 'unused'),
    peers: join(data, 'peers.txt'),
    refused: join(data, 'refused.txt'),
    diskUsage: join(data, 'disk-usage.json'),
    tableUsage: join(data, 'table-usage.json'),
    scratch: join(data, 'scratch'),
    pid: join(state, 'pid'),
    tokens: join(data, 'tokens'),
    expelled: join(data, 'expelled'),
    ignored: () => [...unread('config'), ...unread('apiToken')],
  };
}

/** The path of a file that systemd has decrypted for this process; null if there is none. */
function credential(name: string): string | null {
  const folder = process.env.CREDENTIALS_DIRECTORY;
  return folder && existsSync(join(folder, name)) ? join(folder, name) : null;
}

/** systemd protects a credential with an access list, which the file's mode shows as group access. */
export function isCredential(path: string): boolean {
  return path === credential(basename(path));
}

/** The user's cache folder. @throws HomeError `HOME_MISSING` */
export async function cacheFolder(): Promise<string> {
  return (await defaultFolders('cache')).cache;
}

/** The user's standard folders, by purpose. @throws HomeError `HOME_MISSING` */
async function defaultFolders<K extends 'config' | 'data' | 'log' | 'cache'>(
  ...names: readonly K[]
): Promise<Readonly<Record<K, string>>> {
  // Loaded on demand, because it throws if a user has no home folder, as in containers.
  const folders = await import('env-paths').then(
    ({ default: envPaths }) => envPaths('anwansi', { suffix: '' }),
    (cause: unknown) => {
      throw new HomeError({ cause });
    },
  );
  // With an empty HOME the paths would be relative, and secret keys would be written to the current
  // folder.
  if (!names.every((name) => isAbsolute(folders[name]))) throw new HomeError();
  return folders;
}
