/** The cache of this process, for code that must also work without one. */

/** Everything that a result depends on. */
export type CacheKey = readonly (string | Uint8Array)[];

export type Memo = {
  readonly folder: string;
  /** The version of the code, which is added to every key. */
  readonly version: string;
  readonly read: (kind: string, key: CacheKey) => Uint8Array | null;
  readonly write: (kind: string, key: CacheKey, content: Uint8Array) => void;
};

/** The kind of the entries that hold rewritten programs: the only ones that a sandbox may read. */
export const rewrittenKind = 'rewritten';

let memo: Memo | undefined;

export function installMemo(installed: Memo | undefined): void {
  memo = installed;
}

export function currentMemo(): Memo | undefined {
  return memo;
}

/** Returns the stored result for a key, or makes it. A failure is not stored. */
export async function remembered(
  kind: string,
  key: CacheKey,
  make: () => Promise<Uint8Array>,
): Promise<Uint8Array> {
  const stored = memo?.read(kind, key) ?? null;
  if (stored !== null) return stored;
  const made = await make();
  memo?.write(kind, key, made);
  return made;
}

export async function rememberedJson<T>(
  kind: string,
  key: CacheKey,
  make: () => Promise<T>,
): Promise<T> {
  const encode = async (): Promise<Uint8Array> =>
    new TextEncoder().encode(JSON.stringify(await make()));
  return JSON.parse(new TextDecoder().decode(await remembered(kind, key, encode))) as T;
}
