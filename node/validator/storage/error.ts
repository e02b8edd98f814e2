/** Disk errors: what failed, and what the operator can do about it. */
import { ProtocolError } from '../../../protocol/errors.ts';
import { systemCode } from '../../base/system-error.ts';

export type StorageErrorDetail = Readonly<
  | { code: 'STORE_LOCKED'; directory: string; processId: number | null }
  | { code: 'STORE_OTHER_NETWORK'; directory: string; found: string; expected: string }
  | { code: 'STORE_OTHER_SCHEMA'; directory: string; found: number; expected: number }
  | {
      code: 'STORE_CORRUPT';
      directory: string;
      /** The bucket in which a damaged entry was found. */
      bucket?: string;
      /** The key of that entry in hex, if it is known. */
      key?: string;
    }
  | { code: 'STORE_NO_SPACE'; directory: string }
  | {
      code: 'STORE_FAILED';
      directory: string;
      action: 'open' | 'read' | 'write' | 'close';
      /** Set if the node can do without the directory, or fetch its data again. */
      isDisposable?: boolean;
    }
  | {
      code: 'STORE_OTHER_SEAT';
      directory: string;
      found: number;
      expected: number | null;
      /** Set on networks where seat numbers change, so that only keys identify seats. */
      keys?: { found: string; expected: string | null };
    }
  | { code: 'STORE_CLOSED' }
  | { code: 'BLOB_CORRUPT'; cid: string; path: string }
  | { code: 'BLOB_MISMATCH'; cid: string }
  | {
      code: 'BLOB_QUOTA';
      bytes: number;
      /** Bytes that are pinned by jobs and running lanes. */
      pinnedBytes: number;
      /** Bytes of uploads of the last hour that no job uses. */
      uploadedBytes: number;
      quotaBytes: number;
    }
  | { code: 'BLOB_NO_SPACE'; directory: string; bytes: number }
  | { code: 'BLOB_FAILED'; path: string; action: 'open' | 'read' | 'write' }
>;

/** An error of the database or the blob store; `cause` is the system's error. */
export class StorageError extends ProtocolError<StorageErrorDetail> {
  constructor(detail: StorageErrorDetail, options?: ErrorOptions) {
    super(detail, describe(detail, rootOf(options?.cause)), options);
  }
}

/** The root cause's message in parentheses, if there is one. */
function rootOf(cause: unknown): string {
  let causeText = '';
  for (let at = cause; at instanceof Error; at = at.cause) causeText = ` (${at.message})`;
  return causeText;
}

function describe(detail: StorageErrorDetail, causeText: string): string {
  switch (detail.code) {
    case 'STORE_LOCKED': {
      const holder = detail.processId === null ? 'another process' : `process ${detail.processId}`;
      return `${holder} has ${detail.directory} open; stop it, or use another data directory`;
    }
    case 'STORE_OTHER_NETWORK':
      return (
        `${detail.directory} belongs to network ${detail.found}, not to ${detail.expected}; use ` +
        'a separate data directory for each network'
      );
    case 'STORE_OTHER_SCHEMA':
      return (
        `${detail.directory} has schema ${detail.found}, but this version reads ` +
        `${detail.expected}; use the version that wrote it, or a new data directory`
      );
    case 'STORE_CORRUPT': {
      const { directory, bucket } = detail;
      const found = bucket === undefined ? '' : `: an entry of '${bucket}' is corrupt`;
      return (
        `${directory} is damaged${found}; check the disk. If the error remains, run "anwansi node restore" on a ` +
        'validator, or move the directory away on an observer'
      );
    }
    case 'STORE_NO_SPACE':
      return `no space left for ${detail.directory}; free some disk space and start again`;
    case 'STORE_FAILED': {
      const otherwise = detail.isDisposable
        ? '. If the folder stays unreadable, stop the node and move the folder away; other nodes have its data'
        : '';
      return `could not ${detail.action} ${detail.directory}${causeText}; check the disk and its permissions${otherwise}`;
    }
    case 'STORE_OTHER_SEAT': {
      const { found, expected } = detail.keys ?? detail;
      const what = detail.keys === undefined ? 'seat' : 'key';
      const who = expected === null ? 'an observer' : `${what} ${expected}`;
      return (
        `${detail.directory} holds votes of ${what} ${found}, but the node was started as ` +
        `${who}; use the data directory that belongs to this node's key`
      );
    }
    case 'STORE_CLOSED':
      return 'the store is closed, but part of the node is still using it';
    case 'BLOB_CORRUPT':
      return (
        `blob ${detail.cid} on disk did not match its hash and was removed; it will be ` +
        'fetched again when it is needed. If this repeats, check the disk'
      );
    case 'BLOB_MISMATCH':
      return `the data does not match the hash of blob ${detail.cid}; nothing was stored`;
    case 'BLOB_QUOTA':
      return (
        `no room for ${detail.bytes} more bytes: the quota is ${detail.quotaBytes} bytes, of ` +
        `which open jobs use ${detail.pinnedBytes} and uploads without a job use ` +
        `${detail.uploadedBytes}. The whole input must fit. On a node, set blobs.quota_bytes to ` +
        "more than twice the input's size; for an embedded network, set TMPDIR to a folder with " +
        'more room; or split the input into smaller jobs. Unused uploads can be evicted after an ' +
        'hour'
      );
    case 'BLOB_NO_SPACE':
      return `no space left for ${detail.bytes} bytes in ${detail.directory}; free some disk space`;
    case 'BLOB_FAILED':
      return `could not ${detail.action} ${detail.path}${causeText}; check the disk and its permissions`;
  }
}

/** The error for a failed operation on a directory that the node can do without. */
export function disposableFailure(
  directory: string,
  action: 'open' | 'read' | 'write',
  cause: unknown,
): StorageError {
  return isFull(cause)
    ? new StorageError({ code: 'STORE_NO_SPACE', directory }, { cause })
    : new StorageError({ code: 'STORE_FAILED', directory, action, isDisposable: true }, { cause });
}

/** Whether an error, or its cause, means that a database has wrong bytes or lacks a file. */
export function isCorrupt(error: unknown): boolean {
  const code = systemCode(error);
  if (code !== 'LEVEL_IO_ERROR') return code === 'LEVEL_CORRUPTION' || code === 'STORE_CORRUPT';
  // LevelDB reports a truncated table and a missing file as I/O errors, with only the system's message.
  for (let at: unknown = error; at instanceof Error; at = at.cause)
    if (/(\.ldb: Invalid argument|: No such file or directory)$/.test(at.message)) return true;
  return false;
}

/** Whether an error of LevelDB is EIO, which it reports only with the system's message. */
export function isDeviceError(error: unknown): boolean {
  return error instanceof Error && /: (Input\/output|I\/O) error$/.test(error.message);
}

/** Whether an error, or its cause, means that the disk or the user's quota is full. */
export function isFull(error: unknown): boolean {
  if (['ENOSPC', 'EDQUOT'].includes(systemCode(error))) return true;
  // LevelDB only returns the system's message, and nests it in another error when it opens.
  for (let at: unknown = error; at instanceof Error; at = at.cause)
    if (/No space left|quota exceeded/i.test(at.message)) return true;
  return false;
}
