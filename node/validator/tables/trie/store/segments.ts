/**
 * The append-only files of one table's trie. Together they form one sequence of bytes.
 *
 * Each *segment* is named after the offset of its first byte. A process never appends to a segment that an
 * earlier process wrote, so a torn end needs no repair. Beside each segment, a *roots file* lists the
 * versions that are stored in it. An entry is written only after the bytes that it names are flushed.
 * Reads and appends block, because a trie is walked one small chunk at a time.
 */
import { closeSync, mkdirSync, openSync, readFileSync, readSync, writeSync } from 'node:fs';
import { open, readdir, readFile, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { assert } from '../../../../../protocol/assert.ts';
import { cidBytes } from '../../../../../protocol/params.ts';
import { checkFlushes, trackFlush } from '../../../../base/flushes.ts';
import { flushFolder } from '../../../../base/folders.ts';
import type { VersionFiles } from '../../../../base/interfaces.ts';
import { nullIfLost, systemCode } from '../../../../base/system-error.ts';
import type { ChunkFiles, Extent } from '../../../../sandbox/trie/chunks.ts';
import { disposableFailure } from '../../../storage/error.ts';

/** Appended bytes are collected up to this size. */
const pendingBytesMax = 256 * 1024;
const openFileCountMax = 256;
/** A root, the offset and length of its version, and a checksum. */
const entryBytes = cidBytes + 6 + 4 + 4;

export type RootEntry = Extent & { readonly root: Uint8Array };
type Segment = { readonly start: number; end: number };

/** The open files of all tables of a node. */
export class OpenFiles {
  readonly #descriptors = new Map<string, number>();

  get(path: string, flags: 'r+' | 'w+' = 'r+'): number {
    let descriptor = this.#descriptors.get(path);
    if (descriptor !== undefined) return descriptor;
    if (this.#descriptors.size === openFileCountMax)
      this.close(this.#descriptors.keys().next().value!);
    descriptor = openSync(path, flags, 0o600);
    this.#descriptors.set(path, descriptor);
    return descriptor;
  }

  /** Closes the files whose paths begin with this one. */
  close(front = ''): void {
    for (const [path, descriptor] of this.#descriptors) {
      if (!path.startsWith(front)) continue;
      this.#descriptors.delete(path);
      closeSync(descriptor);
    }
  }
}

export class Segments implements ChunkFiles {
  /** In ascending order. The last one grows if it is `#growing`. */
  readonly #all: (Segment & { readonly path: string })[] = [];
  readonly #folder: string;
  readonly #files: OpenFiles;
  /** The size at which a new segment begins. */
  segmentBytes: number;
  #growing: Segment | null = null;
  /** Reused until the next flush, because V8 runs a full collection after every 64 MB of new buffers. */
  #pending = Buffer.alloc(0);
  #pendingBytes = 0;
  readonly #unflushed = new Set<string>();
  /** Whether the folder may have a file whose name is not flushed. */
  #hasNewFile = false;
  #isDropped = false;

  constructor(folder: string, files: OpenFiles, segmentBytes: number) {
    this.#folder = folder;
    this.#files = files;
    this.segmentBytes = segmentBytes;
  }

  get isDropped(): boolean {
    return this.#isDropped;
  }

  get start(): number {
    return this.#isDropped ? Infinity : (this.#all[0]?.start ?? 0);
  }

  get end(): number {
    return this.#all.at(-1)?.end ?? 0;
  }

  /** The end of the last segment that lies below an offset, or else `start`. The last one never counts. */
  endBelow(offset: number): number {
    return this.#segmentAt(offset)?.start ?? this.start;
  }

  #add(start: number, end: number): Segment {
    const path = join(this.#folder, `${String(start).padStart(16, '0')}.trie`);
    this.#all.push({ start, end, path });
    return this.#all.at(-1)!;
  }

  /** Finds the existing segments, and returns their intact entries, oldest first. */
  async load(): Promise<readonly RootEntry[]> {
    const entries: RootEntry[] = [];
    const names = (await readdir(this.#folder)).sort();
    let lastRoots: string | undefined;
    for (const name of names) {
      const path = join(this.#folder, name);
      // Otherwise a new segment of this name would inherit the entries.
      if (name.endsWith('.roots') && !names.includes(name.replace(/roots$/, 'trie')))
        await rm(path);
      if (!/^\d{16}\.trie$/.test(name)) continue;
      const start = Number.parseInt(name, 10);
      // An empty file still takes its name.
      this.#add(start, start + Math.max(1, (await stat(path)).size));
      const bytes = await readFile(rootsPath(path)).catch(nullIfLost);
      for (const entry of bytes === null ? [] : decodeEntries(bytes)) {
        entries.push(entry);
        lastRoots = rootsPath(path);
        // A truncated file must not give its offsets to other bytes.
        const segment = this.#all.at(-1)!;
        segment.end = Math.max(segment.end, entry.offset + entry.length);
      }
    }
    // The last process may have been killed before it had flushed its last entries.
    if (lastRoots !== undefined) this.#unflushed.add(lastRoots);
    this.#hasNewFile = true;
    return entries;
  }

  /** Reads the last entries again, oldest first. */
  lastEntries(countMax: number): readonly RootEntry[] {
    let entries: RootEntry[] = [];
    for (const { path } of this.#all.toReversed()) {
      if (entries.length === countMax) break;
      try {
        const bytes = readFileSync(rootsPath(path));
        entries = decodeEntries(bytes, countMax - entries.length).concat(entries);
      } catch (error) {
        nullIfLost(error);
      }
    }
    return entries;
  }

  /** Copies the bytes, and returns their offset. */
  append(bytes: Uint8Array): number {
    const isFull = (segment: Segment): boolean => segment.end - segment.start >= this.segmentBytes;
    if (this.#isDropped) return 0;
    if (this.#pendingBytes >= pendingBytesMax) this.#drain();
    if (this.#growing === null || isFull(this.#growing)) this.#rotate();
    const segment = this.#growing!;
    if (bytes.length < pendingBytesMax) this.#collect(bytes);
    else {
      this.#drain();
      this.#write(bytes, segment.end);
    }
    segment.end += bytes.length;
    return this.end - bytes.length;
  }

  #collect(bytes: Uint8Array): void {
    const length = this.#pendingBytes + bytes.length;
    if (length > this.#pending.length) this.#pending = Buffer.concat([this.#pending], 2 * length);
    this.#pending.set(bytes, this.#pendingBytes);
    this.#pendingBytes = length;
  }

  /** Makes the next append begin a segment. The last one may have been deleted or damaged. */
  seal(): void {
    this.#drain();
    this.#growing = null;
  }

  #rotate(): void {
    this.seal();
    const segment = this.#add(this.end, this.end);
    try {
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
      this.#files.get(this.#all.at(-1)!.path, 'w+');
    } catch (error) {
      this.#all.pop();
      throw disposableFailure(this.#folder, 'write', error);
    }
    this.#growing = segment;
    this.#hasNewFile = true;
  }

  /** After a failure, such as a full disk, the same bytes are written again. */
  #drain(): void {
    if (this.#pendingBytes === 0) return;
    this.#write(this.#pending.subarray(0, this.#pendingBytes), this.end - this.#pendingBytes);
    this.#pendingBytes = 0;
  }

  #write(bytes: Uint8Array, offset: number): void {
    const { path, start } = this.#all.at(-1)!;
    const position = offset - start;
    assert(position >= 0, 'new bytes belong to the last segment');
    this.#unflushed.add(path);
    try {
      for (let at = 0; at < bytes.length; )
        at += writeSync(this.#files.get(path), bytes, at, bytes.length - at, position + at);
    } catch (error) {
      if (systemCode(error) !== 'ENOENT') throw disposableFailure(this.#folder, 'write', error);
      // The file was deleted. The next flush reports that.
      this.#growing = null;
    }
  }

  #segmentAt(offset: number) {
    let low = 0;
    for (let high = this.#all.length; low < high; ) {
      const middle = (low + high) >> 1;
      if (this.#all[middle]!.start <= offset) low = middle + 1;
      else high = middle;
    }
    return this.#all[low - 1];
  }

  /** Returns false if the disk has lost the bytes. They are not verified. */
  read({ offset, length }: Extent, into: Uint8Array, at = 0): boolean {
    if (offset + length > this.end - this.#pendingBytes) this.#drain();
    const segment = this.#segmentAt(offset);
    if (segment === undefined) return false;
    try {
      const descriptor = this.#files.get(segment.path);
      return readSync(descriptor, into, at, length, offset - segment.start) === length;
    } catch (error) {
      return nullIfLost(error) ?? false;
    }
  }

  /** The files with all bytes from an offset on, which another process can then read. */
  filesFrom(offset: number): VersionFiles['segments'] {
    this.#drain();
    return this.#all.flatMap(({ start, end, path }) => (end > offset ? { start, path } : []));
  }

  /** Makes later reads notice files that were deleted while they were open. */
  reopen(): void {
    this.#drain();
    this.#files.close(this.#folder);
  }

  /**
   * Flushes everything that was appended, and then these entries. Calls must not overlap. A call that
   * could not open a file can be repeated, but after a failed `datasync` all later calls fail too.
   * @returns False if a file has disappeared.
   */
  async flush(entries: readonly RootEntry[]): Promise<boolean> {
    const isAppended = ({ offset, length }: Extent): boolean => offset + length <= this.end;
    assert(
      this.#isDropped || entries.every(isAppended),
      'an entry follows the bytes that it names',
    );
    this.#drain();
    this.#pending = Buffer.alloc(0);
    checkFlushes(this.#folder);
    if (!(await this.#flushFiles())) return false;
    const bySegment = Map.groupBy(entries, ({ offset }) => this.#segmentAt(offset)?.path);
    try {
      await this.#flushNames();
      for (const [path, own] of bySegment)
        if (path !== undefined && (await appendEntries(path, own))) this.#hasNewFile = true;
      await this.#flushNames();
    } catch (error) {
      checkFlushes(this.#folder);
      return nullIfLost(error) ?? false;
    }
    return true;
  }

  async #flushFiles(): Promise<boolean> {
    const present = new Set(this.#all.flatMap(({ path }) => [path, rootsPath(path)]));
    const paths = [...this.#unflushed].filter((path) => present.has(path));
    this.#unflushed.clear();
    try {
      return !(await Promise.all(paths.map(flushFile))).includes(false);
    } catch (error) {
      for (const path of paths) this.#unflushed.add(path);
      throw error;
    }
  }

  async #flushNames(): Promise<void> {
    if (!this.#hasNewFile) return;
    this.#hasNewFile = false;
    const folders = [this.#folder, dirname(this.#folder), dirname(dirname(this.#folder))];
    await Promise.all(folders.map(flushFolder)).catch((error: unknown) => {
      this.#hasNewFile = systemCode(error) !== 'ENOENT';
      throw error;
    });
  }

  /** Call this before the folder is removed. Work that is still running then stores and finds nothing. */
  drop(): void {
    this.#isDropped = true;
    this.#all.length = 0;
    this.#pending = Buffer.alloc(0);
    this.#pendingBytes = 0;
  }

  /** Deletes the oldest segment, which must not be the last. */
  async removeOldest(): Promise<void> {
    assert(this.#all.length > 1, 'the last segment stays, so that no offset is used twice');
    const { path } = this.#all.shift()!;
    this.#files.close(path);
    await rm(rootsPath(path), { force: true });
    await rm(path, { force: true });
  }
}

const rootsPath = (segmentPath: string): string => segmentPath.replace(/trie$/, 'roots');

async function flushFile(path: string): Promise<boolean> {
  const handle = await open(path, 'r+').catch(nullIfLost);
  if (handle === null) return false;
  await trackFlush(path, handle.datasync()).finally(() => handle.close());
  return true;
}

/** Returns whether the file is new. */
async function appendEntries(segmentPath: string, entries: readonly RootEntry[]): Promise<boolean> {
  const handle = await open(rootsPath(segmentPath), 'a', 0o600);
  try {
    // A failed write may have left a part of an entry.
    const { size } = await handle.stat();
    const padding = Buffer.alloc((entryBytes - (size % entryBytes)) % entryBytes);
    await handle.writeFile(Buffer.concat([padding, ...entries.map(encodeEntry)]));
    await trackFlush(rootsPath(segmentPath), handle.datasync());
    return size < entryBytes;
  } finally {
    await handle.close();
  }
}

function encodeEntry({ root, offset, length }: RootEntry): Buffer {
  const bytes = Buffer.alloc(entryBytes);
  bytes.set(root);
  const end = bytes.writeUInt32BE(length, bytes.writeUIntBE(offset, cidBytes, 6));
  bytes.writeUInt32BE(crc32(bytes.subarray(0, end)), end);
  return bytes;
}

/** The intact ones among the last entries of a roots file. */
function decodeEntries(bytes: Buffer, countMax = Infinity): RootEntry[] {
  const entries: RootEntry[] = [];
  const count = Math.floor(bytes.length / entryBytes);
  for (let at = Math.max(0, count - countMax); at < count; at++) {
    const entry = decodeEntry(bytes.subarray(at * entryBytes, (at + 1) * entryBytes));
    if (entry !== null) entries.push(entry);
  }
  return entries;
}

function decodeEntry(bytes: Buffer): RootEntry | null {
  const end = entryBytes - 4;
  if (crc32(bytes.subarray(0, end)) !== bytes.readUInt32BE(end)) return null;
  return {
    root: bytes.subarray(0, cidBytes),
    offset: bytes.readUIntBE(cidBytes, 6),
    length: bytes.readUInt32BE(cidBytes + 6),
  };
}
