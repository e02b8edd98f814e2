/** Reads and compares the versions of a table in format 1, through their lists of pages. */
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { textEnd } from '../../../../protocol/json.ts';
import { recent } from '../../../../protocol/lru.ts';
import { blobCid, listBlob, verifyListBlob } from '../../../../protocol/merkle/blob.ts';
import { hashedList } from '../../../../protocol/merkle/list.ts';
import { issueRowsProof, pagesOfKeys } from '../../../../protocol/receipt/table/legacy/issue.ts';
import { pathOf } from '../../../../protocol/table/holders.ts';
import {
  pageCodec,
  pageFinder,
  pagesOfList,
  rowInPage,
} from '../../../../protocol/table/legacy/page.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import { mapLimit } from '../../../base/async.ts';
import type { TableBlobs, TableRead } from '../../../program/local-table.ts';
import { unlessInvalid } from '../../../verifier/tables/batch.ts';
import { TableError, wrongAnswer } from '../../../verifier/tables/error.ts';
import { pagedLayout } from '../../../verifier/tables/legacy/paged-input.ts';
import { type PageSource, pagesOf } from '../../../verifier/tables/pages.ts';
import { checkedAnswer, type TableEndpoints } from '../endpoints.ts';
import type {
  FormatReader,
  OpenedPages,
  RowValues,
  VersionName,
  VersionPages,
} from '../read/version-reader.ts';

const concurrentPageCount = 8;
const cachedPageCount = 64;

const openPages: FormatReader['openPages'] = async (ask, table, name) =>
  pagedVersion(await remotePages(ask, table, name));

export const pagedReader: FormatReader = {
  openPages,
  openRows: openPages,
  async *compare(ask, table, name, later) {
    const open = (one: VersionName) => openPages(ask, table, one);
    yield* rowsOfChangedPages(...(await Promise.all([open(name), open(later)])));
  },
  startRun: async (ask, table, name, blobs) => {
    const before = await openPages(ask, table, name);
    const { pages, page } = before;
    blobs.put(listBlob(pages.map(pageCodec.encode)).bytes, name.root);
    const indexes = new Map(pages.map(({ cid }, index) => [hex(cid), index]));
    const fetch = async ({ cids }: TableRead): Promise<void> => {
      const wanted = cids.flatMap((cid) => indexes.get(hex(cid)) ?? []);
      const some = {
        pages: wanted.map((at) => pages[at]!),
        page: (at: number) => page(wanted[at]!),
      };
      for await (const bytes of pagesOf(some)) blobs.put(bytes);
    };
    return { fetch, writtenRows: ({ root }) => writtenPages(before, root, blobs) };
  },
};

async function remotePages(
  ask: TableEndpoints,
  table: Uint8Array,
  { version, root }: VersionName,
): Promise<PageSource> {
  const pages = await checkedAnswer(ask, async (one) => {
    const list = await one.list(table, version);
    if (verifyListBlob(root, list) === null)
      throw wrongAnswer('a list that does not match the root');
    return pagesOfList(root, list);
  });
  const page = (index: number): Promise<Uint8Array> =>
    checkedAnswer(ask, async (one) => {
      const { cid, rows } = pages[index]!;
      const bytes = rows === 0 ? new Uint8Array(0) : await one.page(table, version, index);
      if (!sameBytes(blobCid(bytes), cid))
        throw wrongAnswer(`a page ${index} that does not belong to version ${version}`);
      // Only colluding validators can write such a page.
      if (unlessInvalid(() => linesOfBytes(bytes).length) !== rows)
        throw new TableError(
          'TABLE_DAMAGED',
          `page ${index} of version ${version} matches the table's root, but cannot be read`,
        );
      return bytes;
    });
  return { pages, page };
}

export function pagedVersion({ pages, page }: PageSource): OpenedPages {
  const find = pageFinder(pages);
  /** The rounds of a sample read the same pages again. */
  const cache = recent<Uint8Array>(cachedPageCount);
  const cachedPage = async (index: number): Promise<Uint8Array> => {
    const bytes = cache.get(`${index}`) ?? (await page(index));
    cache.set(`${index}`, bytes);
    return bytes;
  };
  const fetchPages = async (keys: readonly string[]): Promise<(index: number) => Uint8Array> => {
    const indexes = pagesOfKeys(pages, keys);
    const found = await mapLimit(indexes, concurrentPageCount, cachedPage);
    return (index) => found[indexes.indexOf(index)]!;
  };
  let list: ReturnType<typeof hashedList> | undefined;
  return {
    pages,
    page,
    pathOf,
    find,
    layout: pagedLayout,
    requestedRows: async (index, lines) => {
      list ??= hashedList(pages.map(pageCodec.encode));
      const proof = { page: pages[index]!, index, path: list.proof(index), lines };
      return { format: 1, pageCount: pages.length, page: proof, key: null };
    },
    valuesOf: async (keys) => {
      const linesOf = await fetchPages(keys);
      return keys.map((key) => rowInPage(linesOf(find(pathOf(key))), key));
    },
    someKeys: async () =>
      linesOfBytes(await cachedPage(pages.findIndex(({ rows }) => rows > 0))).map((line) =>
        textAt(line),
      ),
    proofOf: async (fields) =>
      issueRowsProof({ ...fields, pages, linesOf: await fetchPages(fields.keys) }),
  };
}

/** Pages are compared in order, so only the pieces of one split page are needed at a time. */
const comparedPageCount = 256;

type ComparedVersion = Pick<VersionPages, 'pages' | 'find' | 'page'>;

/** Reads only the pages that differ. */
async function* rowsOfChangedPages(
  before: ComparedVersion,
  after: ComparedVersion,
): AsyncGenerator<RowValues> {
  const cache = recent<ReadonlyMap<string, string>>(comparedPageCount);
  const valuesIn = async ({ pages, page }: ComparedVersion, index: number) => {
    const id = hex(pages[index]!.cid);
    const values = cache.get(id) ?? new Map(linesOfBytes(await page(index)).map(keyAndValue));
    cache.set(id, values);
    return values;
  };
  // The first pass finds new and changed rows, and the second finds deleted rows.
  for (const side of [after, before]) {
    const other = side === after ? before : after;
    const shared = new Set(other.pages.map(({ cid }) => hex(cid)));
    for (const [index, { cid }] of side.pages.entries()) {
      if (shared.has(hex(cid))) continue;
      for (const [key, value] of await valuesIn(side, index)) {
        const otherValue = (await valuesIn(other, other.find(pathOf(key)))).get(key);
        if (side === after) yield [key, otherValue ?? 'null', value];
        else if (otherValue === undefined) yield [key, value, 'null'];
      }
    }
  }
}

function keyAndValue(line: string): readonly [string, string] {
  return [textAt(line), line.slice(textEnd(line, 1) + 1, -1)];
}

/** The rows that a local run has changed. `blobs` must have its pages and their list. */
function writtenPages(
  before: ComparedVersion,
  root: Uint8Array,
  blobs: TableBlobs,
): AsyncGenerator<RowValues> {
  const pages = pagesOfList(root, blobs.get(root)!);
  return rowsOfChangedPages(
    { ...before, page: async (index) => blobs.get(before.pages[index]!.cid) ?? before.page(index) },
    {
      pages,
      find: pageFinder(pages),
      page: async (index) => {
        const { cid } = pages[index]!;
        return (
          blobs.get(cid) ?? before.page(before.pages.findIndex((old) => sameBytes(old.cid, cid)))
        );
      },
    },
  );
}
