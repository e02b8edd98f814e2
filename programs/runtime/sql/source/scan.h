/* Walks over rows in the format of node/reader/rows.ts, and reads their cells on demand. */
#pragma once
#include "number.h"
#include "packed.h"
#include "plan.h"

typedef struct {
  const Table *table;
  const u8 *row, *next;
  /* Cell `i` lies between `edges[i]` and `edges[i + 1]`, which are outside of it. A packed cell
   * starts at `edges[i]`. */
  const u8 **edges, **edgesEnd;
  /* For each column, its text without escapes, and then its tagged value. */
  Bytes *texts;
} Scan;

/* Rows of the input that sort behind this cell, by the column `plan.bound`, cannot be in the result. */
extern const Cell *scanBound;

/* An item cannot be empty, so this line stands for one without rows. */
INLINE bool isFiller(const u8 *item, u32 length) { return length == 3 && item[0] == '\\' && item[1] == 'z'; }

void setRows(Table *table, const u8 *rows, u32 length);
void openScan(Scan *scan, const Table *table);
void closeScan(Scan *scan);
Cell unescapedCell(Scan *scan, u32 column);
/* Reads any cell that is not empty, by the type and notation of its column. */
Cell convertedCell(Scan *scan, u32 column);

/* A bit for each of 32 bytes that equals `byte`. */
INLINE u32 placesOf(const u8 *at, u8 byte) {
  typedef signed char Lanes __attribute__((vector_size(16)));
  return __builtin_wasm_bitmask_i8x16((Lanes)(*(const Sixteen *)at == byte)) |
         __builtin_wasm_bitmask_i8x16((Lanes)(*(const Sixteen *)(at + 16) == byte)) << 16;
}

/* Makes the row at `next` the current one. */
INLINE void splitRow(Scan *scan) {
  const u8 *at = scan->row = scan->next, **edge = scan->edges, **last = scan->edgesEnd;
  if (scan->table->isPacked) {
    for (; edge + 1 < last; at = skipPacked(at)) *edge++ = at;
    scan->next = at;
    return;
  }
  *edge++ = at - 1;
  for (;; at += 64) {
    u64 ends = placesOf(at, '\n') | (u64)placesOf(at + 32, '\n') << 32;
    u64 tabs = (placesOf(at, '\t') | (u64)placesOf(at + 32, '\t') << 32) & (ends ^ (ends - 1));
    for (; tabs && edge < last; tabs &= tabs - 1) *edge++ = at + __builtin_ctzll(tabs);
    if (!ends) continue;
    at += __builtin_ctzll(ends);
    break;
  }
  scan->next = at + 1;
  while (edge < last) *edge++ = at;
}

INLINE Cell readCell(Scan *scan, u32 column) {
  if (scan->table->isPacked) return unpackCell(scan->edges[column]);
  const u8 *at = scan->edges[column] + 1, *end = scan->edges[column + 1];
  if (RARE(at >= end)) return (Cell){0};
  char type = scan->table->shortcuts[column];
  if (RARE(!type || scan->table->startsNull[*at])) return convertedCell(scan, column);
  if (type == 'T') {
    if (RARE(scan->table->hasEscapes)) return unescapedCell(scan, column);
    return (Cell){TEXT, end - at, .bytes = at};
  }
  Cell number = readNumber(at, end);
  if (number.type == INTEGER) return type == 'I' ? number : realCell(number.integer);
  return number.type == REAL && type == 'R' ? number : convertedCell(scan, column);
}

INLINE bool passes(Scan *scan, const Filter *filter) {
  Cell cell = readCell(scan, filter->column);
  if (cell.type == NONE) return filter->accepted & MISSING;
  if (filter->count == 0) return filter->accepted & EQUAL;
  for (u32 at = 0; at < filter->count; at++) {
    int order = compareCells(&cell, filter->constants + at);
    if (filter->accepted >> (1 + (order > 0) - (order < 0)) & 1) return true;
  }
  return false;
}

INLINE bool passesFilters(Scan *scan) {
  const Table *table = scan->table;
  for (u32 at = 0; at < table->filterCount; at++)
    if (!passes(scan, table->filters + at)) return false;
  return true;
}
