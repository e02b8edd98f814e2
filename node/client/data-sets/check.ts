/** Summarizes the manifests of a data set, and checks the data that seats would fetch against them. */
import { hex } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { boundedWork } from '../../base/async.ts';
import type { DataSet } from './data-set.ts';
import { DataError } from './error.ts';
import { type OpenDataSet, rangeOf } from './items.ts';
import { manifestsIn, readManifest, versionKey, writeManifest } from './manifest.ts';
import { packedObjects, packedUrl, readPacked } from './supply.ts';

const readAtOnce = 8;

/** Yields each manifest, with only the entries for the currently listed file versions. */
async function* currentManifests({ files }: DataSet, folder: string) {
  const versions = new Set(files.map(versionKey));
  for (const { form, file } of await manifestsIn(folder)) {
    const entries = (await readManifest(file)).filter((entry) => versions.has(versionKey(entry)));
    yield { form, file, entries };
  }
}

export type DataForm = Readonly<Record<'files' | 'items' | 'ranges', number> & { form: string }>;

export async function formsOf(set: DataSet, folder: string): Promise<readonly DataForm[]> {
  const forms: DataForm[] = [];
  for await (const { form, entries } of currentManifests(set, folder)) {
    const items = entries.flatMap((entry) => entry.items);
    const ranges = items.filter(({ start }) => start !== undefined).length;
    forms.push({ form, files: entries.length, items: items.length, ranges });
  }
  return forms;
}

/**
 * Reads all byte ranges and compressed copies. A file whose content has changed under the same tag is
 * dropped from its manifest, so that the next job cuts it again.
 * @returns How many items were compared, and the files and copies that differ.
 */
export async function checkItems(
  data: OpenDataSet,
  onRead: (bytes: number) => void,
  signal: AbortSignal,
): Promise<{ readonly items: number; readonly damaged: readonly string[] }> {
  const { set, folder } = data;
  const files = new Map(data.files.map((file) => [file.path, file]));
  const packed = await packedObjects(data, signal);
  const damaged = new Set<string>();
  const work = boundedWork(readAtOnce, signal);
  let count = 0;
  for await (const { file: manifest, entries } of currentManifests(set, folder)) {
    for (const { url, items } of entries.filter(({ url }) => files.has(url)))
      for (const item of items) {
        const copy = set.to === null ? undefined : packed.get(packedUrl(set.to, item));
        if (copy === undefined && item.start === undefined) continue;
        count += 1;
        await work.add(async (stop) => {
          if (
            item.start !== undefined &&
            hex(blobCid(await rangeOf(files.get(url)!, item))) !== item.cid
          )
            damaged.add(url);
          if (copy !== undefined)
            await readPacked(data, copy, item, stop).catch((error: unknown) => {
              if (!(error instanceof DataError)) throw error;
              damaged.add(copy.url);
            });
          onRead(item.bytes);
        });
      }
    await work.finish();
    const sound = entries.filter(({ url }) => !damaged.has(url));
    if (sound.length < entries.length) await writeManifest(manifest, sound);
  }
  return { items: count, damaged: [...damaged].sort() };
}
