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
  /* The rows of an earlier stage are packed. Their types are affinities, and their notations collations. */
  bool hasEscapes, isPacked;
  /* Whether moments are shown in ISO 8601, and booleans as true and false, however the file spells them. */
  bool showsIso;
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
  bool finishes;
  /* The types of the result (node/sql/result-types.ts), which the engine only copies. May be absent. */
  const char *resultTypes;
} Plan;

enum { ID_BYTES = 32, PARTITIONS_MAX = 1 << 16 };
enum { SCAN = 's', EXCHANGE = 'e', MERGE = 'm', LAST = 'l' };
enum { SORTED = 's', FILE_ORDER = 'f' };

/* node/sql/stages/stage.ts explains the fields of these two. */
typedef struct {
  bool isBroadcast;
  const u8 *sources;
  int order;
  SortKey *sort;
  u32 sourceCount, sortCount, keyCount;
  const char *states;
} StageInput;

typedef struct {
  /* 0 if the job is not a stage. */
  int kind;
  u8 id[ID_BYTES], broadcastDigest[ID_BYTES];
  StageInput *inputs;
  u32 inputCount, partitionsRead, partitions, *keys, keyCount, nameCount;
  bool scattersNulls;
  const char **names;
} Stage;

extern Plan plan;
extern Shape shape;
extern Stage stage;

void readPlan(const u8 *parameters, u32 length);
/* Reads the shape at the start of a value, and returns what follows it. */
const u8 *readShape(const u8 *value, u32 length);
