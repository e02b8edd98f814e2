/** Finds the rows that differ between two versions of a table in format 1. */
import { hex, sameBytes } from '../../../../protocol/bytes.ts';
import { textEnd } from '../../../../protocol/json.ts';
import { recent } from '../../../../protocol/lru.ts';
import { pathOf } from '../../../../protocol/table/holders.ts';
import { pageFinder, pagesOfList } from '../../../../protocol/table/legacy/page.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import type { TableBlobs } from '../../../program/local-table.ts';
import type { RowValues, VersionPages } from '../read/version-reader.ts';

/** Pages are compared in order, so only the pieces of one split page are needed at a time. */
const cachedPageCount = 256;

type ComparedVersion = Pick<VersionPages, 'pages' | 'find' | 'page'>;

/** Reads only the pages that differ. */
export async function* rowsOfChangedPages(
  before: ComparedVersion,
  after: ComparedVersion,
): AsyncGenerator<RowValues> {
  const cache = recent<ReadonlyMap<string, string>>(cachedPageCount);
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
export function writtenPages(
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
