/** Makes the items of a data set available to the seats, either by location or by copying them. */
import { promisify } from 'node:util';
import { constants, zstdCompress, zstdDecompressSync } from 'node:zlib';
import { hex, unhex, utf8 } from '../../../protocol/bytes.ts';
import { nullIfError } from '../../../protocol/errors.ts';
import { blobCid, type Cid, formatCid } from '../../../protocol/merkle/blob.ts';
import { itemBytesMax } from '../../../protocol/params.ts';
import { boundedWork, wholeOf } from '../../base/async.ts';
import type { StoredPlace } from '../../base/interfaces.ts';
import { isPlaceable, type StoredObject, StoreError } from '../../object-store/client.ts';
import type { Gateway } from '../jobs/gateway.ts';
import { itemUploads } from '../jobs/item-uploads.ts';
import type { SuppliedInput } from '../jobs/upload-input.ts';
import { DataError } from './error.ts';
import type { CutItem, DataItem, DataItems, ItemSink, OpenDataSet } from './items.ts';

/** Number of items that are compressed and written concurrently. */
const compressedAtOnce = 8;

const compress = promisify(zstdCompress);
const fastCompression = { params: { [constants.ZSTD_c_compressionLevel]: 1 } };

export type SupplyOptions = {
  readonly gateway: Gateway;
  /** The public key of the account that pays. */
  readonly submitter: Uint8Array;
  /** Whether to upload all items, even if the node could read them from the store. */
  readonly uploads: boolean;
  /** Called before anything is copied. */
  readonly warn: (line: string) => void;
  readonly signal: AbortSignal;
};

export type DataSupply = {
  /** Copies an item that was just cut, if it must be copied. */
  readonly offer: ItemSink;
  /** Waits for the copies in progress. */
  readonly settle: () => Promise<void>;
  /** Copies any of the given items that are still missing. */
  readonly complete: (all: DataItems, items: readonly DataItem[]) => Promise<void>;
  /** The input of a job over these items. */
  readonly inputOf: (all: DataItems, items: readonly DataItem[]) => Promise<SuppliedInput>;
};

const cidOf = ({ cid }: Pick<CutItem, 'cid'>): Cid => unhex(cid) as Cid;

export function packedUrl(to: string, item: Pick<CutItem, 'cid'>): string {
  return `${to}${formatCid(cidOf(item))}.zst`;
}

/** The compressed items in a data set's store, by URL. */
export async function packedObjects(
  { set, stores }: OpenDataSet,
  signal: AbortSignal,
): Promise<Map<string, StoredObject>> {
  const objects = await stores.to
    ?.list(set.to!, signal)
    .catch(nullIfError(StoreError, 'OBJECT_MISSING'));
  return new Map(objects?.map((object) => [object.url, object]));
}

/** @throws DataError DATA_SET_COPY_DAMAGED */
export async function readPacked(
  { stores }: OpenDataSet,
  object: StoredObject,
  { cid }: Pick<CutItem, 'cid'>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const damaged = (cause?: unknown): DataError =>
    new DataError(
      'DATA_SET_COPY_DAMAGED',
      `the content of ${object.url} does not match the hash in its name`,
      { cause },
    );
  if (object.bytes > 2 * itemBytesMax) throw damaged();
  const packed = await wholeOf(stores.to!.read(object, signal));
  let bytes: Uint8Array;
  try {
    bytes = zstdDecompressSync(packed, { maxOutputLength: itemBytesMax });
  } catch (cause) {
    throw damaged(cause);
  }
  if (hex(blobCid(bytes)) !== cid) throw damaged();
  return bytes;
}

export async function openSupply(data: OpenDataSet, options: SupplyOptions): Promise<DataSupply> {
  const { set, stores } = data;
  const { gateway, signal } = options;
  const refusalOf = async (urls: readonly string[]) =>
    options.uploads ? '--upload was given' : gateway.storeRefusal(urls, options.submitter, signal);
  const urls = set.files.map(({ url }) => url).filter((url) => stores.source && isPlaceable(url));
  const sourceRefusal = urls.length === 0 ? null : await refusalOf(urls);
  const toRefusal = set.to === null ? null : await refusalOf([`${set.to}item`]);
  const to = toRefusal === null ? set.to : null;
  let packed = to === null ? new Map<string, StoredObject>() : await packedObjects(data, signal);

  const staysWhereItIs = ({ file, start }: CutItem): boolean =>
    start !== undefined &&
    stores.source !== null &&
    sourceRefusal === null &&
    isPlaceable(file.path);
  const warnOfCopy = copyWarning(data, options, { sourceRefusal, toRefusal });

  const packing = boundedWork(compressedAtOnce, signal);
  const uploads = itemUploads(gateway, signal);
  const begun = new Set<string>();
  const offer: ItemSink = async (item, bytes) => {
    if (staysWhereItIs(item) || begun.has(item.cid)) return;
    if (to !== null && packed.has(packedUrl(to, item))) return;
    warnOfCopy(item, bytes.length);
    begun.add(item.cid);
    if (to === null) return uploads.add(bytes);
    await packing.add(async (stop) =>
      stores.to!.put(packedUrl(to, item), await compress(bytes, fastCompression), stop),
    );
  };
  const settle = async (): Promise<void> => {
    await Promise.all([packing.finish(), uploads.finish()]);
    if (to !== null && begun.size > 0) packed = await packedObjects(data, signal);
    begun.clear();
  };
  const complete: DataSupply['complete'] = async (all, items) => {
    const copied = items.filter((item) => !staysWhereItIs(item));
    const lacking = new Set<string>(
      to === null ? (await gateway.lacking(copied.map(cidOf), signal)).map(hex) : [],
    );
    const missing = copied.filter((item) =>
      to === null ? lacking.has(item.cid) : !packed.has(packedUrl(to, item)),
    );
    await all.read(missing, offer).finally(settle);
  };
  const objectOf = (item: CutItem): StoredObject => {
    const url = packedUrl(to!, item);
    const object = packed.get(url);
    if (object !== undefined) return object;
    throw new DataError(
      'DATA_SET_COPY_DAMAGED',
      `${url} was written, but its store does not list it`,
    );
  };
  const placeOf = (item: DataItem): StoredPlace | null => {
    const head = utf8(item.head ?? '');
    if (staysWhereItIs(item))
      return {
        url: item.file.path,
        start: item.start!,
        bytes: item.bytes - head.length,
        plainBytes: null,
        head,
      };
    if (to === null) return null;
    const { url, bytes } = objectOf(item);
    return { url, start: 0, bytes, plainBytes: item.bytes, head: new Uint8Array() };
  };
  const inputOf: DataSupply['inputOf'] = async (all, items) => {
    await complete(all, items);
    const cids = items.map(cidOf);
    const places = items.map(placeOf);
    const starts = [0];
    for (const { bytes } of items) starts.push(starts.at(-1)! + bytes);
    const held = async (index: number): Promise<Uint8Array | undefined> => {
      const item = items[index]!;
      if (item.start === undefined)
        return to === null ? undefined : readPacked(data, objectOf(item), item, signal);
      let found: Uint8Array | undefined;
      await all.read([item], async (_, bytes) => void (found = bytes));
      return found;
    };
    const { parameters, notes, reading } = all;
    const isWhole = items.length === all.items.length;
    return {
      parameters,
      notes,
      reading,
      cids,
      starts,
      held,
      isReformed: all.isReformed || !isWhole,
      isPart: !isWhole,
      bytes: isWhole ? all.bytes : starts.at(-1)!,
      largest: items.reduce((most, { bytes }, at) => (bytes > items[most]!.bytes ? at : most), 0),
      lines: items.map(({ line }) => line),
      paths: items.map(({ file }) => file.path),
      list: await gateway.putList(cids, signal),
      locations: places,
      places: places.some((place) => place !== null)
        ? await gateway.putPlaces(places, signal)
        : undefined,
    };
  };
  return { offer, settle, complete, inputOf };
}

/** Why the seats would not read the set's own store, and the store for its copies; null if they would. */
type StoreRefusals = { readonly sourceRefusal: string | null; readonly toRefusal: string | null };

/** Returns a function that warns, once, that the items of a data set have to be copied. */
function copyWarning(
  { set, stores }: OpenDataSet,
  options: SupplyOptions,
  { sourceRefusal, toRefusal }: StoreRefusals,
): (item: CutItem, bytes: number) => void {
  const to = toRefusal === null ? set.to : null;
  // A user who gives local files and no store already expects an upload, so needs no warning.
  let isWarned = options.uploads || (stores.source === null && set.to === null);
  return ({ file, start, place }: CutItem, bytes: number): void => {
    // A small remainder, such as a file's last line without a newline, is not worth a warning.
    const isRest = start === undefined && place > 0 && bytes < file.bytes! / (place + 1);
    if (isWarned || isRest || file.bytes === 0) return;
    isWarned = true;
    const why =
      start === undefined
        ? `${file.path} must be decompressed or converted for the program`
        : stores.source === null
          ? `${file.path} is on this computer`
          : (sourceRefusal ?? `validators do not fetch objects with names such as ${file.path}`);
    const how =
      to !== null
        ? `compressed and written to ${to} once`
        : 'uploaded to the node, unless it already has them ' +
          `(${toRefusal ?? `\`anwansi data update ${set.name} --to s3://…\` names a store for them`})`;
    options.warn(`items of ${set.name} must be copied: ${why}. They are ${how}`);
  };
}
