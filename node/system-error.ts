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
  EROFS: { code: 'FILE_REFUSED', reason: 'it lies on a disk that is read-only' },
  ENAMETOOLONG: { code: 'FILE_REFUSED', reason: 'its name is too long for this system' },
  ELOOP: { code: 'FILE_REFUSED', reason: 'its links lead in a circle' },
  EINVAL: { code: 'FILE_REFUSED', reason: 'this system does not take it for a file' },
  ENXIO: { code: 'FILE_REFUSED', reason: 'it is a socket, or a device that does not exist' },
  ENODEV: { code: 'FILE_REFUSED', reason: 'it is a device that does not exist' },
  ENOTSUP: { code: 'FILE_REFUSED', reason: 'its disk does not support that' },
  EBUSY: { code: 'FILE_REFUSED', reason: 'another program has it in use' },
  ETXTBSY: { code: 'FILE_REFUSED', reason: 'it is a program that runs' },
  EEXIST: { code: 'FILE_REFUSED', reason: 'something else is there already' },
  ENOTEMPTY: { code: 'FILE_REFUSED', reason: 'the folder is not empty' },
  EFBIG: { code: 'FILE_REFUSED', reason: 'it would be longer than its disk or this user may have' },
  EIO: { code: 'FILE_REFUSED', reason: 'its disk reports a fault' },
  ESTALE: { code: 'FILE_REFUSED', reason: 'the server that has it does not know it any more' },
  ENOSPC: { code: 'DISK_FULL', reason: 'no space is left on its disk' },
  EDQUOT: { code: 'DISK_FULL', reason: 'this user’s share of its disk is used up' },
  EMFILE: { code: 'SYSTEM_LIMIT', reason: 'this process may open no more files (ulimit -n)' },
  ENFILE: { code: 'SYSTEM_LIMIT', reason: 'this machine can open no more files' },
  ENOMEM: { code: 'SYSTEM_LIMIT', reason: 'this machine has no memory left for it' },
  // Our own codes, for cases where the system's code would suggest the wrong cause.
  ENOFOLDERS: { code: 'FILE_REFUSED', reason: 'the system lets no folder be made there' },
  EDEADLINK: {
    code: 'FILE_NOT_FOUND',
    reason: 'a part of its path is a link to a place that is missing',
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
  reason: 'this user may start no more processes (ulimit -u)',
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
    return { ...refusal, message: `${path ?? 'the system refuses a file'}: ${refusal.reason}` };
  }
  return null;
}
