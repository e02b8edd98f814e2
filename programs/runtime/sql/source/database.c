/* Opens SQLite, and runs statements. */
#include "database.h"

sqlite3 *db;

static void check(bool isGood) {
  if (isGood) return;
  if (sqlite3_errcode(db) == SQLITE_NOMEM) failForMemory();
  fail(sqlite3_errmsg(db));
}

static int noFile(sqlite3_vfs *vfs, const char *name, void *file, int flags, int *outFlags) {
  return SQLITE_CANTOPEN;
}

static int noRandomness(sqlite3_vfs *vfs, int bytes, char *to) {
  memset(to, 0, bytes);
  return bytes;
}

static int noClock(sqlite3_vfs *vfs, double *to) {
  fail("a date function was asked for the present time ('now'), which differs between validators");
}

/* The linker calls these in the place of SQLite's imports, and where its stack would overflow. */
EXPORT(no_time_zone) void noTimeZone(void) {
  fail("a date function was asked for a time zone ('localtime', 'utc'), which validators lack");
}
EXPORT(no_system) void noSystem(void) { fail("SQLite asked for a file or a clock"); }
EXPORT(no_stack) void noStack(void) { fail("the query is nested too deeply"); }

static sqlite3_vfs vfs = {
    1, 4, 64, .name = "none", .open = noFile, .randomness = noRandomness, .currentTime = noClock,
};

void openDatabase(void) {
  check(!sqlite3_initialize() && !sqlite3_vfs_register(&vfs, 1) && !sqlite3_open(":memory:", &db));
}

sqlite3_stmt *prepare(const char *sql) {
  sqlite3_stmt *statement;
  check(!sqlite3_prepare_v2(db, sql, -1, &statement, 0) && statement);
  return statement;
}

bool step(sqlite3_stmt *statement) {
  int status = sqlite3_step(statement);
  check(status == SQLITE_ROW || status == SQLITE_DONE);
  return status == SQLITE_ROW;
}

void bindCell(sqlite3_stmt *statement, int place, const Cell *cell) {
  if (cell->type == NONE) sqlite3_bind_null(statement, place);
  else if (cell->type == INTEGER) sqlite3_bind_int64(statement, place, cell->integer);
  else if (cell->type == REAL) sqlite3_bind_double(statement, place, cell->real);
  else if (cell->type == TEXT)
    sqlite3_bind_text(statement, place, cell->bytes, bytesOf(cell), SQLITE_STATIC);
  else sqlite3_bind_blob(statement, place, cell->bytes, cell->length, SQLITE_STATIC);
}

void returnCell(sqlite3_context *context, const Cell *cell) {
  if (cell->type == NONE) sqlite3_result_null(context);
  else if (cell->type == INTEGER) sqlite3_result_int64(context, cell->integer);
  else if (cell->type == REAL) sqlite3_result_double(context, cell->real);
  else if (cell->type == TEXT) sqlite3_result_text(context, cell->bytes, bytesOf(cell), SQLITE_TRANSIENT);
  else sqlite3_result_blob(context, cell->bytes, cell->length, SQLITE_TRANSIENT);
}

sqlite3_value *valueOf(const Cell *cell) {
  static sqlite3_stmt *echo;
  if (!echo) echo = prepare("select ?");
  sqlite3_reset(echo);
  bindCell(echo, 1, cell);
  step(echo);
  return sqlite3_column_value(echo, 0);
}
