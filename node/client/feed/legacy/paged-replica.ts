/** A follower's copy of a table of format 1, in memory: fetches its pages, builds them, and compares them. */
import { hex } from '../../../../protocol/bytes.ts';
import { pageLimits, type TablePage } from '../../../../protocol/table/encoding/page.ts';
import { pathOf } from '../../../../protocol/table/holders.ts';
import type { TableWork } from '../../../../protocol/table/host.ts';
import {
  joinPages,
  pagesOfList,
  planJoins,
  splitPage,
  writePageList,
  writePages,
} from '../../../../protocol/table/legacy/page.ts';
import { compareKeys, linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import { mapLimit } from '../../../base/async.ts';
import { driveTable, type TableBlobs, type TableSandbox } from '../../../program/local-table.ts';
import type { VersionName } from '../../tables/read/version.ts';
import {
  byFirstByte,
  changesBetween,
  type FormatReplica,
  type LineChunks,
  type TextChange,
} from '../format-replica.ts';
import { type FeedSource, gapError } from '../source.ts';

const concurrentPageCount = 8;

export class PagedReplica implements FormatReplica {
  readonly #blobs: TableBlobs;
  readonly #source: FeedSource;
  /** The decoded lists, by their roots. */
  readonly #lists = new Map<string, readonly TablePage[]>();

  constructor(source: FeedSource, blobs: TableBlobs) {
    this.#source = source;
    this.#blobs = blobs;
  }

  async #list({ version, root }: VersionName): Promise<readonly TablePage[]> {
    const known = this.#lists.get(hex(root));
    if (known !== undefined) return known;
    const bytes = this.#blobs.get(root) ?? (await this.#source.list(version, root));
    if (bytes === null) throw gapError(`the pages of version ${version}`);
    this.#blobs.put(bytes, root);
    this.#lists.set(hex(root), pagesOfList(root, bytes));
    return this.#lists.get(hex(root))!;
  }

  async #fetch(at: VersionName, isWanted: (page: TablePage) => boolean): Promise<void> {
    const missing = [...(await this.#list(at)).entries()].filter(
      ([, page]) => page.rows > 0 && isWanted(page) && this.#blobs.get(page.cid) === undefined,
    );
    await mapLimit(missing, concurrentPageCount, async ([index, page]) => {
      const bytes = await this.#source.page(at.version, index, page);
      if (bytes === null) throw gapError(`the pages of version ${at.version}`);
      this.#blobs.put(bytes, page.cid);
    });
  }

  async run<T>(at: VersionName, work: TableWork<T>, sandbox: TableSandbox | null): Promise<T> {
    await this.#list(at);
    return driveTable(work, {
      blobs: this.#blobs,
      sandbox,
      fetch: ({ cids }) => {
        const names = new Set(cids.map(hex));
        return this.#fetch(at, ({ cid }) => names.has(hex(cid)));
      },
    });
  }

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
          bytes: this.#blobs.get(cid),
        })),
      );
    }
    return { [Symbol.iterator]: () => differences(sides[0]!, sides[1]!) };
  }

  async *lines(at: VersionName): AsyncGenerator<readonly string[]> {
    await this.#fetch(at, () => true);
    for (const { cid, rows } of await this.#list(at))
      if (rows > 0) yield linesOfBytes(this.#blobs.get(cid)!);
  }

  async add(chunks: LineChunks): Promise<Uint8Array> {
    return (await buildPages(chunks, this.#blobs)).root;
  }

  async keepOnly(at: VersionName): Promise<void> {
    const pages = await this.#list(at);
    this.#blobs.keepOnly([at.root, ...pages.map(({ cid }) => cid)]);
    this.#lists.clear();
    this.#lists.set(hex(at.root), pages);
  }
}

/** `bytes` is undefined for an empty page. */
type LoadedPage = { readonly prefix: string; readonly bytes: Uint8Array | undefined };

const bytesOf = (pages: readonly LoadedPage[]): Uint8Array[] =>
  pages.flatMap(({ bytes }) => bytes ?? []);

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
    const first = many.at;
    while (many.pages[many.at]?.prefix.startsWith(whole.prefix)) many.at++;
    yield* changesBetween(bytesOf([whole]), bytesOf(many.pages.slice(first, many.at)), isSplit);
  }
}

/** Writes the pages that have these rows, and their list. */
export async function buildPages(
  chunks: LineChunks,
  blobs: TableBlobs,
): Promise<{ readonly root: Uint8Array; readonly pages: readonly TablePage[] }> {
  const host = { blobs, sandbox: null };
  const split: TablePage[] = [];
  for await (const [first, unsorted] of byFirstByte(chunks, (key) => pathOf(key)[0]!)) {
    const lines = unsorted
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
  return { root: await driveTable(writePageList(pages), host), pages };
}
