/** Writes files atomically and durably, and protects secret files from other users. */
import { randomBytes, randomUUID } from 'node:crypto';
import { link, open, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname, isAbsolute, join } from 'node:path';
import { hex } from '../../protocol/bytes.ts';
import { defaultConfigFile } from '../defaults.ts';
import { flushFolder, makeFolder as makeAnyFolder } from '../folders.ts';
import { bareDigits, savedBytes, savedText } from '../saved-text.ts';
import { isFull, StorageError } from '../storage/error.ts';
import { systemCode, systemReason } from '../system-error.ts';
import { shellWord } from '../text.ts';
import { OperatorError } from './error.ts';

const secretMode = 0o600;
const publicMode = 0o644;
const folderMode = 0o700;
/** Permission bits of other users. */
const othersMask = 0o077;

/** Creates a folder, with its parents, that only its owner can access. @throws OperatorError */
export async function makeFolder(path: string): Promise<void> {
  try {
    await makeAnyFolder(path, folderMode);
  } catch (cause) {
    throw unusable(path, cause);
  }
}

/** Writes a file atomically, replacing an existing one. @throws OperatorError */
export async function writeWhole(path: string, content: string | Uint8Array): Promise<void> {
  await writeAtomically(path, content, publicMode, rename);
}

/**
 * Writes a file unless it exists.
 * @returns false if the file already existed, in which case it is left unchanged.
 * @throws OperatorError
 */
export function writeOnce(path: string, content: string): Promise<boolean> {
  return writeAtomically(path, content, publicMode, linkOnce);
}

/** Like {@link writeOnce}, but only its owner can read it. */
export function writeSecretOnce(path: string, content: string): Promise<boolean> {
  return writeAtomically(path, content, secretMode, linkOnce);
}

/** Removes a file durably, if it exists. @throws OperatorError */
export async function removeWhole(path: string): Promise<void> {
  try {
    await rm(path, { force: true });
    await flushFolder(dirname(path));
  } catch (cause) {
    throw unusable(path, cause);
  }
}

/** A link never replaces an existing file, and makes the complete file visible at once. */
async function linkOnce(draft: string, target: string): Promise<boolean> {
  try {
    await link(draft, target);
    return true;
  } catch (error) {
    if (systemCode(error) === 'EEXIST') return false;
    throw error;
  } finally {
    await rm(draft, { force: true });
  }
}

async function writeAtomically<T>(
  path: string,
  content: string | Uint8Array,
  mode: number,
  put: (draft: string, target: string) => Promise<T>,
): Promise<T> {
  const draft = `${path}.${randomUUID()}.draft`;
  try {
    await makeAnyFolder(dirname(path), folderMode);
    const file = await open(draft, 'wx', mode);
    try {
      await file.writeFile(content);
      await file.sync();
    } finally {
      await file.close();
    }
    const result = await put(draft, path);
    await flushFolder(dirname(path));
    return result;
  } catch (cause) {
    await rm(draft, { force: true }).catch(() => undefined);
    throw unusable(path, cause);
  }
}

/** Reads a file of at most `bytesMax` bytes; null if there is none, `too-long` if it is longer. */
export async function readBounded(
  path: string,
  bytesMax: number,
): Promise<Uint8Array | null | 'too-long'> {
  try {
    const found = await stat(path);
    if (found.size > bytesMax) return 'too-long';
    return new Uint8Array(await readFile(path));
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCode(cause))) return null;
    throw unusable(path, cause);
  }
}

/**
 * Refuses a file or folder that other users can access. Windows has no such permissions.
 * @throws OperatorError `KEY_MODE`
 */
export async function checkPrivate(path: string): Promise<void> {
  if (process.platform === 'win32') return;
  let found: Awaited<ReturnType<typeof stat>>;
  try {
    found = await stat(path);
  } catch (cause) {
    throw unusable(path, cause);
  }
  if ((found.mode & othersMask) === 0) return;
  const mode = (found.mode & 0o777).toString(8).padStart(3, '0');
  throw new OperatorError({
    code: 'KEY_MODE',
    path,
    mode,
    wanted: found.isDirectory() ? '700' : '600',
  });
}

function unusable(path: string, cause: unknown): OperatorError | StorageError {
  if (cause instanceof OperatorError) return cause;
  if (isFull(cause))
    return new StorageError({ code: 'STORE_NO_SPACE', directory: path }, { cause });
  const denied = ['EACCES', 'EPERM'].includes(systemCode(cause));
  const userId = denied ? (process.getuid?.() ?? null) : null;
  const reason = systemReason(cause);
  return new OperatorError({ code: 'DIRECTORY_UNUSABLE', path, reason, userId }, cause);
}

// The paths of an operator's files.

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
  /** Files for sandboxed children, one folder for each process. */
  readonly scratch: string;
  readonly pid: string;
  readonly apiToken: string;
};

/**
 * The files of a node: all under `directory`, or in the system's standard folders (XDG on Linux).
 * @throws OperatorError `HOME_MISSING`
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
    seatKey: join(keys, 'seat.key'),
    peerKey: join(keys, 'peer.key'),
    validator: join(data, 'validator.json'),
    genesis: join(data, 'genesis.cbor'),
    trust: join(data, 'trust.json'),
    ready: join(data, 'ready-rules'),
    scratch: join(data, 'scratch'),
    pid: join(state, 'pid'),
    apiToken: join(state, 'api-token'),
  };
}

/** The user's cache folder. @throws OperatorError `HOME_MISSING` */
export async function cacheFolder(): Promise<string> {
  return (await defaultFolders('cache')).cache;
}

/** The user's standard folders, by purpose. @throws OperatorError `HOME_MISSING` */
async function defaultFolders<K extends 'config' | 'data' | 'log' | 'cache'>(
  ...names: readonly K[]
): Promise<Readonly<Record<K, string>>> {
  // Loaded on demand, because it throws if a user has no home folder, as in containers.
  const folders = await import('env-paths').then(
    ({ default: envPaths }) => envPaths('anwansi', { suffix: '' }),
    (cause: unknown) => {
      throw new OperatorError({ code: 'HOME_MISSING' }, cause);
    },
  );
  // With an empty HOME the paths would be relative, and secret keys would be written to the current
  // folder.
  if (!names.every((name) => isAbsolute(folders[name])))
    throw new OperatorError({ code: 'HOME_MISSING' });
  return folders;
}

// Creates and reads the secret keys of a node.

/** Length of the seed from which all keys of a seat, or a peer id, are derived. */
export const seedBytes = 32;
/** Maximum length of a key file. */
const keyFileBytesMax = 4_096;

/** The files that {@link makeKeys} created; existing ones are not changed. */
export type MadeKeys = { readonly made: readonly string[]; readonly kept: readonly string[] };

/** Writes a new key; false if the file exists. @throws OperatorError */
export function makeKey(file: string): Promise<boolean> {
  return writeSecretOnce(file, `${hex(randomBytes(seedBytes))}\n`);
}

/** Creates missing keys from this machine's randomness. @throws OperatorError */
export async function makeKeys(paths: OperatorPaths): Promise<MadeKeys> {
  await makeFolder(paths.keys);
  await checkPrivate(paths.keys);
  const made: string[] = [];
  const kept: string[] = [];
  for (const file of [paths.seatKey, paths.peerKey, paths.apiToken]) {
    const isNew = await makeKey(file);
    (isNew ? made : kept).push(file);
  }
  return { made, kept };
}

/** Reads a key of a node. @throws OperatorError `KEY_MISSING`, `KEY_MODE`, `KEY_MALFORMED` */
export function readKey(paths: Pick<OperatorPaths, 'keys'>, file: string): Promise<Uint8Array> {
  return readSeed(file, [paths.keys, file], 'node init');
}

/** Reads an account's key, which may be in any folder. @throws as {@link readKey} */
export function readAccountKey(file: string): Promise<Uint8Array> {
  return readSeed(file, [file], `account new --key-file ${shellWord(file)}`);
}

async function readSeed(
  file: string,
  secret: readonly string[],
  madeBy: string,
): Promise<Uint8Array> {
  const bytes = await readBounded(file, keyFileBytesMax);
  if (bytes === null) throw new OperatorError({ code: 'KEY_MISSING', file, madeBy });
  const text = bytes === 'too-long' ? null : savedText(bytes);
  const seed = text === null ? null : savedBytes(text, seedBytes);
  if (seed === null)
    throw new OperatorError({
      code: 'KEY_MALFORMED',
      file,
      reason: `${otherContent(text)}; a key is ${2 * seedBytes} hexadecimal digits`,
    });
  for (const path of secret) await checkPrivate(path);
  return seed;
}

/** Describes a file that is not a key. Never quotes its content, which may be most of a secret. */
function otherContent(text: string | null): string {
  if (text === null) return 'it is no short text';
  const digits = bareDigits(text);
  if (digits === '') return 'it is empty';
  if (digits.startsWith('{')) return 'it is JSON, as the public files are';
  if (digits.startsWith('-----begin')) return 'it is in the PEM format of other programs';
  return /^[0-9a-f]+$/.test(digits) ? `it has ${digits.length} digits` : 'it has other characters';
}
