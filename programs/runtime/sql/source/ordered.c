/* Functions that choose a value by its order. No result depends on the order of the rows. */
#include "functions.h"

static int compareFully(const void *a, const void *b) { return compareCells(a, b) ?: compareForms(a, b); }

/* `greatest` and `least`, which skip NULL. */
static void extreme(sqlite3_context *context, int count, sqlite3_value **values) {
  int sign = (int)sqlite3_user_data(context);
  Cell best = {0};
  for (int at = 0; at < count; at++) {
    Cell cell = cellOf(values[at]);
    if (cell.type != NONE && (best.type == NONE || sign * compareCells(&cell, &best) > 0)) best = cell;
  }
  returnCell(context, &best);
}

/* `only_value(value, rows)` is the value of a scalar subquery. */
static void onlyValue(sqlite3_context *context, int count, sqlite3_value **values) {
  if (sqlite3_value_int64(values[1]) > 1)
    fail("a subquery that is used as a value returns more than one row; aggregate it, or add ORDER BY and LIMIT 1");
  Cell value = cellOf(*values);
  returnCell(context, &value);
}

static void putBigEndian(Bytes *out, u64 number, int bytes) {
  *(Eight *)roomFor(out, 8) = __builtin_bswap64(number << (64 - 8 * bytes));
  out->length += bytes;
}

/* Writes bytes that sort like the cell, and that are not the start of those of another cell. */
static void putSortKey(Bytes *out, const Cell *cell, bool isDescending, bool isNullLast) {
  if (cell->type == NONE) return putByte(out, isNullLast ? 255 : 0);
  u32 start = out->length;
  putByte(out, cell->type == INTEGER ? REAL : cell->type);
  if (cell->type >= TEXT) {
    for (u32 at = 0; at < cell->length; at++) {
      putByte(out, cell->bytes[at]);
      if (cell->bytes[at] == 0) putByte(out, 1);
    }
    putBigEndian(out, 0, 2);
  } else {
    double nearest = cell->type == REAL ? cell->real + 0.0 : cell->integer;
    putBigEndian(out, nearest < 0 ? ~bitsOf(nearest) : bitsOf(nearest) | 1ull << 63, 8);
    u64 rest = cell->type == REAL ? 0 : cell->integer - (nearest < 0x1p63 ? (u64)(i64)nearest : 1ull << 63);
    putBigEndian(out, rest + 0x8000, 2);
  }
  for (u32 at = start; isDescending && at < out->length; at++) out->at[at] ^= 255;
}

enum { DESCENDING = 1, NULL_LAST = 2, SKIPS_NULL = 4 };

/* `sort_key(flags, cell, …)` is a blob that sorts like the cells, with a digit of flags for each.
 * `pack_value` adds the last cell itself, so that `unpack_value(min(…))` is that cell of the first row. */
static void pack(sqlite3_context *context, int count, sqlite3_value **values) {
  const u8 *flags = cellOf(*values).bytes;
  Bytes *out = resultBuffer();
  Cell cell = {0};
  for (int at = 1; at < count; at++, flags++) {
    cell = cellOf(values[at]);
    if (cell.type == NONE && *flags & SKIPS_NULL) return;
    putSortKey(out, &cell, *flags & DESCENDING, *flags & NULL_LAST);
  }
  if (sqlite3_user_data(context)) {
    u32 start = out->length;
    putCell(out, &cell);
    putBigEndian(out, start, 4);
  }
  returnCell(context, &(Cell){BLOB, out->length, .bytes = out->at});
}

static void unpack(sqlite3_context *context, int count, sqlite3_value **values) {
  Cell packed = cellOf(*values), cell;
  if (packed.type == NONE) return;
  if (packed.type != BLOB || packed.length < 5) fail("a value is damaged");
  const u8 *end = packed.bytes + packed.length - 4;
  u32 start = __builtin_bswap32(*(const Four *)end);
  if (start >= packed.length - 4) fail("a value is damaged");
  const u8 *from = packed.bytes + start;
  takeCell(&from, &cell);
  if (from != end || (cell.type >= TEXT && cell.length > packed.length)) fail("a value is damaged");
  returnCell(context, &cell);
}

/* The cells of a group or a window frame. They are sorted for the first result, and then stay sorted. */
typedef struct { Bytes list; double fraction; bool hasFraction, isSorted; } Sample;

INLINE Ranked *entriesOf(const Sample *sample) { return (Ranked *)sample->list.at; }
INLINE u32 sizeOf(const Sample *sample) { return sample->list.length / sizeof(Ranked); }

static Sample *sampleOf(sqlite3_context *context, bool needsOrder) {
  Sample *sample = sqlite3_aggregate_context(context, sizeof(Sample));
  if (!sample) failForMemory();
  if (needsOrder && !sample->isSorted) sortRanked(entriesOf(sample), sizeOf(sample), compareFully);
  sample->isSorted |= needsOrder;
  return sample;
}

/* The number of entries that do not sort after a cell. */
static u32 placeAfter(const Sample *sample, const Cell *cell) {
  u32 low = 0, high = sizeOf(sample);
  while (low < high) {
    u32 middle = (low + high) / 2;
    if (compareFully(entriesOf(sample)[middle].thing, cell) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

static void enter(sqlite3_context *context, int count, sqlite3_value **values) {
  Sample *sample = sampleOf(context, false);
  if (count > 1) {
    double fraction = sqlite3_value_double(values[1]);
    if (__builtin_fabs(fraction) > 1 || (sample->hasFraction && fraction != sample->fraction))
      fail("the fraction of a quantile is a constant from 0 to 1");
    sample->fraction = fraction;
    sample->hasFraction = true;
  }
  Cell cell = cellOf(*values);
  if (cell.type == NONE) return;
  Cell *kept = malloc(sizeof(Cell) + (cell.type >= TEXT ? bytesOf(&cell) + 8 : 0));
  if (!kept) failForMemory();
  *kept = cell;
  if (cell.type >= TEXT) kept->bytes = memcpy(kept + 1, cell.bytes, bytesOf(&cell));
  roomFor(&sample->list, sizeof(Ranked));
  Ranked *entries = entriesOf(sample);
  u32 place = sample->isSorted ? placeAfter(sample, kept) : sizeOf(sample);
  for (u32 at = sizeOf(sample); at > place; at--) entries[at] = entries[at - 1];
  entries[place] = (Ranked){rankOf(kept), kept};
  sample->list.length += sizeof(Ranked);
}

static void leave(sqlite3_context *context, int count, sqlite3_value **values) {
  Sample *sample = sampleOf(context, true);
  Cell cell = cellOf(*values);
  u32 at = placeAfter(sample, &cell);
  if (at == 0) return;
  Ranked *entries = entriesOf(sample);
  free(entries[at - 1].thing);
  for (; at < sizeOf(sample); at++) entries[at - 1] = entries[at];
  sample->list.length -= sizeof(Ranked);
}

/* The first place that covers the fraction. A negative fraction counts from the end. */
static u32 quantilePlace(const Sample *sample) {
  double size = sizeOf(sample), fraction = __builtin_fabs(sample->fraction);
  // The product alone can be off by one, as for 25 * 0.28.
  u32 covered = size * fraction;
  if (covered == 0 || covered / size < fraction) covered++;
  return sample->fraction < 0 ? size - covered : covered - 1;
}

/* The smallest of the most frequent cells. */
static u32 modePlace(const Sample *sample) {
  Ranked *entries = entriesOf(sample);
  u32 best = 0, longest = 0;
  for (u32 start = 0, end = 1; start < sizeOf(sample); start = end++) {
    while (end < sizeOf(sample) && !compareCells(entries[start].thing, entries[end].thing)) end++;
    if (end - start > longest) best = start, longest = end - start;
  }
  return best;
}

static void report(sqlite3_context *context) {
  Sample *sample = sampleOf(context, true);
  if (sizeOf(sample) == 0) return;
  returnCell(context, entriesOf(sample)[sample->hasFraction ? quantilePlace(sample) : modePlace(sample)].thing);
}

static void finish(sqlite3_context *context) {
  report(context);
  Sample *sample = sampleOf(context, false);
  for (u32 at = 0; at < sizeOf(sample); at++) free(entriesOf(sample)[at].thing);
  free(sample->list.at);
}

void installOrdered(void) {
  installVariadic("greatest", extreme, 1);
  installVariadic("least", extreme, -1);
  installVariadic("only_value", onlyValue, 0);
  installVariadic("sort_key", pack, false);
  installVariadic("pack_value", pack, true);
  installVariadic("unpack_value", unpack, 0);
  if (sqlite3_create_window_function(db, "mode", 1, SQLITE_UTF8, 0, enter, finish, report, leave, 0) ||
      sqlite3_create_window_function(db, "quantile_disc", 2, SQLITE_UTF8, 0, enter, finish, report, leave, 0))
    failForMemory();
}
