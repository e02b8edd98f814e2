/** Reads a version of a table in format 1, through its list of pages. */
import { sameBytes } from '../../../../protocol/bytes.ts';
import { recent } from '../../../../protocol/lru.ts';
import { blobCid, verifyListBlob } from '../../../../protocol/merkle/blob.ts';
import { issueRowsProof, pagesOfKeys } from '../../../../protocol/receipt/table/legacy/issue.ts';
import { pathOf } from '../../../../protocol/table/holders.ts';
import { pageFinder, pagesOfList, rowInPage } from '../../../../protocol/table/legacy/page.ts';
import { InvalidRow, linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import { mapLimit } from '../../../base/async.ts';
import { TableError, wrongAnswer } from '../../../verifier/tables/error.ts';
import type { PageSource } from '../../../verifier/tables/pages.ts';
import { checkedAnswer, type TableEndpoints } from '../endpoints.ts';
import type { VersionName, VersionPages } from '../read/version-reader.ts';

const concurrentPageCount = 8;
const cachedPageCount = 64;

export async function remotePages(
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
      if (!hasLines(bytes, rows))
        throw new TableError(
          'TABLE_DAMAGED',
          `page ${index} of version ${version} matches the table's root, but cannot be read`,
        );
      return bytes;
    });
  return { pages, page };
}

/** False only for a page that colluding validators wrote. */
function hasLines(page: Uint8Array, count: number): boolean {
  try {
    return linesOfBytes(page).length === count;
  } catch (error) {
    if (error instanceof InvalidRow) return false;
    throw error;
  }
}

export function pagedVersion({ pages, page }: PageSource): VersionPages {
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
  return {
    pages,
    page,
    pathOf,
    find,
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
