/** Translates errors of the operating system (files, disk, memory) into codes and messages. */

type Refusal = {
  /** Our stable code, for `explain`. */
  readonly code: 'FILE_NOT_FOUND' | 'FILE_REFUSED' | 'DISK_FULL' | 'SYSTEM_LIMIT';
  /** The text after the file name and a colon. */
  readonly reason: string;
};

const refusals: Readonly<Record<string, Refusal>> = {
  ENOENT: { code: 'FILE_NOT_FOUND', reason: 'there is no such file or folder' },
  ENOTDIR: { code: 'FILE_NOT_FOUND', reason: 'a part of its path is a file, not a folder' },
  EISDIR: { code: 'FILE_REFUSED', reason: 'it is a folder, expected a file' },
  EACCES: { code: 'FILE_REFUSED', reason: 'permission denied' },
  EPERM: { code: 'FILE_REFUSED', reason: 'not permitted' },
  EROFS: { code: 'FILE_REFUSED', reason: 'the file system is read-only' },
  ENAMETOOLONG: { code: 'FILE_REFUSED', reason: 'its name is too long for this system' },
  ELOOP: { code: 'FILE_REFUSED', reason: 'its symbolic links form a loop' },
  EINVAL: { code: 'FILE_REFUSED', reason: 'it is not a valid file on this system' },
  ENXIO: { code: 'FILE_REFUSED', reason: 'it is a socket, or a device that does not exist' },
  ENODEV: { code: 'FILE_REFUSED', reason: 'it is a device that does not exist' },
  ENOTSUP: { code: 'FILE_REFUSED', reason: 'the file system does not support this operation' },
  EBUSY: { code: 'FILE_REFUSED', reason: 'another program is using it' },
  ETXTBSY: { code: 'FILE_REFUSED', reason: 'it is a running program' },
  EEXIST: { code: 'FILE_REFUSED', reason: 'it already exists' },
  ENOTEMPTY: { code: 'FILE_REFUSED', reason: 'the folder is not empty' },
  EFBIG: { code: 'FILE_REFUSED', reason: 'it would exceed the maximum file size' },
  EIO: { code: 'FILE_REFUSED', reason: 'the disk reported an I/O error' },
  ESTALE: { code: 'FILE_REFUSED', reason: 'the network file handle is stale' },
  ENOSPC: { code: 'DISK_FULL', reason: 'no space is left on its disk' },
  EDQUOT: { code: 'DISK_FULL', reason: 'the disk quota is exceeded' },
  EMFILE: { code: 'SYSTEM_LIMIT', reason: 'this process has too many open files (ulimit -n)' },
  ENFILE: { code: 'SYSTEM_LIMIT', reason: 'this computer has too many open files' },
  ENOMEM: { code: 'SYSTEM_LIMIT', reason: 'this computer is out of memory' },
  // Our own codes, for cases where the system's code would suggest the wrong cause.
  ENOFOLDERS: { code: 'FILE_REFUSED', reason: 'a folder cannot be created there' },
  EDEADLINK: {
    code: 'FILE_NOT_FOUND',
    reason: 'its path contains a broken symbolic link',
  },
};

/** Creates an error with the same shape as Node's system errors. */
export function systemError(code: string, syscall: string, path: string): NodeJS.ErrnoException {
  const message = `${path}: ${refusals[code]?.reason ?? code}`;
  return Object.assign(new Error(message), { code, syscall, path });
}

/** The error for starting a process when the user's limit is reached. */
const noProcess: Refusal = {
  code: 'SYSTEM_LIMIT',
  reason: 'this user has too many processes (ulimit -u)',
};

/** System calls on open files. Their errors contain no path, just like network errors. */
const openFileCalls: readonly string[] = ['read', 'write', 'fsync', 'fdatasync', 'ftruncate'];

/** The system's code of an error (`ENOSPC`, `LEVEL_LOCKED`) or of its cause, or ''. */
export function systemCode(error: unknown): string {
  let code = '';
  for (let at: unknown = error; at instanceof Error; at = at.cause)
    if ('code' in at && typeof at.code === 'string') code = at.code;
  return code;
}

/** Whether an error means that a path does not exist. */
export function isMissing(error: unknown): boolean {
  return refusals[systemCode(error)]?.code === 'FILE_NOT_FOUND';
}

/** A handler for `catch` that turns a missing path into null, and rethrows any other error. */
export function nullIfMissing(error: unknown): null {
  if (isMissing(error)) return null;
  throw error;
}

/**
 * A handler for `catch` that turns the loss of a file's data into null. It rethrows other errors, such as
 * a missing permission, which do not mean that the data is gone.
 */
export function nullIfLost(error: unknown): null {
  if (['ENOENT', 'EIO'].includes(systemCode(error))) return null;
  throw error;
}

/** Why a file operation failed, as text; the system's own message if we have none. */
export function systemReason(error: unknown): string {
  const ownMessage = error instanceof Error ? error.message : String(error);
  return refusals[systemCode(error)]?.reason ?? ownMessage;
}

/** What the system refused, in one sentence; null for other errors. */
export function systemRefusal(error: unknown): (Refusal & { readonly message: string }) | null {
  for (let at = error; at instanceof Error; at = at.cause) {
    const { code = '', syscall = '', path } = at as NodeJS.ErrnoException;
    const refusal = syscall.startsWith('spawn') && code === 'EAGAIN' ? noProcess : refusals[code];
    const isOfFiles = path !== undefined || openFileCalls.includes(syscall);
    if (refusal === undefined || syscall === '') continue;
    if (!isOfFiles && refusal.code !== 'SYSTEM_LIMIT') continue;
    return { ...refusal, message: `${path ?? 'a file operation failed'}: ${refusal.reason}` };
  }
  return null;
}
