/* GROUP BY with a hash table. Stored, groups are sorted by their keys; each is its keys and states. */
#pragma once
#include "scan.h"

/* The letters of `shape.states`, besides those of sums; in upper case, the aggregate is DISTINCT. */
enum { COUNT_ROWS = 'n', COUNT = 'c', LEAST = 'l', GREATEST = 'g' };

void openGroups(void);
/* Adds all rows of the input that pass its filters, without SQLite. */
void gatherInput(void);
/* Installs the aggregate `gather`, which adds the rows that SQLite finds. */
void installGather(sqlite3 *db);
void putGroups(Bytes *out);
void mergeGroups(Bytes *out, const u8 *a, const u8 *aEnd, const u8 *b, const u8 *bEnd);
/* Reads a stored group, as its keys and the values of its aggregates. */
void finishGroup(const u8 **from, Cell *cells);
