/* Compares, stores and sorts cells. */
#include "cell.h"

static int compareNumbers(i64 integer, double real) {
  if (real >= 0x1p63) return -1;
  if (real < -0x1p63) return 1;
  i64 whole = real;
  if (integer != whole) return integer < whole ? -1 : 1;
  return (whole > real) - (whole < real);
}

int compareTypes(const Cell *a, const Cell *b) {
  if (a->type == INTEGER && b->type == REAL) return compareNumbers(a->integer, b->real);
  if (a->type == REAL && b->type == INTEGER) return -compareNumbers(b->integer, a->real);
  return a->type - b->type;
}

u64 rankOf(const Cell *cell) {
  if (cell->type == NONE) return 0;
  if (cell->type == BLOB) return ~0ull;
  if (cell->type == TEXT)
    return 1ull << 63 | __builtin_bswap64(firstBytes(cell->bytes, cell->length)) >> 1;
  u64 bits = bitsOf(cell->type == REAL ? cell->real + 0.0 : (double)cell->integer);
  return (bits >> 63 ? ~bits : bits | 1ull << 63) >> 1;
}

void putCell(Bytes *out, const Cell *cell) {
  putByte(out, cell->type);
  if (cell->type >= TEXT) {
    putCount(out, bytesOf(cell));
    put(out, cell->bytes, bytesOf(cell));
  } else if (cell->type == INTEGER) putCount(out, (u64)cell->integer << 1 ^ cell->integer >> 63);
  else if (cell->type == REAL) {
    // -0.0 equals 0.0, so it must not matter which of them came first.
    *(Eight *)roomFor(out, 8) = bitsOf(cell->real + 0.0);
    out->length += 8;
  }
}

Cell keptCell(const Cell *cell) {
  Cell kept = *cell;
  if (cell->type < TEXT) return kept;
  u8 *bytes = lasting(bytesOf(cell) + 1);
  for (u32 at = 0; at < bytesOf(cell); at += 8)
    *(Eight *)(bytes + at) = *(const Eight *)(cell->bytes + at);
  kept.bytes = bytes;
  return kept;
}

Cell cellOf(sqlite3_value *value) {
  int type = sqlite3_value_type(value);
  if (type == SQLITE_NULL) return (Cell){0};
  if (type == SQLITE_INTEGER) return integerCell(sqlite3_value_int64(value));
  if (type == SQLITE_FLOAT) return realCell(sqlite3_value_double(value));
  const u8 *bytes = sqlite3_value_blob(value);
  u32 length = sqlite3_value_bytes(value);
  if (!bytes && length > 0) failForMemory();
  if (!bytes) bytes = (const u8 *)"";
  return type == SQLITE_TEXT ? textCell(bytes, length) : (Cell){BLOB, length, .bytes = bytes};
}

INLINE bool isSpace(u8 byte) { return byte == ' ' || (byte >= '\t' && byte <= '\r'); }
INLINE bool isNoBreakSpace(const u8 *at) { return at[0] == 0xc2 && at[1] == 0xa0; }

Cell trimmed(Cell text) {
  const u8 *at = text.bytes, *end = at + text.length;
  while (at < end)
    if (isSpace(*at)) at++;
    else if (isSpace(end[-1])) end--;
    else if (end - at >= 2 && isNoBreakSpace(at)) at += 2;
    else if (end - at >= 2 && isNoBreakSpace(end - 2)) end -= 2;
    else break;
  return (Cell){TEXT, end - at, .bytes = at};
}

int indexOfWord(const Cell *text, const char *words) {
  for (int index = 0; *words; index++) {
    u32 at = 0;
    while (at < text->length && *words != ' ' && *words == (text->bytes[at] | 32)) at++, words++;
    if (at == text->length && *words == ' ') return index;
    while (*words++ != ' ') {}
  }
  return -1;
}

int infiniteSign(const Cell *text) {
  Cell word = trimmed(*text);
  int index = indexOfWord(&word, "-inf -infinity inf infinity +inf +infinity ");
  return index < 0 ? 0 : index < 2 ? -1 : 1;
}

void failAt(const Cell *text, const char *why) {
  Bytes message = {0};
  putText(&message, "the cell \"");
  put(&message, text->bytes, text->length < 40 ? text->length : 40);
  putText(&message, "\" ");
  put(&message, why, lengthOf(why) + 1);
  fail((char *)message.at);
}

typedef int (*Compare)(const void *, const void *);

static void mergeSort(Ranked *list, Ranked *spare, u32 count, Compare compare) {
  Ranked *from = list, *to = spare;
  for (u32 width = 1; width < count; width *= 2) {
    Ranked *out = to;
    for (u32 start = 0; start < count; start += 2 * width) {
      Ranked *a = from + start, *middle = start + width < count ? a + width : from + count;
      Ranked *b = middle, *end = start + 2 * width < count ? b + width : from + count;
      while (a < middle && b < end) {
        u32 isB = b->rank < a->rank;
        if (RARE(a->rank == b->rank)) isB = compare(b->thing, a->thing) < 0;
        *(Sixteen *)out++ = *(Sixteen *)(isB ? b : a);
        b += isB;
        a += 1 - isB;
      }
      while (a < middle) *out++ = *a++;
      while (b < end) *out++ = *b++;
    }
    Ranked *sorted = to;
    to = from;
    from = sorted;
  }
  if (from != list) memcpy(list, from, count * sizeof(Ranked));
}

/* One pass for each byte in which ranks differ; equal ranks stay unsorted. */
static void radixSort(Ranked *list, Ranked *spare, u32 count) {
  u64 different = 0;
  for (u32 at = 1; at < count; at++) different |= list[at].rank ^ list->rank;
  Ranked *from = list, *to = spare;
  while (different) {
    int shift = __builtin_ctzll(different);
    different &= ~(255ull << shift);
    u32 places[256] = {0};
    for (u32 at = 0; at < count; at++) places[(u8)(from[at].rank >> shift)]++;
    for (u32 byte = 256, end = count; byte-- > 0;) places[byte] = end -= places[byte];
    for (u32 at = 0; at < count; at++)
      *(Sixteen *)(to + places[(u8)(from[at].rank >> shift)]++) = *(Sixteen *)(from + at);
    Ranked *sorted = to;
    to = from;
    from = sorted;
  }
  if (from != list) memcpy(list, from, count * sizeof(Ranked));
}

void sortRanked(Ranked *list, u32 count, Compare compare) {
  if (count < 2) return;
  Ranked *spare = allocate((u64)count * sizeof(Ranked));
  if (count < 200) mergeSort(list, spare, count, compare);
  else {
    radixSort(list, spare, count);
    for (u32 start = 0, end = 1; start < count; start = end++) {
      while (end < count && list[end].rank == list[start].rank) end++;
      if (end - start > 1) mergeSort(list + start, spare, end - start, compare);
    }
  }
  free(spare);
}
