/* The table function `unnest(list)`, which has a row for each element. `*` shows none of its columns. */
#include "json-values.h"

typedef struct {
  sqlite3_vtab_cursor base;
  Bytes list, string;
  Elements rest;
  Cell json;
} Cursor;

static int connect(sqlite3 *db, void *data, int count, const char *const *words, sqlite3_vtab **to, char **error) {
  *to = lasting(sizeof(sqlite3_vtab));
  return sqlite3_declare_vtab(db, "create table x(\"#list\" hidden, \"#element\" blob hidden)");
}

static int disconnect(sqlite3_vtab *table) { return 0; }

static int bestIndex(sqlite3_vtab *table, sqlite3_index_info *info) {
  info->cost = info->rows = 10;
  for (int at = 0; at < info->constraintCount; at++)
    if (info->constraints[at].column == 0 && info->constraints[at].usable &&
        info->constraints[at].op == SQLITE_INDEX_CONSTRAINT_EQ) {
      info->usage[at].argument = info->usage[at].omit = 1;
      return 0;
    }
  return SQLITE_CONSTRAINT;
}

static int openCursor(sqlite3_vtab *table, sqlite3_vtab_cursor **to) { return *to = zeroed(sizeof(Cursor)), 0; }

static int closeCursor(Cursor *cursor) {
  free(cursor->list.at);
  free(cursor->string.at);
  free(cursor);
  return 0;
}

static int nextRow(Cursor *cursor) { return takeElement(&cursor->rest, &cursor->json), 0; }
static int isOver(Cursor *cursor) { return cursor->json.length == 0; }
static int rowid(Cursor *cursor, i64 *to) { return *to = cursor->json.bytes - cursor->list.at, 0; }

static int start(Cursor *cursor, int number, const char *text, int count, sqlite3_value **values) {
  Cell list = cellOf(*values);
  cursor->json.length = cursor->list.length = 0;
  if (list.type == NONE) return 0;
  if (list.type != TEXT) fail("unnest() takes a list");
  put(&cursor->list, list.bytes, list.length);
  list.bytes = cursor->list.at;
  cursor->rest = elementsOf(&list);
  return nextRow(cursor);
}

static int column(Cursor *cursor, sqlite3_context *context, int at) {
  Cell value = at ? jsonValue(&cursor->string, cursor->json) : bufferCell(&cursor->list);
  returnCell(context, &value);
  return 0;
}

static const sqlite3_module module = {
    .connect = connect, .bestIndex = bestIndex, .disconnect = disconnect, .open = openCursor,
    .close = closeCursor, .filter = start, .next = nextRow, .eof = isOver, .column = column, .rowid = rowid,
};

void installUnnest(void) {
  if (sqlite3_create_module(db, "unnest", &module, 0)) failForMemory();
}
