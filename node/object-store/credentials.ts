/** Reads S3 keys from files, and never requests them from a server. */
import { readFile, stat } from 'node:fs/promises';
import { savedText } from '../base/saved-text.ts';
import { isMissing, systemReason } from '../base/system-error.ts';
import { StoreError } from './error.ts';

export type StoreKeys = {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
};

/** Returns the current keys; null for unsigned requests. @throws StoreError OBJECT_CREDENTIALS */
export type KeySource = () => Promise<StoreKeys | null>;

export type StoreEnvironment = Readonly<Record<string, string | undefined>>;

/** Values by normalized name: lowercase, without an `aws` prefix and without separators. */
export type KeyValues = ReadonlyMap<string, string>;

const fileBytesMax = 1024 * 1024;
/** Milliseconds for which the keys of a file are used before it is read again. */
const keptMs = 1_000;

export const plainName = (name: string): string => name.toLowerCase().replace(/^aws|[^a-z\d]/g, '');

/**
 * Reads the values of a profile from any format in which Amazon's tools write keys: a credentials or
 * config file, shell commands, JSON, or the console's CSV.
 */
export function keyValues(text: string, profile: string): KeyValues {
  const values = new Map<string, string>();
  if (/^\s*\{/.test(text)) {
    for (const [, name, value] of text.matchAll(/"(\w+)"\s*:\s*"([^"]*)"/g))
      values.set(plainName(name!), value!.replaceAll('\\/', '/'));
    return values;
  }
  const lines = text.split('\n').map((line) => line.trim());
  if (/access key id"?[,;]/i.test(lines[0]!)) {
    const [names = [], row = []] = lines.map((line) => line.replaceAll('"', '').split(/[,;]/));
    return new Map(names.map((name, at) => [plainName(name), row[at] ?? '']));
  }
  return sectionValues(text, profile);
}

/** A setting that is nested under `s3 =` replaces the general one; other nested settings do not. */
function sectionValues(text: string, wanted: string): KeyValues {
  const general = new Map<string, string>();
  const ofS3 = new Map<string, string>();
  let isWanted = true;
  let parent: { readonly name: string; readonly indent: number } | null = null;
  for (const line of text.split('\n')) {
    const section = sectionName(line);
    if (section !== undefined) [isWanted, parent] = [section === wanted, null];
    const [, name, value] =
      /^\s*(?:export |set |\$env:)?(\w+)\s*[=:](?:\s+[#;]|\s*["']?([^\s"']*))/i.exec(line) ?? [];
    if (!isWanted || name === undefined) continue;
    const indent = line.search(/\S/);
    if (parent !== null && indent <= parent.indent) parent = null;
    if (!value) parent ??= { name, indent };
    else if (parent === null || !/^(endpoint_url|region)$/i.test(name))
      general.set(plainName(name), value);
    else if (/^s3(api)?$/i.test(parent.name)) ofS3.set(plainName(name), value);
    else general.set(`${parent.name}.${name}`, value);
  }
  return new Map([...general, ...ofS3]);
}

function sectionName(line: string): string | undefined {
  const name = /^\s*\[\s*(?:profile\s+)?(?!\s)((?:.*?\S)??)\s*\]/.exec(line)?.[1];
  return name?.replace(/["']/g, '').replace(/\s+/g, ' ');
}

export function keysOf(values: KeyValues, origin: string): StoreKeys | null {
  const accessKeyId = values.get('accesskeyid');
  const secretAccessKey = values.get('secretaccesskey');
  const sessionToken = values.get('sessiontoken');
  if (!accessKeyId && !secretAccessKey) return null;
  if (!accessKeyId || !secretAccessKey)
    throw new StoreError('OBJECT_CREDENTIALS', origin, 'an access key id needs its secret key');
  if (!/^[!-~]+$/.test(accessKeyId + (sessionToken ?? '')))
    throw new StoreError('OBJECT_CREDENTIALS', origin, 'a key contains invalid characters');
  return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
}

/** Null if there is no such file. */
export async function fileText(path: string): Promise<string | null> {
  try {
    const { size } = await stat(path);
    const text = size > fileBytesMax ? null : savedText(await readFile(path));
    if (text === null) throw new Error('it is not a short text file');
    return text;
  } catch (cause) {
    if (isMissing(cause)) return null;
    throw new StoreError('OBJECT_CREDENTIALS', path, systemReason(cause), cause);
  }
}

/** The keys in a file. The file is reread periodically, because keys may be renewed while in use. */
export function fileKeys(path: string, profile = 'default'): KeySource {
  const read = async (): Promise<StoreKeys> => {
    const text = await fileText(path);
    if (text === null) throw new StoreError('OBJECT_CREDENTIALS', path, 'there is no such file');
    const sections = text.split('\n').flatMap((line) => sectionName(line) ?? []);
    const keys = keysOf(keyValues(text, sections.length === 1 ? sections[0]! : profile), path);
    if (keys !== null) return keys;
    const expected = `expected aws_access_key_id and aws_secret_access_key, alone or under [${profile}]`;
    throw new StoreError('OBJECT_CREDENTIALS', path, expected);
  };
  let last: { readonly keys: StoreKeys; readonly atMs: number } | null = null;
  return async () => {
    if (last !== null && performance.now() - last.atMs < keptMs) return last.keys;
    // A file that is being replaced may be empty or missing for a moment.
    const keys = await read().catch((error: unknown) => last?.keys ?? Promise.reject(error));
    last = { keys, atMs: performance.now() };
    return keys;
  };
}
