/* Virtual tables over rows, with hash indexes for joins.
 *
 * SQLite builds no index of its own on a virtual table. An index here may return too many rows,
 * since SQLite checks each condition again, but never too few. */
#include "tables.h"
#include "database.h"
#include "rows.h"

Scan *inputScan;

typedef struct { sqlite3_vtab base; Table *table; } Connected;

/* Columns of one index; further conditions are left to SQLite. */
enum { KEYS_MAX = 4 };
typedef struct { u32 count, columns[KEYS_MAX]; } Keys;
typedef struct { const u8 *row; u32 hash, next; } Entry;

struct Index {
  Index *other;
  const Keys *keys;
  /* Entries count from 1. Null until the second search: a single one is faster as a scan. */
  Entry *entries;
  u32 *heads, mask;
};

typedef struct {
  sqlite3_vtab_cursor base;
  Scan scan;
  const Index *index;
  u32 hash, entry;
  bool isOver;
} Cursor;

static void putColumnType(Bytes *sql, const Table *table, u32 column) {
  char type = (table->isPacked ? table->types : table->storage)[column];
  char collation = table->isPacked ? table->notations[column] : type == 'T' && !table->shortcuts[column] ? 't' : 'b';
  putText(sql, type == 'I' ? " integer" : type == 'R' ? " real" : type == 'T' ? " text" : type == 'N' ? " numeric" : "");
  if (collation == 'b') return;
  putText(sql, collation == 't' ? " collate typed" : collation == 'n' ? " collate nocase" : " collate rtrim");
}

static int connect(sqlite3 *db, void *data, int count, const char *const *words, sqlite3_vtab **to,
                   char **error) {
  Table *table = data;
  Bytes sql = {0};
  putText(&sql, table->readCount ? "create table x(" : "create table x(\"\t\" hidden");
  for (u32 at = 0; at < table->readCount; at++) {
    putText(&sql, at ? ",\"" : "\"");
    for (const char *name = table->names[table->read[at]]; *name; name++) {
      if (*name == '"') putByte(&sql, '"');
      putByte(&sql, *name);
    }
    putByte(&sql, '"');
    putColumnType(&sql, table, table->read[at]);
  }
  put(&sql, ")", 2);
  Connected *connected = lasting(sizeof(Connected));
  connected->table = table;
  *to = &connected->base;
  return sqlite3_declare_vtab(db, (char *)sql.at);
}

static int disconnect(sqlite3_vtab *table) { return 0; }

static Keys usableKeys(const Table *table, sqlite3_index_info *info, bool areLists) {
  Keys keys = {0};
  for (int at = 0; at < info->constraintCount && keys.count < KEYS_MAX; at++) {
    u32 column = info->constraints[at].column;
    const char *collation = sqlite3_vtab_collation(info, at);
    if (!info->constraints[at].usable || info->constraints[at].op != SQLITE_INDEX_CONSTRAINT_EQ ||
        column >= table->readCount || !sqlite3_vtab_in(info, at, -1) == areLists ||
        (sqlite3_stricmp(collation, "binary") && sqlite3_stricmp(collation, "typed")))
      continue;
    keys.columns[keys.count++] = table->read[column];
    info->usage[at].argument = keys.count;
  }
  return keys;
}

/* The estimates ignore the size of the item, so that all items run the same way. */
static int bestIndex(sqlite3_vtab *base, sqlite3_index_info *info) {
  const Table *table = ((Connected *)base)->table;
  bool isInput = table == plan.tables;
  Keys keys = usableKeys(table, info, false);
  // SQLite searches once for each value of an IN, so that is the last resort.
  bool areLists = keys.count == 0 && !(isInput && stage.kind);
  if (areLists) keys = usableKeys(table, info, true);
  info->rows = keys.count ? (isInput ? 10000 : 8) >> keys.count | 1 : isInput ? 100000 : 10000;
  info->cost = info->rows + (areLists && keys.count ? 100 : 0);
  if (keys.count) info->number = (int)memcpy(lasting(sizeof keys), &keys, sizeof keys);
  return 0;
}

static int openCursor(sqlite3_vtab *base, sqlite3_vtab_cursor **to) {
  Cursor *cursor = zeroed(sizeof(Cursor));
  openScan(&cursor->scan, ((Connected *)base)->table);
  if (cursor->scan.table == plan.tables) inputScan = &cursor->scan;
  *to = &cursor->base;
  return 0;
}

static int closeCursor(sqlite3_vtab_cursor *base) {
  closeScan(&((Cursor *)base)->scan);
  free(base);
  return 0;
}

Cell numberOrText(Cell text) {
  if (*text.bytes > '9' && *text.bytes != 'I') return text;
  Cell digits = {TEXT, 0, .bytes = text.bytes};
  while (digits.length < text.length && text.bytes[digits.length]) digits.length++;
  digits = trimmed(digits);
  Cell number = parseNumber(digits.bytes, digits.bytes + digits.length);
  // SQLite rounds long numbers in its own way, and writes infinity as Inf.
  if (number.type == REAL) return realCell(sqlite3_value_double(valueOf(&digits)));
  if (number.type == INTEGER) return number;
  return text.length <= 4 && infiniteSign(&text) ? realCell(infiniteSign(&text) * __builtin_inf()) : text;
}

static void buildIndex(Index *index, Scan *scan) {
  Bytes entries = {0};
  u32 count = 0;
  for (scan->next = scan->table->rows; scan->next < scan->table->end;) {
    splitRow(scan);
    u64 hash = 0;
    for (u32 at = 0; at < index->keys->count; at++) {
      Cell cell = readCell(scan, index->keys->columns[at]);
      hash = hashKey(hash, &cell);
    }
    *(Entry *)roomFor(&entries, sizeof(Entry)) = (Entry){scan->row, finishHash(hash), 0};
    entries.length += sizeof(Entry);
    count++;
  }
  index->entries = (Entry *)(roomFor(&entries, 1) - entries.length) - 1;
  index->mask = ~0u >> __builtin_clz(count | 1);
  index->heads = zeroed((index->mask + 1) * sizeof(u32));
  // Backwards, so that each chain has the order of the file.
  for (; count > 0; count--) {
    u32 *head = index->heads + (index->entries[count].hash & index->mask);
    index->entries[count].next = *head;
    *head = count;
  }
}

static const Index *findIndex(Table *table, Scan *scan, const Keys *keys) {
  Index *index = table->indexes;
  while (index && index->keys != keys) index = index->other;
  if (!index) {
    index = lasting(sizeof(Index));
    *index = (Index){table->indexes, keys};
    table->indexes = index;
    return 0;
  }
  if (!index->heads) buildIndex(index, scan);
  return index;
}

static int nextRow(sqlite3_vtab_cursor *base) {
  Cursor *cursor = (Cursor *)base;
  Scan *scan = &cursor->scan;
  for (;;) {
    if (cursor->index) {
      if ((cursor->isOver = cursor->entry == 0)) return 0;
      const Entry *entry = cursor->index->entries + cursor->entry;
      cursor->entry = entry->next;
      if (entry->hash != cursor->hash) continue;
      scan->next = entry->row;
    } else if ((cursor->isOver = scan->next >= scan->table->end)) return 0;
    splitRow(scan);
    if (scanBound && scan->table == plan.tables) {
      Cell cell = readCell(scan, plan.bound);
      if (compareByKey(shape.sort, &cell, scanBound) > 0) continue;
    }
    if (passesFilters(scan)) return 0;
  }
}

static int startSearch(sqlite3_vtab_cursor *base, int number, const char *text, int count,
                       sqlite3_value **values) {
  Cursor *cursor = (Cursor *)base;
  Table *table = ((Connected *)base->table)->table;
  const Keys *keys = (const Keys *)number;
  u64 hash = 0;
  for (int at = 0; at < count; at++) {
    Cell cell = cellOf(values[at]);
    if ((cursor->isOver = cell.type == NONE)) return 0;
    hash = hashKey(hash, &cell);
  }
  cursor->index = count ? findIndex(table, &cursor->scan, keys) : 0;
  cursor->hash = finishHash(hash);
  if (cursor->index) cursor->entry = cursor->index->heads[cursor->hash & cursor->index->mask];
  cursor->scan.next = table->rows;
  return nextRow(base);
}

static int isOver(sqlite3_vtab_cursor *base) { return ((Cursor *)base)->isOver; }

static int column(sqlite3_vtab_cursor *base, sqlite3_context *context, int at) {
  Scan *scan = &((Cursor *)base)->scan;
  if (RARE((u32)at >= scan->table->readCount)) return 0;
  Cell cell = readCell(scan, scan->table->read[at]);
  if (cell.type == INTEGER) sqlite3_result_int64(context, cell.integer);
  else if (cell.type == REAL) sqlite3_result_double(context, cell.real);
  else if (cell.type == TEXT) {
    bool isInRow = cell.bytes >= scan->row && cell.bytes < scan->next;
    sqlite3_result_text(context, cell.bytes, bytesOf(&cell), isInRow ? SQLITE_STATIC : SQLITE_TRANSIENT);
  } else if (cell.type == BLOB) returnCell(context, &cell);
  return 0;
}

static int rowid(sqlite3_vtab_cursor *base, i64 *to) {
  const Scan *scan = &((Cursor *)base)->scan;
  *to = scan->row - scan->table->rows;
  return 0;
}

static const sqlite3_module module = {
    .connect = connect, .bestIndex = bestIndex, .disconnect = disconnect, .open = openCursor,
    .close = closeCursor, .filter = startSearch, .next = nextRow, .eof = isOver, .column = column,
    .rowid = rowid,
};

void installTables(sqlite3 *db) {
  for (u32 at = 0; at < plan.tableCount; at++) {
    Bytes name = {0};
    putByte(&name, 't');
    putDecimal(&name, at);
    putByte(&name, 0);
    if (sqlite3_create_module(db, (char *)name.at, &module, plan.tables + at)) failForMemory();
  }
}
