/* The functions and the collation that the engine adds to SQLite. node/sql/types/ writes the calls. */
#pragma once
#include "database.h"

/* A function that gives NULL if an argument is NULL. `arguments` has a letter for each: it is converted
 * to a string (s), an integer (i) or a real (r), or passed as it is (a). */
typedef struct {
  const char *name, *arguments;
  Cell (*compute)(const Cell *given);
} Scalar;

/* Each list ends with an empty entry. */
extern const Scalar castScalars[], dateScalars[], dateFormatScalars[], intervalScalars[], regexScalars[],
    statisticsScalars[], stringScalars[], arithmeticScalars[], realTextScalars[], jsonScalars[], listScalars[],
    hashScalars[];

/* An empty buffer for the result of a function. */
Bytes *resultBuffer(void);
INLINE Cell bufferCell(const Bytes *buffer) { return (Cell){TEXT, buffer->length, .bytes = buffer->at}; }
INLINE Cell sliceCell(const u8 *start, const u8 *end) { return (Cell){TEXT, end - start, .bytes = start}; }

/* Adds a function with any number of arguments, which sees NULL. */
void installVariadic(const char *name, Step function, int data);
void installOrdered(void), installFormulas(void), installUnnest(void);

void installFunctions(sqlite3 *db);
