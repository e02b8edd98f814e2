/** Locks a key on this computer, so that no second process signs with it. */
import { once } from 'node:events';
import { lstat } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { concatBytes, hex, utf8 } from '../../../protocol/bytes.ts';
import { tryOrNull } from '../../../protocol/errors.ts';
import { nativeSha256 } from '../../base/crypto.ts';
import { tryLockFile } from '../../base/file-lock.ts';
import { makeFolder } from '../../base/files.ts';
import { operatorPaths } from '../../base/paths.ts';
import { systemCode } from '../../base/system-error.ts';
import { StorageError } from '../storage/error.ts';
import { openLevelStore } from '../storage/level.ts';
import { OperatorError } from './error.ts';

/** Milliseconds that the holder of a lock has to identify itself. */
const answerMsMax = 1_000;
const answerBytesMax = 4_096;

/** Held until it is released or its process ends, even after a crash. */
export type KeyLock = {
  readonly release: () => Promise<void>;
  /** Why no lock file could be created next to the key; null if there is one. */
  readonly unseen: Error | null;
};

/** One part of a {@link KeyLock}. */
type Hold = { readonly release: () => Promise<void> };

/**
 * `name`: a name in the kernel (an abstract socket on Linux, a pipe on Windows), with no file that
 * could become stale or be deleted. `folder`: on systems without such names, an empty database
 * whose file lock ends with its process.
 */
export type LockMethod = 'name' | 'folder';

export function defaultLockMethod(): LockMethod {
  return ['linux', 'win32'].includes(process.platform) ? 'name' : 'folder';
}

/**
 * Locks a key for one process on this computer, regardless of its data directory.
 *
 * Containers have separate kernel names and folders but may share the key folder, so a second lock is
 * taken in that folder. If that is impossible, as on a read-only volume, only the first lock is used.
 *
 * The lock's name is derived from the secret, so that nobody else can take the lock first.
 * @param seed - The key's secret bytes, and what it is locked for.
 * @param directory - Data directory of this process, shown to other processes that are refused.
 * @throws OperatorError `KEY_LOCKED`
 */
export async function lockKey(
  seed: Uint8Array,
  directory: string,
  method: LockMethod = defaultLockMethod(),
): Promise<KeyLock> {
  const name = nativeSha256(concatBytes(utf8('anwansi/key-lock'), seed));
  const first = await (method === 'name' ? lockByName(hex(name), directory) : lockByFolder(name));
  try {
    const { keys } = await operatorPaths(directory);
    await makeFolder(keys);
    const second = await lockFile(join(keys, `lock-${hex(name).slice(0, 16)}`));
    const release = async (): Promise<void> => {
      await second.release();
      await first.release();
    };
    return { release, unseen: null };
  } catch (error) {
    if (!(error instanceof OperatorError) || error.code !== 'KEY_LOCKED')
      return { ...first, unseen: error as Error };
    await first.release();
    throw error;
  }
}

/** @throws OperatorError `KEY_LOCKED` */
export async function lockFile(path: string): Promise<Hold> {
  const lock = tryLockFile(path);
  if (lock !== null) return lock;
  // A process id from another container could refer to a different process here.
  throw new OperatorError({ code: 'KEY_LOCKED', processId: null, directory: null });
}

async function lockByName(name: string, directory: string): Promise<Hold> {
  const path =
    process.platform === 'win32' ? `\\\\.\\pipe\\anwansi-key-${name}` : `\0anwansi-key-${name}`;
  const holder = JSON.stringify({ processId: process.pid, directory });
  const server = createServer((socket) => {
    socket.on('error', () => undefined).setTimeout(answerMsMax, () => socket.destroy());
    socket.unref().end(holder);
  });
  try {
    await once(server.listen(path), 'listening');
  } catch (cause) {
    if (systemCode(cause) !== 'EADDRINUSE') throw cause;
    throw new OperatorError({ code: 'KEY_LOCKED', ...(await holderOf(path)) }, cause);
  }
  // A connection that breaks while it is accepted must not end the process.
  server.on('error', () => undefined).unref();
  return {
    release: () => new Promise((resolve) => void server.close(() => resolve())),
  };
}

type Holder = { readonly processId: number | null; readonly directory: string | null };

/** What the holder says about itself, for messages only: it may be missing or wrong. */
function holderOf(path: string): Promise<Holder> {
  return new Promise((resolve) => {
    let text = '';
    const socket = connect(path);
    const end = (): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(readHolder(text));
    };
    const timer = setTimeout(end, answerMsMax);
    socket.setEncoding('utf8').on('data', (part) => {
      text += part;
      if (text.length > answerBytesMax) end();
    });
    socket.on('error', end).on('close', end);
  });
}

function readHolder(text: string): Holder {
  const { processId, directory } = tryOrNull(() => JSON.parse(text)) ?? {};
  const printable = typeof directory === 'string' && !/\p{C}/u.test(directory);
  return {
    processId: Number.isSafeInteger(processId) ? processId : null,
    directory: printable ? directory : null,
  };
}

async function lockByFolder(name: Uint8Array): Promise<Hold> {
  const directory = join(await runtimeFolder(), `key-${hex(name)}`);
  try {
    const store = await openLevelStore({ directory, network: name });
    return { release: () => store.close() };
  } catch (cause) {
    if (!(cause instanceof StorageError) || cause.detail.code !== 'STORE_LOCKED') throw cause;
    const { processId } = cause.detail;
    throw new OperatorError({ code: 'KEY_LOCKED', processId, directory: null }, cause);
  }
}

/** A per-user folder shared by all data directories. @throws `DIRECTORY_UNSAFE` */
async function runtimeFolder(): Promise<string> {
  const user = process.getuid?.() ?? 0;
  const own = process.env.XDG_RUNTIME_DIR;
  const path = own ? join(own, 'anwansi') : join(tmpdir(), `anwansi-${user}`);
  await makeFolder(path);
  // Links are not followed, because in a shared folder another user may have created them.
  const found = await lstat(path);
  const unsafe = (reason: string): OperatorError =>
    new OperatorError({ code: 'DIRECTORY_UNSAFE', path, reason });
  if (!found.isDirectory()) throw unsafe('it is not a folder');
  if (found.uid !== user) throw unsafe(`it belongs to user ${found.uid}`);
  if ((found.mode & 0o077) !== 0) throw unsafe('other users can access it');
  return path;
}
