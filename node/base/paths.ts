/** The paths of a node's files, in its data directory or in the user's standard folders. */
import { existsSync } from 'node:fs';
import { basename, isAbsolute, join } from 'node:path';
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
  /** Names a key that has never signed. It is outside `keys`, so that it is not backed up with them. */
  readonly unused: string;
  /** The addresses of earlier peers. */
  readonly peers: string;
  /** The keys that refused seats have changed to. */
  readonly refused: string;
  /** Files for sandboxed children, one folder for each process. */
  readonly scratch: string;
  readonly pid: string;
  readonly apiToken: string;
  /** The folder of the named API tokens. */
  readonly tokens: string;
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
  return {
    data,
    config: join(config, defaultConfigFile),
    keys,
    seatKey: credential('seat.key') ?? join(keys, 'seat.key'),
    peerKey: credential('peer.key') ?? join(keys, 'peer.key'),
    validator: join(data, 'validator.json'),
    genesis: join(data, 'genesis.cbor'),
    trust: join(data, 'trust.json'),
    ready: join(data, 'ready-rules'),
    restoring: join(data, 'restoring'),
    unused: join(data, 'unused'),
    peers: join(data, 'peers.txt'),
    refused: join(data, 'refused.txt'),
    scratch: join(data, 'scratch'),
    pid: join(state, 'pid'),
    apiToken: join(state, 'api-token'),
    tokens: join(data, 'tokens'),
  };
}

/** The path of a file that systemd has decrypted for this process; null if there is none. */
function credential(name: string): string | null {
  const folder = process.env.CREDENTIALS_DIRECTORY;
  return folder && existsSync(join(folder, name)) ? join(folder, name) : null;
}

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
