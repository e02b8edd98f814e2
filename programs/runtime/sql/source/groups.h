/* GROUP BY with a hash table. Stored, groups are sorted by their keys; each is its keys and states. */
#pragma once
#include "scan.h"

/* The letters of `shape.states`, besides those of sums; in upper case, the aggregate is DISTINCT. */
enum { COUNT_ROWS = 'n', COUNT = 'c', LEAST = 'l', GREATEST = 'g' };

void openGroups(void);
/* Opens the groups, and adds the rows that the plan selects. */
void gatherGroups(void);
/* Adds stored groups, which need not be sorted. */
void absorbGroups(const u8 *at, const u8 *end);
/* Visits the groups, unsorted. A group begins with its keys. */
void eachGroup(void (*visit)(Cell *group));
void putGroup(Bytes *out, Cell *group);
void putGroups(Bytes *out);
void mergeGroups(Bytes *out, const u8 *a, const u8 *aEnd, const u8 *b, const u8 *bEnd);
/* Reads a stored group, as its keys and the values of its aggregates. */
void finishGroup(const u8 **from, Cell *cells);
