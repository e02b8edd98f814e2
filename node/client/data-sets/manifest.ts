/** The manifest of a data set for one input form: a line for each file, with the ids of its items. */
import { createHash } from 'node:crypto';
import { appendFile, open } from 'node:fs/promises';
import { join } from 'node:path';
import { writeWhole } from '../../base/files.ts';
import { namesInFolder } from '../../base/folders.ts';
import { nullIfMissing } from '../../base/system-error.ts';
import type { FileCutter } from '../../program/input.ts';
import type { DataFile } from './data-set.ts';

export type ManifestItem = {
  /** In hexadecimal. */
  readonly cid: string;
  readonly bytes: number;
  readonly line: number;
  /** Offset of the bytes after `head` in the file; absent if the item is not a byte range of it. */
  readonly start?: number;
  readonly head?: string;
};

export type ManifestEntry = Pick<DataFile, 'url' | 'bytes' | 'etag'> & {
  /** A hash of the state from earlier files that affects this file's items. */
  readonly context: string;
  readonly summary: unknown;
  readonly items: readonly ManifestItem[];
};

export const shortHash = (text: string): string =>
  createHash('sha256').update(text).digest('hex').slice(0, 32);

/** Increase the number when a bug in reading an input form is fixed. */
const suffix = '.manifest-1';

export function manifestFile(folder: string, form: FileCutter['form']): string {
  return join(folder, `${form[0]}-${shortHash(JSON.stringify(form))}${suffix}`);
}

export async function manifestsIn(
  folder: string,
): Promise<readonly { readonly form: string; readonly file: string }[]> {
  const names = (await namesInFolder(folder)).filter((name) => name.endsWith(suffix)).sort();
  return names.map((name) => ({ form: name.split('-')[0]!, file: join(folder, name) }));
}

/** Skips lines damaged by a crash or the disk. Their files are cut again. */
export async function readManifest(file: string): Promise<readonly ManifestEntry[]> {
  const opened = await open(file).catch(nullIfMissing);
  const entries: ManifestEntry[] = [];
  for await (const line of opened?.readLines() ?? []) {
    const text = line.slice(33);
    if (line.slice(0, 32) === shortHash(text)) entries.push(JSON.parse(text));
  }
  return entries;
}

/** The newline comes first, because the previous line may be incomplete. */
function lineOf(entry: ManifestEntry): string {
  const text = JSON.stringify(entry);
  return `\n${shortHash(text)} ${text}`;
}

export function appendEntry(file: string, entry: ManifestEntry): Promise<void> {
  return appendFile(file, lineOf(entry));
}

export function writeManifest(file: string, entries: readonly ManifestEntry[]): Promise<void> {
  return writeWhole(file, entries.map(lineOf).join(''));
}

export function versionKey({ url, bytes, etag }: Pick<DataFile, 'url' | 'bytes' | 'etag'>): string {
  return JSON.stringify([url, bytes, etag]);
}
