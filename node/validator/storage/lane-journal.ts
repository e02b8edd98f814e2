/**
 * Saves the outcomes of a long lane's subtasks on disk, so that they are not run again after a restart.
 *
 * A journal is a file of records, each with a length, a hash, and the outcomes of the next subtasks.
 * Each hash covers the previous hash, and the first one covers the file name. Nothing is flushed and
 * failures are ignored, because anything that cannot be read back is executed again.
 */
import { createHash } from 'node:crypto';
import { appendFile, type FileHandle, open, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { mark } from '../../../protocol/assert.ts';
import { type Hex, hex } from '../../../protocol/bytes.ts';
import type { Duty } from '../../../protocol/replica/effect.ts';
import { makeFolder } from '../../base/folders.ts';
import type { SubtaskOutcome } from '../../base/interfaces.ts';

/** Size limit for all journals of a node. Beyond it, lanes keep running but stop journaling. */
const defaultJournalBytes = 512 * 1024 * 1024;
/** Milliseconds of work that a restart may lose. Shorter lanes write nothing. */
export const journalPauseMs = 2_000;
/** Buffered bytes of outcomes that trigger a write before that interval has passed. */
const heldBytesMax = 16 * 1024 * 1024;
/** Part of the first hash, so that records of another layout count as damaged. */
const layout = 'lane journal 1';
const headBytes = 4 + 32;

export type DoneOutcome = Extract<SubtaskOutcome, { readonly kind: 'done' }>;

export type LaneJournal = {
  /** The saved outcomes of the first subtasks. Read them all before calling `add`. */
  readonly replay: () => AsyncIterable<DoneOutcome>;
  /** Adds the outcome of the next subtask. */
  readonly add: (outcome: DoneOutcome) => Promise<void>;
};

export type LaneJournals = {
  readonly of: (duty: Pick<Duty, 'job' | 'key' | 'seat' | 'wave' | 'beacon'>) => LaneJournal;
  /** Removes the journals of the jobs that `isOver` chooses. */
  readonly remove: (isOver: (job: Hex) => boolean) => Promise<void>;
};

export type JournalOptions = {
  /** Created when the first record is written. */
  readonly directory: string;
  readonly bytesMax?: number;
  /** A monotonic clock, in milliseconds. */
  readonly now?: () => number;
};

/** Bytes of an outcome in memory. */
export function outcomeBytes({ value, hashes, folds }: DoneOutcome): number {
  return (value?.length ?? 0) + hashes.length + (folds?.length ?? 0);
}

/** @see spec/protocol/storage.md B20 */
export async function openJournals(options: JournalOptions): Promise<LaneJournals> {
  const { directory, bytesMax = defaultJournalBytes, now = () => performance.now() } = options;
  /** Bytes of each file, by name. */
  const sizes = new Map<string, number>();
  for (const name of await readdir(directory).catch(() => []))
    sizes.set(name, (await stat(join(directory, name)).catch(() => null))?.size ?? 0);
  const hasRoom = (bytes: number): boolean =>
    [...sizes.values()].reduce((sum, size) => sum + size, bytes) <= bytesMax;

  const of: LaneJournals['of'] = ({ job, key, seat, wave, beacon }) => {
    // These values determine the order in which a seat folds its items.
    const name = `${hex(job)}-${hex(chained(beacon, `${key} ${seat} ${wave}`))}`;
    const path = join(directory, name);
    let last = chained(layout, name);
    let held: DoneOutcome[] = [];
    let heldBytes = 0;
    let writtenAt = now();
    let isClosed = false;

    async function* replay(): AsyncGenerator<DoneOutcome, void, undefined> {
      const size = sizes.get(name);
      if (size === undefined) return;
      let file: FileHandle | undefined;
      try {
        file = await open(path, 'r+');
        let at = 0;
        for (;;) {
          const record = await readRecord(file, at, size, last);
          if (record === null) break;
          mark('B20');
          yield* deserialize(record.body) as readonly DoneOutcome[];
          at += headBytes + record.body.length;
          last = record.hash;
        }
        await file.truncate(at);
        sizes.set(name, at);
      } catch {
        isClosed = true;
      } finally {
        await file?.close().catch(() => undefined);
      }
    }
    const add: LaneJournal['add'] = async (outcome) => {
      if (isClosed) return;
      held.push(outcome);
      heldBytes += outcomeBytes(outcome);
      if (now() - writtenAt < journalPauseMs && heldBytes < heldBytesMax) return;
      const body = serialize(held);
      [held, heldBytes, writtenAt] = [[], 0, now()];
      isClosed = !hasRoom(headBytes + body.length);
      if (isClosed) return;
      sizes.set(name, (sizes.get(name) ?? 0) + headBytes + body.length);
      last = chained(last, body);
      const length = Buffer.alloc(4);
      length.writeUint32BE(body.length);
      try {
        await makeFolder(directory, 0o700);
        await appendFile(path, Buffer.concat([length, last, body]), { mode: 0o600 });
      } catch {
        isClosed = true;
      }
    };
    return { replay, add };
  };
  const remove: LaneJournals['remove'] = async (isOver) => {
    const names = [...sizes.keys()].filter((name) => isOver(name.split('-')[0] as Hex));
    for (const name of names) {
      sizes.delete(name);
      await rm(join(directory, name), { force: true }).catch(() => undefined);
    }
  };
  return { of, remove };
}

function chained(before: Uint8Array | string, bytes: Uint8Array | string): Buffer {
  return createHash('sha256').update(before).update(bytes).digest();
}

/** The record at an offset in a file of `size` bytes; null if it is truncated or damaged. */
async function readRecord(
  file: FileHandle,
  at: number,
  size: number,
  before: Uint8Array,
): Promise<{ readonly hash: Buffer; readonly body: Buffer } | null> {
  const head = Buffer.alloc(headBytes);
  await file.read(head, 0, headBytes, at);
  const length = head.readUint32BE();
  if (at + headBytes + length > size) return null;
  const body = Buffer.alloc(length);
  await file.read(body, 0, length, at + headBytes);
  const hash = chained(before, body);
  return hash.equals(head.subarray(4)) ? { hash, body } : null;
}
