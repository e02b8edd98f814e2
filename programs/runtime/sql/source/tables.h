/* Shows the tables of the plan to SQLite, as the virtual tables t0, t1 and so on. */
#pragma once
#include "scan.h"

void installTables(sqlite3 *db);

/* The scan that SQLite opened last on the input. */
extern Scan *inputScan;

/* The number that SQLite takes a text for when it compares the text with a number; else the text. */
Cell numberOrText(Cell text);

/* The same for all cells that `=` can find equal, such as 7, 7.0 and '007'. */
INLINE u64 hashKey(u64 hash, const Cell *cell) {
  if (cell->type != TEXT) return hashCell(hash, cell);
  Cell converted = numberOrText(*cell);
  return hashCell(hash, &converted);
}
