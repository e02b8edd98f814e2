/** The data sets of a user: a folder for each, with its list of files and its manifests. */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { writeOnce, writeWhole } from '../../base/files.ts';
import { namesInFolder } from '../../base/folders.ts';
import { isMissing } from '../../base/system-error.ts';
import { nearestWord } from '../../base/text.ts';
import type { DataSet } from './data-set.ts';
import { DataError } from './error.ts';

const namePattern = /^[A-Za-z_][\w-]{0,63}$/;

const setSchema = z.object({
  version: z.literal(1),
  name: z.string().regex(namePattern),
  source: z.string(),
  to: z.string().nullable(),
  endpoint: z.string().nullable(),
  credentialsFile: z.string().nullable(),
  listed: z.string(),
  files: z.array(
    z.object({ url: z.string(), name: z.string(), bytes: z.int().min(0), etag: z.string() }),
  ),
});

/** Names are case-insensitive, as in SQL. @throws DataError DATA_SET_NAME */
export function setFolder(root: string, name: string): string {
  if (namePattern.test(name)) return join(root, name.toLowerCase());
  throw new DataError(
    'DATA_SET_NAME',
    `${JSON.stringify(name)} is not a valid name for a data set: use up to 64 letters, ` +
      'digits, _ and -, starting with a letter',
  );
}

const setFile = (root: string, name: string): string => join(setFolder(root, name), 'set.json');

export async function setNames(root: string): Promise<readonly string[]> {
  const names: string[] = [];
  for (const name of await namesInFolder(root))
    if (namePattern.test(name) && (await namesInFolder(join(root, name))).includes('set.json'))
      names.push(name);
  return names.sort();
}

async function notFound(root: string, name: string): Promise<DataError> {
  const meant = nearestWord(name, await setNames(root));
  const more = meant === null ? '' : `; did you mean ${meant}?`;
  return new DataError('DATA_SET_NOT_FOUND', `there is no data set ${name}${more}`);
}

/** @throws DataError */
export async function readSet(root: string, name: string): Promise<DataSet> {
  const file = setFile(root, name);
  const text = await readFile(file, 'utf8').catch(async (error: unknown) => {
    throw isMissing(error) ? await notFound(root, name) : error;
  });
  try {
    const { version: _, ...set } = setSchema.parse(JSON.parse(text));
    return set;
  } catch (cause) {
    throw new DataError(
      'DATA_SET_DAMAGED',
      `${file} is damaged, or was written by a newer version`,
      { cause },
    );
  }
}

const textOf = (set: DataSet): string => `${JSON.stringify({ version: 1, ...set })}\n`;

/** @throws DataError DATA_SET_EXISTS */
export async function addSet(root: string, set: DataSet): Promise<void> {
  if (await writeOnce(setFile(root, set.name), textOf(set))) return;
  throw new DataError('DATA_SET_EXISTS', `the data set ${set.name} already exists`);
}

export function replaceSet(root: string, set: DataSet): Promise<void> {
  return writeWhole(setFile(root, set.name), textOf(set));
}

/** Removes a data set, even a damaged one. @throws DataError DATA_SET_NOT_FOUND */
export async function removeSet(root: string, name: string): Promise<void> {
  if (!(await setNames(root)).includes(name.toLowerCase())) throw await notFound(root, name);
  await rm(setFolder(root, name), { recursive: true, force: true });
}
