/**
 * Numbered, append-only files that contain the bytes of pages and nothing else.
 *
 * Only the last file grows. It is flushed before the next one is created, so a power failure can tear
 * only the last file. Reads may run at any time; the caller runs all other operations one at a time.
 */
import { closeSync, existsSync, openSync, read, readSync } from 'node:fs';
import { type FileHandle, open, readdir, rm, stat, truncate } from 'node:fs/promises';
import { sep } from 'node:path';
import { promisify } from 'node:util';
import { checkFlushes, trackFlush } from '../../../base/flushes.ts';
import { flushFolder, makeFolder } from '../../../base/folders.ts';
import { nullIfLost } from '../../../base/system-error.ts';

/** Pages that are at most this many bytes apart are read with one system call. */
const gapBytesMax = 4 * 1024;
/**
 * The newest files are almost always in the system's cache, where a blocking read costs far less than
 * the thread pool. In case they are not, one call starts blocking reads only for this long.
 */
const blocking = { fileCount: 4, ms: 2 };

export type PageExtent = { readonly file: number; readonly offset: number; readonly bytes: number };

const readAt = promisify(read);

export class PageFiles {
  /** The length of each file. */
  readonly sizes = new Map<number, number>();
  /** The number of the file that grows; 0 if there is none yet. */
  last = 0;
  readonly #folder: string;
  readonly #fileBytes: number;
  #handle: FileHandle | null = null;
  /** Starts as true, because the previous process may have exited without a flush. */
  #isDirty = true;

  /** @param fileBytes - A file of at least this size takes no more pages. */
  constructor(folder: string, fileBytes: number) {
    this.#folder = folder;
    this.#fileBytes = fileBytes;
  }

  #path(file: number): string {
    return `${this.#folder}${sep}${String(file).padStart(10, '0')}.pages`;
  }

  async #writer(): Promise<FileHandle> {
    if (this.#handle === null) {
      await flushFolder(this.#folder);
      this.#handle = await open(this.#path(this.last), 'r+');
    }
    return this.#handle;
  }

  /** Finds the existing files. */
  async load(): Promise<void> {
    for (const name of existsSync(this.#folder) ? await readdir(this.#folder) : []) {
      if (!/^[0-3]\d{9}\.pages$/.test(name)) continue;
      const file = Number.parseInt(name, 10);
      this.sizes.set(file, (await stat(this.#path(file))).size);
      this.last = Math.max(this.last, file);
    }
  }

  /** Shortens the last file. */
  async truncate(bytes: number): Promise<void> {
    await truncate(this.#path(this.last), bytes);
    this.sizes.set(this.last, bytes);
  }

  /** Flushes the last file and starts a new one. */
  async rotate(): Promise<void> {
    await this.flush();
    await this.close();
    await makeFolder(this.#folder, 0o700);
    await (await open(this.#path(this.last + 1), 'w', 0o600)).close();
    this.sizes.set(++this.last, 0);
  }

  async append(pages: readonly Uint8Array[]): Promise<readonly PageExtent[]> {
    const extents: PageExtent[] = [];
    while (extents.length < pages.length) {
      if (this.#needsNewFile()) await this.rotate();
      const first = extents.length;
      const start = this.sizes.get(this.last)!;
      let end = start;
      while (extents.length < pages.length && end < this.#fileBytes) {
        const bytes = pages[extents.length]!.length;
        extents.push({ file: this.last, offset: end, bytes });
        end += bytes;
      }
      await this.#write(pages.slice(first, extents.length), start, end);
    }
    return extents;
  }

  #needsNewFile(): boolean {
    if (this.last === 0 || this.sizes.get(this.last)! >= this.#fileBytes) return true;
    // Pages written to a file that an operator has deleted could never be read.
    return !existsSync(this.#path(this.last));
  }

  async #write(pages: readonly Uint8Array[], start: number, end: number): Promise<void> {
    const handle = await this.#writer();
    this.#isDirty = true;
    try {
      // When the disk fills up, one write is short and only the next one fails.
      for (let at = start; at < end; ) {
        const rest = at === start ? pages : [Buffer.concat(pages).subarray(at - start)];
        at += (await handle.writev(rest, at)).bytesWritten;
      }
    } catch (error) {
      await this.truncate(start).catch(() => {});
      throw error;
    }
    this.sizes.set(this.last, end);
  }

  /** After a failure, all later flushes fail too: the system may have discarded the unwritten data. */
  async flush(): Promise<void> {
    checkFlushes(this.#folder);
    if (!this.#isDirty || !existsSync(this.#path(this.last))) return;
    await trackFlush(this.#path(this.last), (await this.#writer()).datasync());
    this.#isDirty = false;
  }

  /**
   * Returns unverified bytes, with null where the disk has lost them. The files are opened before the
   * first `await`, so a later `remove` does not affect the result.
   */
  async read(extents: readonly PageExtent[]): Promise<(Uint8Array | null)[]> {
    const found = new Map<PageExtent, Uint8Array>();
    const blockingUntilMs = performance.now() + blocking.ms;
    const readFile = async ([file, wanted]: [number, PageExtent[]]): Promise<void> => {
      const descriptor = openSync(this.#path(file), 'r');
      const untilMs = file > this.last - blocking.fileCount ? blockingUntilMs : 0;
      try {
        for (const run of nearbyRuns(wanted))
          await readRun(descriptor, run, found, performance.now() < untilMs).catch(nullIfLost);
      } finally {
        closeSync(descriptor);
      }
    };
    const files = [...Map.groupBy(extents, ({ file }) => file)];
    await Promise.all(files.map((file) => readFile(file).catch(nullIfLost)));
    return extents.map((extent) => found.get(extent) ?? null);
  }

  /** Deletes a file other than the last. */
  async remove(file: number): Promise<void> {
    await rm(this.#path(file), { force: true });
    this.sizes.delete(file);
  }

  async close(): Promise<void> {
    const handle = this.#handle;
    this.#handle = null;
    await handle?.close();
  }
}

export const extentEnd = ({ offset, bytes }: PageExtent): number => offset + bytes;

function nearbyRuns(extents: readonly PageExtent[]): readonly (readonly PageExtent[])[] {
  const runs: PageExtent[][] = [];
  for (const extent of extents.toSorted((a, b) => a.offset - b.offset || a.bytes - b.bytes)) {
    const run = runs.at(-1);
    if (run && extent.offset <= extentEnd(run.at(-1)!) + gapBytesMax) run.push(extent);
    else runs.push([extent]);
  }
  return runs;
}

async function readRun(
  descriptor: number,
  run: readonly PageExtent[],
  found: Map<PageExtent, Uint8Array>,
  mayBlock: boolean,
): Promise<void> {
  const start = run[0]!.offset;
  const buffer = Buffer.allocUnsafeSlow(extentEnd(run.at(-1)!) - start);
  for (let at = 0, next = 0; next < run.length; ) {
    const range = [descriptor, buffer, at, buffer.length - at, start + at] as const;
    const bytesRead = mayBlock ? readSync(...range) : (await readAt(...range)).bytesRead;
    at += bytesRead;
    while (next < run.length && extentEnd(run[next]!) <= start + at) {
      const extent = run[next++]!;
      found.set(extent, new Uint8Array(buffer.buffer, extent.offset - start, extent.bytes));
    }
    if (bytesRead === 0) return;
  }
}
