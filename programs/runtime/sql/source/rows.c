/* Sorts rows, and keeps the first `offset + limit` of them.
 *
 * The order is total: by the keys of ORDER BY, then by all cells, then by the forms of equal cells.
 * So the rows that are kept do not depend on the order in which they came. */
#include "rows.h"
#include "scan.h"

static int compareValues(const Cell *a, const Cell *b) {
  int order = 0;
  for (const SortKey *key = shape.sort; !order && key < shape.sort + shape.sortCount; key++)
    order = compareByKey(key, a + key->column, b + key->column);
  for (u32 at = 0; !order && at < shape.width; at++) order = compareCells(a + at, b + at);
  return order;
}

static int compareRows(const void *first, const void *second) {
  const Cell *a = first, *b = second;
  int order = compareValues(a, b);
  for (u32 at = 0; !order && at < shape.width; at++) order = compareForms(a + at, b + at);
  return order;
}

static u64 rankByKey(const SortKey *key, const Cell *cell) {
  if (cell->type == NONE) return key->areNullsLast ? ~0ull : 0;
  return key->isDescending ? ~rankOf(cell) : rankOf(cell);
}

/* `Ranked` rows, each in one block with its texts. */
static Bytes collected;
static u32 count, countAfterTrim;
/* The last row that is kept, once there are enough. */
static const Cell *lastRow;
/* No more than the rows take when stored. */
static u64 leastBytes;

static u32 textBytes(const Cell *row) {
  u32 bytes = 0;
  for (u32 at = 0; at < shape.width; at++) bytes += row[at].type >= TEXT ? bytesOf(row + at) : 0;
  return bytes;
}

static void trim(void) {
  Ranked *list = (Ranked *)collected.at;
  sortRanked(list, count, compareRows);
  u32 kept = 0, most = shape.offset + shape.limit;
  for (u32 at = 0; at < count; at++) {
    Cell *row = list[at].thing;
    if (kept < most && !(shape.isDistinct && kept && !compareValues(list[kept - 1].thing, row))) {
      list[kept++] = list[at];
      continue;
    }
    leastBytes -= shape.width + textBytes(row);
    free(row);
  }
  if (leastBytes > VALUE_BYTES_MAX) failForSize();
  count = countAfterTrim = kept;
  collected.length = count * sizeof(Ranked);
  if (kept < most || kept == 0) return;
  lastRow = list[kept - 1].thing;
  if (plan.bound >= 0) scanBound = lastRow + shape.sort->column;
}

void collectRow(const Cell *row) {
  if (lastRow && compareRows(row, lastRow) >= 0) return;
  u32 bytes = textBytes(row);
  Cell *copy = malloc(shape.width * sizeof(Cell) + bytes);
  if (!copy) failForSize();
  u8 *text = (u8 *)(copy + shape.width);
  for (u32 at = 0; at < shape.width; at++) {
    copy[at] = row[at];
    if (row[at].type < TEXT) continue;
    copy[at].bytes = memcpy(text, row[at].bytes, bytesOf(row + at));
    text += bytesOf(row + at);
  }
  *(Ranked *)roomFor(&collected, sizeof(Ranked)) = (Ranked){rankByKey(shape.sort, copy + shape.sort->column), copy};
  collected.length += sizeof(Ranked);
  leastBytes += shape.width + bytes;
  count++;
  u32 enough = shape.isDistinct ? countAfterTrim : shape.offset + shape.limit;
  if (count > 2 * (u64)enough + 32 || leastBytes > 2 * VALUE_BYTES_MAX) trim();
}

void putCollected(Bytes *out) {
  trim();
  for (u32 row = 0; row < count; row++)
    for (u32 at = 0; at < shape.width; at++)
      putCell(out, (Cell *)((Ranked *)collected.at)[row].thing + at);
}

typedef struct { const u8 *start, *next, *end; Cell *row; } Side;

static void advance(Side *side) {
  side->start = side->next;
  if (side->start >= side->end) return;
  for (u32 at = 0; at < shape.width; at++) takeCell(&side->next, side->row + at);
}

void mergeRows(Bytes *out, const u8 *aStart, const u8 *aEnd, const u8 *bStart, const u8 *bEnd) {
  Side a = {0, aStart, aEnd, lasting(shape.width * sizeof(Cell))};
  Side b = {0, bStart, bEnd, lasting(shape.width * sizeof(Cell))};
  advance(&a);
  advance(&b);
  for (u32 left = shape.offset + shape.limit; left && (a.start < aEnd || b.start < bEnd); left--) {
    bool hasBoth = a.start < aEnd && b.start < bEnd;
    Side *first = (hasBoth ? compareRows(a.row, b.row) <= 0 : a.start < aEnd) ? &a : &b;
    put(out, first->start, first->next - first->start);
    if (hasBoth && shape.isDistinct && !compareValues(a.row, b.row)) advance(first == &a ? &b : &a);
    advance(first);
  }
}

static struct { u32 width, keyCount; const SortKey *keys; } packedOrder;

INLINE const u8 *skipCells(const u8 *at, u32 cells) {
  while (cells-- > 0) at = skipPacked(at);
  return at;
}

static int comparePacked(const void *first, const void *second) {
  int order = 0;
  for (const SortKey *key = packedOrder.keys; !order && key < packedOrder.keys + packedOrder.keyCount; key++) {
    Cell left = unpackCell(skipCells(first, key->column)), right = unpackCell(skipCells(second, key->column));
    order = compareByKey(key, &left, &right);
  }
  const u8 *a = first, *b = second;
  for (u32 at = 0; !order && at < packedOrder.width; at++, a = skipPacked(a), b = skipPacked(b)) {
    Cell left = unpackCell(a), right = unpackCell(b);
    order = compareCells(&left, &right);
  }
  if (order) return order;
  return compareBytes(&(Cell){BLOB, a - (const u8 *)first, .bytes = first},
                      &(Cell){BLOB, b - (const u8 *)second, .bytes = second});
}

Bytes sortedPacked(Bytes rows, u32 width, const SortKey *keys, u32 keyCount) {
  packedOrder = (typeof(packedOrder)){width, keyCount, keys};
  SortKey first = keyCount ? *keys : (SortKey){0};
  u32 rowCount = 0;
  for (const u8 *at = rows.at; at < rows.at + rows.length; at = skipCells(at, width)) rowCount++;
  Bytes sorted = {allocate(rows.length + 1), 0, rows.length + 1};
  Ranked *list = allocate((u64)rowCount * sizeof(Ranked)), *row = list;
  for (const u8 *at = rows.at; row < list + rowCount; at = skipCells(at, width)) {
    Cell cell = unpackCell(skipCells(at, first.column));
    *row++ = (Ranked){rankByKey(&first, &cell), (void *)at};
  }
  sortRanked(list, rowCount, comparePacked);
  for (row = list; row < list + rowCount; row++)
    put(&sorted, row->thing, skipCells(row->thing, width) - (u8 *)row->thing);
  free(list);
  free(rows.at);
  return sorted;
}
