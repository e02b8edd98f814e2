/** A follower's copy of a table's pages, in memory: fetches them, builds them from rows, and compares them. */
import { hex, joinBytes, sameBytes } from '../../../protocol/bytes.ts';
import { textEnd } from '../../../protocol/json.ts';
import type { TableWork } from '../../../protocol/table/host.ts';
import {
  joinPages,
  pageLimits,
  pagesOfList,
  planJoins,
  splitPage,
  type TablePage,
  writePageList,
  writePages,
} from '../../../protocol/table/paged/page.ts';
import {
  bytesOfLines,
  compareKeys,
  linesOfBytes,
  pathOf,
  textAt,
} from '../../../protocol/table/row.ts';
import { mapLimit } from '../../base/async.ts';
import { driveTable, TableBlobs, type TableSandbox } from '../../program/local-table.ts';
import type { Streamed } from '../../verifier/tables/batch.ts';
import { type FeedSource, gapError } from './source.ts';

const concurrentPageCount = 8;
/** The number of lines that a bucket collects before it encodes them, which takes far less memory. */
const looseLineCountMax = 256;

export type VersionName = { readonly version: number; readonly root: Uint8Array };

/** Values are canonical JSON, or null for a row that does not exist. `place` is that of the order. */
export type TextChange = {
  readonly key: string;
  readonly before: string | null;
  readonly after: string | null;
  readonly place: number | null;
};

export class Replica {
  readonly blobs: TableBlobs;
  readonly #source: FeedSource;
  /** The decoded lists, by their roots. */
  readonly #lists = new Map<string, readonly TablePage[]>();

  constructor(source: FeedSource, blobs = new TableBlobs()) {
    this.#source = source;
    this.blobs = blobs;
  }

  async #list({ version, root }: VersionName): Promise<readonly TablePage[]> {
    const known = this.#lists.get(hex(root));
    if (known !== undefined) return known;
    const bytes = this.blobs.get(root) ?? (await this.#source.list(version, root));
    if (bytes === null) throw gapError(`the pages of version ${version}`);
    this.blobs.put(bytes, root);
    this.#lists.set(hex(root), pagesOfList(root, bytes));
    return this.#lists.get(hex(root))!;
  }

  async #fetch(at: VersionName, isWanted: (page: TablePage) => boolean): Promise<void> {
    const missing = [...(await this.#list(at)).entries()].filter(
      ([, page]) => page.rows > 0 && isWanted(page) && this.blobs.get(page.cid) === undefined,
    );
    await mapLimit(missing, concurrentPageCount, async ([index, page]) => {
      const bytes = await this.#source.page(at.version, index, page);
      if (bytes === null) throw gapError(`the pages of version ${at.version}`);
      this.blobs.put(bytes, page.cid);
    });
  }

  /** Runs work on a version, and fetches the pages that it reads. */
  async run<T>(at: VersionName, work: TableWork<T>, sandbox: TableSandbox | null): Promise<T> {
    await this.#list(at);
    return driveTable(work, {
      blobs: this.blobs,
      sandbox,
      fetch: ({ cids }) => {
        const names = new Set(cids.map(hex));
        return this.#fetch(at, ({ cid }) => names.has(hex(cid)));
      },
    });
  }

  /** Fetches the pages that differ. The result can be read at any later time. */
  async compare(from: VersionName, to: VersionName): Promise<Iterable<TextChange>> {
    const lists = [await this.#list(from), await this.#list(to)] as const;
    const sides: LoadedPage[][] = [];
    for (const [side, at] of [from, to].entries()) {
      const shared = new Set(lists[1 - side]!.map(({ prefix, cid }) => prefix + hex(cid)));
      const differs = ({ prefix, cid }: TablePage): boolean => !shared.has(prefix + hex(cid));
      await this.#fetch(at, differs);
      sides.push(
        lists[side]!.filter(differs).map(({ prefix, cid }) => ({
          prefix,
          bytes: this.blobs.get(cid),
        })),
      );
    }
    return { [Symbol.iterator]: () => differences(sides[0]!, sides[1]!) };
  }

  /** Frees everything that this version does not contain. */
  async keepOnly(at: VersionName): Promise<void> {
    const pages = await this.#list(at);
    this.blobs.keepOnly([at.root, ...pages.map(({ cid }) => cid)]);
    this.#lists.clear();
    this.#lists.set(hex(at.root), pages);
  }
}

/** `bytes` is undefined for an empty page. */
type LoadedPage = { readonly prefix: string; readonly bytes: Uint8Array | undefined };

function rowsOf({ bytes }: LoadedPage): readonly (readonly [string, string])[] {
  const lines = bytes === undefined ? [] : linesOfBytes(bytes);
  return lines.map((line) => [textAt(line), line.slice(textEnd(line, 1) + 1, -1)]);
}

/** Both sides cover the same prefixes, so each step compares one page with those that it splits into. */
function* differences(
  old: readonly LoadedPage[],
  next: readonly LoadedPage[],
): Generator<TextChange> {
  const cursors = [old, next].map((pages) => ({ pages, at: 0 }));
  while (cursors[0]!.at < old.length) {
    const isSplit = old[cursors[0]!.at]!.prefix.length <= next[cursors[1]!.at]!.prefix.length;
    const one = cursors[isSplit ? 0 : 1]!;
    const many = cursors[isSplit ? 1 : 0]!;
    const whole = one.pages[one.at++]!;
    const values = new Map(rowsOf(whole));
    const change = (key: string, own: string | null, other: string | null): TextChange =>
      isSplit
        ? { key, before: own, after: other, place: null }
        : { key, before: other, after: own, place: null };
    for (; many.pages[many.at]?.prefix.startsWith(whole.prefix); many.at++)
      for (const [key, value] of rowsOf(many.pages[many.at]!)) {
        if (values.get(key) !== value) yield change(key, values.get(key) ?? null, value);
        values.delete(key);
      }
    for (const [key, value] of values) yield change(key, value, null);
  }
}

export type BuiltVersion = { readonly blobs: TableBlobs; readonly pages: readonly TablePage[] };

/**
 * Builds the pages of a version from its lines of `[key,value]`, which may come in any order.
 * @returns Null unless they have this root.
 */
export async function buildVersion(
  chunks: Streamed<readonly string[]>,
  root: Uint8Array,
): Promise<BuiltVersion | null> {
  const buckets = Array.from({ length: 256 }, () => ({
    loose: [] as string[],
    encoded: [] as Uint8Array[],
  }));
  for await (const lines of chunks)
    for (const line of lines) {
      const { loose, encoded } = buckets[pathOf(textAt(line))[0]!]!;
      if (loose.push(line) === looseLineCountMax) encoded.push(bytesOfLines(loose.splice(0)));
    }
  const host = { blobs: new TableBlobs(), sandbox: null };
  const split: TablePage[] = [];
  for (const [first, { loose, encoded }] of buckets.entries()) {
    const lines = [...linesOfBytes(joinBytes(encoded.splice(0))), ...loose.splice(0)]
      .map((line) => ({ key: textAt(line), line }))
      .sort((a, b) => compareKeys(a.key, b.key))
      .map(({ line }) => line);
    const drafts = await driveTable(
      splitPage(first.toString(2).padStart(8, '0'), lines, pageLimits),
      host,
    );
    split.push(...(await driveTable(writePages(drafts), host)));
  }
  const pages = await driveTable(joinPages(planJoins(split, pageLimits)), host);
  return sameBytes(await driveTable(writePageList(pages), host), root)
    ? { blobs: host.blobs, pages }
    : null;
}
