/** Reads S3 keys from files and from the environment, and never requests them from a server. */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { savedText } from '../saved-text.ts';
import { isMissing, systemReason } from '../system-error.ts';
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
type KeyValues = ReadonlyMap<string, string>;

const fileBytesMax = 1024 * 1024;
/** Milliseconds for which the keys of a file are used before it is read again. */
const keptMs = 1_000;

const plainName = (name: string): string => name.toLowerCase().replace(/^aws|[^a-z\d]/g, '');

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
  const sections = lines.map((line) => /^\[\s*(?:profile\s+)?(.*?)\s*\]/.exec(line)?.[1]);
  let isWanted = true;
  for (const [at, line] of lines.entries()) {
    if (sections[at] !== undefined) isWanted = sections[at] === profile;
    const [, name, value] =
      /^(?:export |set |\$env:)?(\w+)\s*[=:]\s*["']?([^\s"']+)/i.exec(line) ?? [];
    if (isWanted && name !== undefined) values.set(plainName(name), value!);
  }
  return values;
}

function keysOf(values: KeyValues, origin: string): StoreKeys | null {
  const accessKeyId = values.get('accesskeyid');
  const secretAccessKey = values.get('secretaccesskey');
  const sessionToken = values.get('sessiontoken');
  if (!accessKeyId && !secretAccessKey) return null;
  if (!accessKeyId || !secretAccessKey)
    throw new StoreError('OBJECT_CREDENTIALS', origin, 'an access key id needs its secret key');
  if (!/^[!-~]+$/.test(accessKeyId + (sessionToken ?? '')))
    throw new StoreError('OBJECT_CREDENTIALS', origin, 'a key has characters that no key has');
  return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
}

/** Null if there is no such file. */
async function fileText(path: string): Promise<string | null> {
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
    const sections = [...text.matchAll(/^\s*\[\s*(?:profile\s+)?(.*?)\s*\]/gm)];
    const keys = keysOf(keyValues(text, sections.length === 1 ? sections[0]![1]! : profile), path);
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

export type UserSettings = {
  readonly keys: KeySource;
  readonly endpoint: string | undefined;
  readonly region: string | undefined;
};

/**
 * Reads settings from the `AWS_…` variables and the files in `~/.aws`.
 * @throws StoreError OBJECT_CREDENTIALS
 */
export async function userSettings(
  environment: StoreEnvironment,
  credentialsFile: string | undefined,
): Promise<UserSettings> {
  const variables = new Map(
    Object.entries(environment).flatMap(([name, value]) =>
      name.startsWith('AWS_') && value?.trim() ? [[plainName(name), value.trim()] as const] : [],
    ),
  );
  const profile = variables.get('profile') ?? 'default';
  const home = environment.HOME ?? environment.USERPROFILE;
  const readAwsFile = async (variable: string, name: string) => {
    const path = variables.get(variable) ?? (home && join(home, '.aws', name));
    const text = path ? await fileText(path) : null;
    return { path: path ?? name, values: keyValues(text ?? '', profile) };
  };
  const config = await readAwsFile('configfile', 'config');
  const findKeys = async (): Promise<KeySource> => {
    if (credentialsFile !== undefined) return fileKeys(credentialsFile, profile);
    const given = keysOf(variables, 'AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY');
    if (given !== null) return async () => given;
    const shared = await readAwsFile('sharedcredentialsfile', 'credentials');
    for (const { path, values } of [shared, config])
      if (keysOf(values, path) !== null) return fileKeys(path, profile);
    if (!variables.has('profile')) return async () => null;
    const remedy = 'set the variables that `aws configure export-credentials --format env` prints';
    throw new StoreError('OBJECT_CREDENTIALS', shared.path, `[${profile}] has no keys: ${remedy}`);
  };
  const keys = await findKeys();
  await keys();
  return {
    keys,
    endpoint:
      variables.get('endpointurls3') ??
      variables.get('endpointurl') ??
      config.values.get('endpointurl'),
    region:
      variables.get('region') ?? variables.get('defaultregion') ?? config.values.get('region'),
  };
}
