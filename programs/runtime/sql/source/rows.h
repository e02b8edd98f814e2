/* Rows in the order of the result: ORDER BY, DISTINCT and LIMIT. Stored, they are their cells. */
#pragma once
#include "plan.h"

INLINE int compareByKey(const SortKey *key, const Cell *a, const Cell *b) {
  if (RARE(a->type == NONE || b->type == NONE)) {
    int order = (b->type == NONE) - (a->type == NONE);
    return key->areNullsLast ? -order : order;
  }
  int order = compareCells(a, b);
  return key->isDescending ? -order : order;
}

/* Takes a row of `shape.width` cells, unless it cannot be in the result. */
void collectRow(const Cell *row);
void putCollected(Bytes *out);
void mergeRows(Bytes *out, const u8 *a, const u8 *aEnd, const u8 *b, const u8 *bEnd);

/* Sorts packed rows by the keys, then by all cells, then by their bytes. It frees `rows`. */
Bytes sortedPacked(Bytes rows, u32 width, const SortKey *keys, u32 keyCount);
