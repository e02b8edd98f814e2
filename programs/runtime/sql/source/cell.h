/* One value of SQL: its order, its hash and its bytes inside a value of the job. */
#pragma once
#include "base.h"

/* In SQLite's order, where integers and reals are ordered together. */
enum { NONE, INTEGER, REAL, TEXT, BLOB };

/* A real is never NaN.
 *
 * A value of a type that SQLite lacks is a *tagged* text: a key of `length` bytes, by which it is
 * compared, and then a tail. The tail is its spelling, TAIL_MARK, the length of the spelling, and
 * a tag. Marks and tags do not occur in UTF-8.
 * A decimal has no spelling. Any other text or blob has a `tail` of 0. */
typedef struct {
  u32 type, length;
  union { i64 integer; double real; struct { const u8 *bytes; u32 tail; }; };
} Cell;

enum { TAIL_MARK = 0xc0, INTEGER_TAG = 0xfd, DECIMAL_TAG, SPELLED_TAG };

INLINE u32 bytesOf(const Cell *cell) { return cell->length + cell->tail; }
INLINE u8 tagOf(const Cell *cell) {
  return cell->type == TEXT && cell->tail ? cell->bytes[bytesOf(cell) - 1] : 0;
}
INLINE bool isDecimal(const Cell *cell) { return tagOf(cell) && tagOf(cell) != SPELLED_TAG; }

/* A text that may be tagged. */
INLINE Cell textCell(const u8 *bytes, u32 length) {
  bool isTagged = length > 3 && bytes[length - 1] >= INTEGER_TAG && bytes[length - 3] == TAIL_MARK &&
                  bytes[length - 2] < length - 3;
  u32 tail = RARE(isTagged) ? bytes[length - 2] + 3 : 0;
  return (Cell){TEXT, length - tail, .bytes = bytes, .tail = tail};
}

INLINE Cell spellingOf(Cell cell) {
  return tagOf(&cell) ? (Cell){TEXT, cell.tail - 3, .bytes = cell.bytes + cell.length} : cell;
}

/* A text without the ASCII and no-break spaces around it. */
Cell trimmed(Cell text);
/* The index of a text, in any letter case, among words that each end with a space; or -1. */
int indexOfWord(const Cell *text, const char *words);
/* 1 or -1 for a text such as `-Infinity`, otherwise 0. */
int infiniteSign(const Cell *text);
/* Fails with a message that quotes a text. */
_Noreturn void failAt(const Cell *text, const char *why);

INLINE Cell integerCell(i64 integer) { return (Cell){INTEGER, .integer = integer}; }
INLINE Cell realCell(double real) { return (Cell){REAL, .real = real}; }

/* The first bytes at an address, the others being zero. */
INLINE u64 firstBytes(const u8 *at, u32 length) {
  return *(const Eight *)at & (length < 8 ? (1ull << 8 * length) - 1 : ~0ull);
}

INLINE int compareBytes(const Cell *a, const Cell *b) {
  u32 length = a->length < b->length ? a->length : b->length;
  for (u32 at = 0; at < length; at += 8) {
    u64 different = *(const Eight *)(a->bytes + at) ^ *(const Eight *)(b->bytes + at);
    if (!different) continue;
    at += __builtin_ctzll(different) >> 3;
    if (at < length) return a->bytes[at] - b->bytes[at];
  }
  return a->length - b->length;
}

int compareTypes(const Cell *a, const Cell *b);
/* As SQLite compares without affinity: 1 equals 1.0. */
INLINE int compareCells(const Cell *a, const Cell *b) {
  if (RARE(a->type != b->type)) return compareTypes(a, b);
  if (a->type >= TEXT) return compareBytes(a, b);
  if (a->type == INTEGER) return (a->integer > b->integer) - (a->integer < b->integer);
  return a->type == NONE ? 0 : (a->real > b->real) - (a->real < b->real);
}

/* Orders cells that compare as equal. The first stands for all, whichever came first. */
INLINE int compareForms(const Cell *a, const Cell *b) {
  if (a->type != TEXT || b->type != TEXT) return a->type - b->type;
  if (!(a->tail | b->tail)) return 0;
  return compareBytes(&(Cell){TEXT, a->tail, .bytes = a->bytes + a->length},
                      &(Cell){TEXT, b->tail, .bytes = b->bytes + b->length});
}

INLINE u64 mix(u64 hash, u64 word) {
  hash = (hash ^ word) * 0x9e3779b97f4a7c15ull;
  return hash ^ hash >> 32;
}

/* A product carries only upwards, so the highest bytes of the last word need a second round. */
INLINE u32 finishHash(u64 hash) { return mix(hash, 0); }

/* The same for cells that compare as equal. */
INLINE u64 hashCell(u64 hash, const Cell *cell) {
  if (cell->type >= TEXT) {
    u32 at = 0;
    for (; at + 8 < cell->length; at += 8) hash = mix(hash, *(const Eight *)(cell->bytes + at));
    return mix(hash, firstBytes(cell->bytes + at, cell->length - at));
  }
  if (cell->type != REAL) return mix(hash, cell->type == NONE ? 0x5bd1e995 : cell->integer);
  i64 whole = __builtin_wasm_trunc_saturate_s_i64_f64(cell->real);
  return mix(hash, whole == cell->real ? (u64)whole : bitsOf(cell->real));
}

/* A number that does not decrease with the cell; it decides most comparisons of a sort. */
u64 rankOf(const Cell *cell);

/* A byte for the type, then a zigzag count, 8 bytes, or a count and so many bytes. */
void putCell(Bytes *out, const Cell *cell);
INLINE void takeCell(const u8 **from, Cell *cell) {
  cell->type = *(*from)++;
  if (cell->type >= TEXT) {
    u32 length = takeCount(from);
    *cell = cell->type == TEXT ? textCell(*from, length) : (Cell){BLOB, length, .bytes = *from};
    *from += length;
  } else if (cell->type == INTEGER) {
    u64 count = takeCount(from);
    cell->integer = count >> 1 ^ -(count & 1);
  } else if (cell->type == REAL) {
    cell->integer = *(const Eight *)*from;
    *from += 8;
  }
}

/* The cell with bytes of its own. */
Cell keptCell(const Cell *cell);
/* Its bytes belong to SQLite, until the next step. */
Cell cellOf(sqlite3_value *value);

typedef struct { u64 rank; void *thing; } Ranked;
/* Sorts by rank, and by `compare` where ranks are equal. */
void sortRanked(Ranked *list, u32 count, int (*compare)(const void *, const void *));
