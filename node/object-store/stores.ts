/**
 * Fetches job items from object stores: S3, or web servers that support range requests.
 *
 * A job signs only the content ids of its items. Its *places* (`places.ts`) are sent separately, and
 * give an object name and a byte range for each item. They are only a hint: fetched data is verified
 * against the content id, so a wrong place can at worst make an item unavailable.
 *
 * - A name is never used directly as an address. It selects one of the stores that the operator has
 *   allowed (`allowed.ts`), and the rest of the name is appended to that store's address (`names.ts`).
 * - `requests.ts` signs requests, times them out and retries them; `credentials.ts` reads the keys;
 *   `stalls.ts` gives up on a store that sends nothing.
 * - `withStores`, in this file, fetches the stored items of subtasks into files that exist only while
 *   the subtasks run. The items are hashed once and never enter the blob store, so no peer can get them.
 * - `client.ts` is for commands, which list, read and write any object that their user names.
 *   `listing.ts` reads listings, and `user-settings.ts` finds the user's keys, endpoint and region.
 */
import { randomUUID } from 'node:crypto';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { zstdDecompress } from 'node:zlib';
import { sameBytes } from '../../protocol/bytes.ts';
import { itemBytesMax } from '../../protocol/params.ts';
import { type Limit, limit } from '../base/async.ts';
import type {
  Executor,
  ItemSource,
  StoredPlace,
  StoredSource,
  SubtaskOutcome,
  SubtaskRun,
} from '../base/interfaces.ts';
import { nameBlob } from '../base/name-blob.ts';
import { systemRefusal } from '../base/system-error.ts';
import { type StoreAccess, selectStore } from './allowed.ts';
import { errorReason, StoreError } from './error.ts';
import { placedBytes, rangeBytesMax } from './places.ts';
import { readWatched } from './stalls.ts';

export type StoreUse = {
  readonly stores: readonly StoreAccess[];
  /** A folder that the executor can read. */
  readonly scratch: string;
};

/** Maximum concurrent requests per executor. */
const requestCountMax = 8;
/** Maximum bytes of adjacent items in one request, and of small subtasks that run together. */
const spanBytesMax = 4 * 1024 * 1024;
/** Size limit for a scratch file, because a task uses 32-bit offsets. */
const fileBytesMax = 1024 * 1024 * 1024;
/** Maximum bytes to read and discard before a range, if a store only sends whole objects. */
const skippedMax = 16 * 1024 * 1024;
/**
 * Wraps an executor so that it also accepts stored items. A subtask whose items cannot be fetched is
 * `unavailable`, with the object name and the cause as its reason.
 */
export function withStores<E extends Executor>(executor: E, use: StoreUse): E {
  const requests = limit(requestCountMax);
  const runNext = async (runs: readonly SubtaskRun[], signal: AbortSignal) =>
    executor.runSubtasks?.(runs, signal) ?? [await executor.runSubtask(runs[0]!, signal)];
  const runSubtasks = async (all: readonly SubtaskRun[], signal: AbortSignal) => {
    if (!all.some(({ items }) => items.some(({ kind }) => kind === 'stored')))
      return runNext(all, signal);
    const { runs, spans, paths } = layOut(firstRuns(all), use.scratch);
    try {
      const failure = await fetchSpans(spans, use.stores, requests, signal);
      if (failure !== null) return [failure];
      // Run all fetched subtasks now, because any that were left over would be fetched again.
      const outcomes: SubtaskOutcome[] = [];
      while (outcomes.length < runs.length && outcomes.at(-1)?.kind !== 'local')
        outcomes.push(...(await runNext(runs.slice(outcomes.length), signal)));
      return outcomes;
    } finally {
      for (const path of paths) await rm(path, { force: true });
    }
  };
  const runSubtask: Executor['runSubtask'] = async (run, signal) =>
    (await runSubtasks([run], signal))[0]!;
  return { ...executor, runSubtask, runSubtasks };
}

/** The first subtask, plus the following ones as long as their total size stays small. */
function firstRuns(runs: readonly SubtaskRun[]): readonly SubtaskRun[] {
  let bytes = 0;
  const tooMany = runs.findIndex(({ items }, at) => {
    for (const item of items) if (item.kind === 'stored') bytes += placedBytes(item.place);
    return at > 0 && bytes > spanBytesMax;
  });
  return tooMany < 0 ? runs : runs.slice(0, tooMany);
}

/** Items that are contiguous both in an object and in a scratch file. */
type ItemSpan = {
  readonly items: StoredSource[];
  readonly path: string;
  readonly offset: number;
  /** The size of their range in the object, and the size of the items themselves. */
  bytes: number;
  plainBytes: number;
};

/** Assigns each stored item a range in a scratch file. */
function layOut(given: readonly SubtaskRun[], scratch: string) {
  const spans: ItemSpan[] = [];
  const paths: string[] = [];
  let offset = fileBytesMax;
  const placed = (item: ItemSource): ItemSource => {
    if (item.kind !== 'stored') return item;
    const { place, cid } = item;
    const bytes = placedBytes(place);
    if (offset >= fileBytesMax) {
      paths.push(join(scratch, `items-${randomUUID()}`));
      offset = 0;
    }
    const path = paths.at(-1)!;
    if (spans.at(-1)?.path !== path || !continues(spans.at(-1)!, place))
      spans.push({ items: [], path, offset, bytes: 0, plainBytes: 0 });
    const span = spans.at(-1)!;
    span.items.push(item);
    span.bytes += place.bytes;
    span.plainBytes += bytes;
    offset += bytes;
    return { kind: 'file', path, part: { start: offset - bytes, bytes }, cid };
  };
  return { runs: given.map((run) => ({ ...run, items: run.items.map(placed) })), spans, paths };
}

function continues({ items, bytes, plainBytes }: ItemSpan, next: StoredPlace): boolean {
  const { url, start } = items[0]!.place;
  const isSmall = Math.max(bytes + next.bytes, plainBytes + placedBytes(next)) <= spanBytesMax;
  return isSmall && next.url === url && next.start === start + bytes;
}

/** Returns null once all spans are in their files. Nothing is written after this returns. */
async function fetchSpans(
  spans: readonly ItemSpan[],
  stores: readonly StoreAccess[],
  requests: Limit,
  outer: AbortSignal,
): Promise<SubtaskOutcome | null> {
  const failed = new AbortController();
  const abort = (): void => failed.abort();
  const { signal } = failed;
  const files = new Map<string, Promise<FileHandle>>();
  let next = 0;
  const fetcher = async (): Promise<void> => {
    while (next < spans.length && !outer.aborted) {
      const span = spans[next++]!;
      await requests(signal, async () => {
        if (!files.has(span.path)) files.set(span.path, open(span.path, 'wx', 0o600));
        await fetchSpan(span, stores, await files.get(span.path)!, signal);
      });
    }
  };
  outer.addEventListener('abort', abort);
  const fetchers = Array.from({ length: requestCountMax }, fetcher);
  await Promise.all(fetchers.map((one) => one.catch((error: unknown) => failed.abort(error))));
  outer.removeEventListener('abort', abort);
  await Promise.allSettled([...files.values()].map(async (file) => (await file).close()));
  if (outer.aborted) return { kind: 'local', class: 'killed', reason: 'it was canceled' };
  if (!signal.aborted) return null;
  const error: unknown = signal.reason;
  const reason = error instanceof StoreError ? errorReason(error) : systemRefusal(error)?.message;
  if (reason === undefined) throw error;
  return { kind: 'local', class: 'unavailable', reason };
}

async function fetchSpan(
  { items, offset, bytes }: ItemSpan,
  stores: readonly StoreAccess[],
  file: FileHandle,
  signal: AbortSignal,
): Promise<void> {
  const { url, start } = items[0]!.place;
  const selected = selectStore(stores, url, null);
  if (selected instanceof StoreError) throw selected;
  if (bytes > rangeBytesMax || placedBytes(items[0]!.place) > itemBytesMax)
    throw new StoreError('OBJECT_NOT_ALLOWED', url, `an item has at most ${itemBytesMax} bytes`);
  const range = await readWatched(selected, { start, end: start + bytes, skippedMax }, signal);
  const checked: Uint8Array[] = [];
  for (const { cid, place } of items) {
    const at = place.start - start;
    const item = await itemOf(place, range.subarray(at, at + place.bytes));
    if (item === null || !sameBytes(nameBlob(item).cid, cid)) {
      const what = `the ${place.bytes} bytes at offset ${place.start} do not match the job's item`;
      throw new StoreError('OBJECT_CHANGED', url, `${what}: the object has changed`);
    }
    checked.push(item);
  }
  await writeAll(file, checked, offset);
}

async function writeAll(file: FileHandle, items: Uint8Array[], offset: number): Promise<void> {
  const bytes = items.reduce((sum, { length }) => sum + length, 0);
  let { bytesWritten: written } = await file.writev(items, offset);
  // A disk that is filling up accepts a partial write, and only reports the error for the remainder.
  while (written < bytes) {
    const rest = Buffer.concat(items).subarray(written);
    written += (await file.write(rest, 0, rest.length, offset + written)).bytesWritten;
  }
}

const decompress = promisify(zstdDecompress);

/** Returns null if the range does not decompress to the size that its place states. */
async function itemOf({ head, plainBytes }: StoredPlace, range: Buffer): Promise<Buffer | null> {
  const maxOutputLength = Math.max(1, plainBytes ?? 0);
  const body =
    plainBytes === null ? range : await decompress(range, { maxOutputLength }).catch(() => null);
  if (body?.length !== (plainBytes ?? range.length)) return null;
  return head.length === 0 ? body : Buffer.concat([head, body]);
}
