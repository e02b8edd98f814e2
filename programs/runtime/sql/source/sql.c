/* The SQL engine as a program. node/sql/plan.ts has the overview; node/sql/link-engine.ts links this
 * module to SQLite.
 *
 * A value is the text of its shape, then stored rows (rows.c) or groups (groups.c). If the
 * plan finishes in its only item, the value is the result. stage.c runs the stages of larger queries. */
#include "database.h"
#include "functions.h"
#include "groups.h"
#include "json.h"
#include "rows.h"
#include "stage.h"
#include "sum.h"
#include "tables.h"

/* Where node/sql/linked-tables.ts puts its block: the length of the block, then for each table a
 * description and its rows, each behind its length. */
static const u8 *linkedAt, *linkedEnd;
static const u8 *heapMark;

/* Runs once, in the linker, which keeps the memory. Returns an address near the end of the heap. */
EXPORT(set_up) const u8 *setUp(const u8 *tablesAt) {
  openDatabase();
  installSums(db);
  installFunctions(db);
  linkedAt = tablesAt;
  return heapMark = allocate(4096);
}

/* The linked tables lie where the heap will grow, so the first allocation is made to cover them. */
static void claimLinked(void) {
  u32 length = *(const Four *)linkedAt;
  linkedEnd = linkedAt + length;
  if (length == 0) return;
  const u8 *block = allocate(linkedEnd - heapMark);
  if (block < heapMark || block > linkedAt) fail("the linked tables are not where they belong");
}

static void openTables(const u8 *item, u32 length) {
  setRows(plan.tables, item, length);
  const u8 *at = linkedAt + 4;
  for (u32 table = 1; table < plan.tableCount; table++) {
    if (at >= linkedEnd) fail("the query reads a table that is not linked into the program");
    at += 4 + *(const Four *)at;
    setRows(plan.tables + table, at + 4, *(const Four *)at);
    at += 4 + *(const Four *)at;
  }
  if (*plan.partial) installTables(db);
}

static void collectRows(sqlite3_stmt *statement) {
  static Cell *row;
  if (!row) row = lasting(shape.width * sizeof(Cell));
  if ((u32)sqlite3_column_count(statement) != shape.width || shape.sortCount == 0)
    fail("a statement does not fit its plan");
  while (step(statement)) {
    for (u32 at = 0; at < shape.width; at++) row[at] = cellOf(sqlite3_column_value(statement, at));
    collectRow(row);
  }
}

static void putAllRows(Bytes *out, sqlite3_stmt *statement) {
  for (int width = sqlite3_column_count(statement); step(statement);) {
    for (int at = 0; at < width; at++) {
      Cell cell = cellOf(sqlite3_column_value(statement, at));
      putCell(out, &cell);
    }
    if (out->length > VALUE_BYTES_MAX) failForSize();
  }
}

EXPORT(anw_abi_v1) void abi(void) {}

EXPORT(anw_alloc) void *lend(u32 bytes) {
  if (!linkedEnd) claimLinked();
  return allocate(bytes);
}

EXPORT(explain_trap) u64 explainTrap(void) { return (u64)(u32)failure << 32 | lengthOf(failure); }

EXPORT(anw_combine) u64 combine(u8 *a, u32 aLength, const u8 *b, u32 bLength) {
  if (*a == 0) return combineStages(a, aLength, b, bLength);
  const u8 *bBody = readShape(b, bLength), *aBody = readShape(a, aLength);
  // Otherwise a receipt could show a query above a result that is not its answer.
  if (shape.mode != GROUPS && shape.mode != ROWS)
    fail("the query cannot be split, so its input must be one item");
  Bytes out = {0};
  roomFor(&out, aLength + bLength + 512);
  put(&out, shape.text, shape.textLength);
  if (shape.mode == GROUPS) mergeGroups(&out, aBody, a + aLength, bBody, b + bLength);
  else mergeRows(&out, aBody, a + aLength, bBody, b + bLength);
  return resultOf(out);
}

/* Runs `final` once for each group, with its keys and aggregates as the parameters. */
static Bytes finalRows(sqlite3_stmt *final, const u8 *at, const u8 *end) {
  Cell *cells = lasting(plan.sourceCount * sizeof(Cell));
  while (at < end) {
    finishGroup(&at, cells);
    sqlite3_reset(final);
    for (u32 place = 0; place < plan.sourceCount; place++) bindCell(final, place + 1, cells + place);
    collectRows(final);
  }
  Bytes rows = {0};
  putCollected(&rows);
  return rows;
}

static u64 finish(const u8 *at, const u8 *end) {
  sqlite3_stmt *statement = prepare(shape.mode == GROUPS ? plan.final : plan.partial);
  if (shape.mode == GROUPS) {
    Bytes rows = finalRows(statement, at, end);
    at = rows.at;
    end = at + rows.length;
  }
  u32 width = sqlite3_column_count(statement), shown = shape.mode == WHOLE ? width : shape.shown;
  const char **names = lasting(shown * sizeof(char *));
  for (u32 column = 0; column < shown; column++) names[column] = sqlite3_column_name(statement, column);
  return resultOf(resultText(names, at, end, width, shown, shape.offset));
}

EXPORT(anw_map) u64 map(const u8 *parameters, u32 length, const u8 *item, u32 itemLength) {
  readPlan(parameters, length);
  if (stage.kind) return mapStage(item, itemLength);
  openTables(item, itemLength);
  Bytes out = {0};
  put(&out, shape.text, shape.textLength);
  if (shape.mode == GROUPS) {
    gatherGroups();
    putGroups(&out);
  } else if (shape.mode == ROWS) {
    collectRows(prepare(plan.partial));
    putCollected(&out);
  } else putAllRows(&out, prepare(plan.partial));
  return plan.finishes ? finish(out.at + shape.textLength, out.at + out.length) : resultOf(out);
}

EXPORT(anw_render) u64 render(const u8 *parameters, u32 length, u8 *value, u32 valueLength) {
  if (valueLength == 0) fail("the job has no item, not even that of an empty table");
  readPlan(parameters, length);
  if (stage.kind || plan.finishes) return resultOf((Bytes){value, valueLength});
  Shape planned = shape;
  const u8 *at = readShape(value, valueLength);
  shape = planned;
  openTables(0, 0);
  return finish(at, value + valueLength);
}
