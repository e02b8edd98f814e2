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

static u64 rankOfRow(const Cell *row) {
  const SortKey *key = shape.sort;
  const Cell *cell = row + key->column;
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
  *(Ranked *)roomFor(&collected, sizeof(Ranked)) = (Ranked){rankOfRow(copy), copy};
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
