/* The parameters of a job; node/sql/parameters.ts writes them, and explains each field. */
#pragma once
#include "cell.h"

enum { WHOLE = 'w', ROWS = 'r', GROUPS = 'g' };

typedef struct { u32 column; bool isDescending, areNullsLast; } SortKey;

/* All that `anw_combine` needs. It gets no parameters, so each value begins with this text. */
typedef struct {
  const u8 *text;
  u32 textLength;
  int mode;
  u32 keyCount, stateCount;
  const char *states;
  u32 width, shown, sortCount;
  SortKey *sort;
  bool isDistinct;
  u32 offset, limit;
} Shape;

enum { BELOW = 1, EQUAL = 2, ABOVE = 4, MISSING = 8 };
typedef struct { u32 column, accepted, count; Cell *constants; } Filter;

/* A marker that is a string in one column, because the query compares the column with it. */
typedef struct { u32 column; Cell cell; } KeptMarker;

typedef struct Index Index;
typedef struct {
  /* A letter for the type of each column, in lower case if the query does not read it, and one for
   * its notation. See node/sql/planned-table.ts. */
  const char *types, *notations;
  /* What SQLite sees of each column: I, R or T. `shortcuts` has 0 instead if cells need converting. */
  char *storage, *shortcuts;
  /* The cells that are NULL, and for each byte whether one of them begins with it. */
  Cell *nulls;
  bool *startsNull;
  KeptMarker *kept;
  u32 nullCount, keptCount;
  const char **names;
  u32 columnCount;
  /* The columns that are read, which are those that SQLite knows. */
  u32 *read, readCount;
  const u8 *rows, *end;
  bool hasEscapes;
  Filter *filters;
  u32 filterCount;
  Index *indexes;
} Table;

typedef struct {
  /* The first one is the input. */
  Table *tables;
  u32 tableCount;
  int *sources, bound;
  u32 sourceCount;
  const char *partial, *final;
} Plan;

extern Plan plan;
extern Shape shape;

void readPlan(const u8 *parameters, u32 length);
/* Reads the shape at the start of a value, and returns what follows it. */
const u8 *readShape(const u8 *value, u32 length);
