/** Lists a data set's items for a job's input form, from the manifest or by cutting new files. */

import { hex, utf8 } from '../../../protocol/bytes.ts';
import { groupBy } from '../../../protocol/group-by.ts';
import { InputError } from '../../../protocol/input/error.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { itemBytesMax, itemCountMax } from '../../../protocol/params.ts';
import { utf8Text } from '../../base/text.ts';
import { headBytesMax } from '../../object-store/places.ts';
import type { FileCutter, InputFile, InputOf, JobInput, ReadInput } from '../../program/input.ts';
import { changedError, type DataSet, type DataStores } from './data-set.ts';
import {
  appendEntry,
  type ManifestEntry,
  type ManifestItem,
  manifestFile,
  readManifest,
  shortHash,
  versionKey,
  writeManifest,
} from './manifest.ts';

/** A data set that can be read, and the folder of its manifests. */
export type OpenDataSet = {
  readonly set: DataSet;
  readonly stores: DataStores;
  readonly files: readonly InputFile[];
  readonly folder: string;
};

export type DataItem = ManifestItem & {
  readonly file: InputFile;
  /** Its index among the items of its file. */
  readonly place: number;
  readonly isLast: boolean;
};

export type CutItem = Omit<DataItem, 'isLast'>;

export type ItemSink = (item: CutItem, bytes: Uint8Array) => Promise<void>;

export type DataItems = ReadInput & {
  readonly items: readonly DataItem[];
  /** Reads the given items from their files. @throws DataError DATA_SET_CHANGED */
  readonly read: (items: readonly DataItem[], sink: ItemSink) => Promise<void>;
};

/**
 * @param input - An input made of files of the data set.
 * @param sink - Receives each newly cut item.
 * @returns Null if the job needs its files read together.
 */
export async function listItems(
  { set, folder }: OpenDataSet,
  input: JobInput,
  job: InputOf,
  sink: ItemSink,
): Promise<DataItems | null> {
  const cutter = input.cutter!(job);
  const path = manifestFile(folder, cutter.form);
  const known = await readManifest(path);
  const keyOf = (entry: Omit<ManifestEntry, 'items' | 'summary'>) =>
    `${entry.context}${versionKey(entry)}`;
  const byKey = new Map(known.map((entry) => [keyOf(entry), entry]));
  const versions = new Map(set.files.map((file) => [file.url, file]));
  const entries: ManifestEntry[] = [];
  const items: DataItem[] = [];
  let cutCount = 0;
  let bytes = 0;
  for (const file of input.files) {
    const { url, etag, bytes: size } = versions.get(file.path)!;
    const version = { url, bytes: size, etag, context: shortHash(cutter.context(file)) };
    // Without a tag, there is no way to know that the file is unchanged.
    let entry = etag === '' ? undefined : byKey.get(keyOf(version));
    if (entry === undefined) {
      entry = { ...version, ...(await cutFile(cutter, file, sink)) };
      await appendEntry(path, entry);
      cutCount += 1;
    } else job.onRead?.(size);
    cutter.take(file, entry.summary, entry.items.length);
    entries.push(entry);
    bytes += size;
    for (const [place, item] of entry.items.entries())
      items.push({ ...item, file, place, isLast: place === entry.items.length - 1 });
    if (items.length > itemCountMax)
      throw new InputError({ code: 'INPUT_TOO_MANY_ITEMS', itemCountMax });
  }
  if (known.length + cutCount > entries.length) await writeManifest(path, entries);
  const finished = cutter.finish();
  const read: DataItems['read'] = async (wanted, keep) => {
    const checked = (item: DataItem, content: Uint8Array) => {
      if (hex(blobCid(content)) === item.cid) return keep(item, content);
      throw changedError(set, `${item.file.path} has changed`);
    };
    const toCut = groupBy(
      wanted.filter(({ start }) => start === undefined),
      ({ file }) => file,
    );
    for (const item of wanted)
      if (item.start !== undefined) await checked(item, await rangeOf(item.file, item));
    const again = input.cutter!({ ...job, onRead: undefined });
    for (const [at, file] of input.files.entries()) {
      if (toCut.size === 0) return;
      const left = new Map(toCut.get(file)?.map((item) => [item.place, item]));
      let place = 0;
      if (toCut.delete(file))
        await again.cut(file, async (content) => {
          const item = left.get(place);
          if (left.delete(place++)) await checked(item!, content);
          return left.size > 0;
        });
      if (left.size > 0) throw changedError(set, `${file.path} has changed`);
      again.take(file, entries[at]!.summary, entries[at]!.items.length);
    }
  };
  return finished && { ...finished, bytes, items, read };
}

/** Reads an item that is a byte range of its file. */
export async function rangeOf(file: InputFile, item: ManifestItem): Promise<Uint8Array> {
  const head = utf8(item.head ?? '');
  const range = await file.slice!(item.start!, item.start! + item.bytes - head.length);
  return head.length === 0 ? range : Buffer.concat([head, range]);
}

async function cutFile(
  cutter: FileCutter,
  file: InputFile,
  sink: ItemSink,
): Promise<Pick<ManifestEntry, 'items' | 'summary'>> {
  const items: ManifestItem[] = [];
  const { watched, startOf } = rangeFinder(file);
  const summary = await cutter.cut(watched, async (bytes, line, layout) => {
    const headBytes = layout?.addedBytes ?? (cutter.isNumbered ? bytes.indexOf(0x0a) + 1 : 0);
    if (layout !== undefined && layout.omitted.length > 0) startOf(layout.omitted);
    const start = startOf(bytes.subarray(headBytes));
    const head = headBytes > headBytesMax ? null : utf8Text(bytes.subarray(0, headBytes));
    const range = start === null || head === null ? {} : { start, ...(head !== '' && { head }) };
    const item = { cid: hex(blobCid(bytes)), bytes: bytes.length, line, ...range };
    await sink({ ...item, file, place: items.push(item) - 1 }, bytes);
  });
  return { items, summary };
}

const byteOrderMark = Uint8Array.of(0xef, 0xbb, 0xbf);
/** A reader that consumes this much of a file without producing an item is transforming the file. */
const heldBytesMax = 4 * itemBytesMax;

/** Detects items that are byte ranges of a file by comparing them with the bytes that were read. */
function rangeFinder(file: InputFile) {
  /** The bytes from `offset` on; null once an item has turned out not to be a range. */
  let held: Uint8Array[] | null = [];
  let offset = 0;
  let heldBytes = 0;
  const open: InputFile['open'] = async function* (signal) {
    for await (const piece of file.open(signal)) {
      heldBytes += piece.length;
      if (heldBytes > heldBytesMax) held = null;
      held?.push(piece);
      yield piece;
    }
  };
  /** Drops these bytes if they come next. */
  const skips = (bytes: Uint8Array): boolean => {
    if (held === null || bytes.length > heldBytes) return false;
    const rest = [...held];
    for (let at = 0; at < bytes.length; ) {
      const piece = rest.shift()!;
      const part = bytes.subarray(at, at + piece.length);
      if (Buffer.compare(part, piece.subarray(0, part.length)) !== 0) return false;
      if (part.length < piece.length) rest.unshift(piece.subarray(part.length));
      at += part.length;
    }
    [held, offset, heldBytes] = [rest, offset + bytes.length, heldBytes - bytes.length];
    return true;
  };
  const startOf = (bytes: Uint8Array): number | null => {
    if (
      bytes.length > 0 &&
      (skips(bytes) || (offset === 0 && skips(byteOrderMark) && skips(bytes)))
    )
      return offset - bytes.length;
    held = null;
    return null;
  };
  return { watched: { ...file, open }, startOf };
}
