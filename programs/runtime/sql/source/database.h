/* The connection to SQLite, which has no files, no clock and no randomness. */
#pragma once
#include "cell.h"

extern sqlite3 *db;

void openDatabase(void);
sqlite3_stmt *prepare(const char *sql);
/* Whether there is another row. An error of SQLite ends the call, with its message. */
bool step(sqlite3_stmt *statement);
void bindCell(sqlite3_stmt *statement, int place, const Cell *cell);
/* The cell as a value that SQLite can convert, until the next call. */
sqlite3_value *valueOf(const Cell *cell);
/* Makes a copy of the cell the result of a function. */
void returnCell(sqlite3_context *context, const Cell *cell);
