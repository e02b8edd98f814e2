/* Turns the pieces of an item into tables, runs the statement, and writes its rows or groups. */
#include "stage.h"
#include "database.h"
#include "groups.h"
#include "json.h"
#include "pieces.h"
#include "rows.h"
#include "tables.h"

static Bytes finished;

static void finishInto(Cell *group) {
  static Bytes stored, cells;
  u32 width = shape.keyCount + shape.stateCount;
  Cell *row = (Cell *)roomFor(&cells, width * sizeof(Cell));
  stored.length = 0;
  putGroup(&stored, group);
  const u8 *at = stored.at;
  finishGroup(&at, row);
  for (u32 column = 0; column < width; column++) packCell(&finished, row + column);
}

/* Merges partial groups, and returns a row of keys and aggregates for each. */
static Bytes mergedRows(const StageInput *input, Bytes partial) {
  Shape own = shape;
  shape = (Shape){.keyCount = input->keyCount, .states = input->states, .stateCount = lengthOf(input->states)};
  openGroups();
  absorbGroups(partial.at, partial.at + partial.length);
  free(partial.at);
  finished = (Bytes){0};
  eachGroup(finishInto);
  shape = own;
  return finished;
}

static void openInputs(void) {
  for (u32 at = 0; at < stage.inputCount; at++) {
    const StageInput *input = stage.inputs + at;
    Table *table = plan.tables + at;
    Bytes rows = contentOf(input);
    if (input->keyCount || *input->states) rows = mergedRows(input, rows);
    if (input->order == SORTED) rows = sortedPacked(rows, table->columnCount, input->sort, input->sortCount);
    table->isPacked = true;
    table->rows = rows.at;
    table->end = rows.at + rows.length;
  }
}

static void writeGroup(Cell *group) { putGroup(pieceFor(group), group); }

static void writeRow(const Cell *row) {
  Bytes *piece = pieceFor(row);
  for (u32 at = 0; at < shape.shown; at++) packCell(piece, row + at);
}

static Bytes kept;

static void keepRow(const Cell *row) {
  for (u32 at = 0; at < shape.width; at++) putCell(&kept, row + at);
  if (kept.length > VALUE_BYTES_MAX) failForSize();
}

/* A cell comes from its source in the first table, or else from the next column of the statement. */
static void eachRow(void (*take)(const Cell *)) {
  Cell *row = lasting(shape.width * sizeof(Cell));
  if (*plan.partial) {
    for (sqlite3_stmt *statement = prepare(plan.partial); !hasOverflowed && step(statement); take(row))
      for (u32 at = 0, column = 0; at < shape.width; at++)
        row[at] = plan.sources[at] < 0 ? cellOf(sqlite3_column_value(statement, column++))
                                       : readCell(inputScan, plan.sources[at]);
    return;
  }
  Scan scan;
  for (openScan(&scan, plan.tables); scan.next < scan.table->end;) {
    splitRow(&scan);
    if (!passesFilters(&scan)) continue;
    for (u32 at = 0; at < shape.width; at++) row[at] = readCell(&scan, plan.sources[at]);
    take(row);
  }
}

static void keepRows(void) {
  eachRow(shape.mode == ROWS ? collectRow : keepRow);
  if (shape.mode == ROWS) putCollected(&kept);
}

static void writeOutput(void) {
  if (shape.mode == WHOLE) return eachRow(writeRow);
  if (shape.mode == GROUPS) return gatherGroups(), eachGroup(writeGroup);
  keepRows();
  Cell *row = lasting(shape.width * sizeof(Cell));
  u32 count = 0;
  for (const u8 *at = kept.at; at < kept.at + kept.length; count++) {
    for (u32 column = 0; column < shape.width; column++) takeCell(&at, row + column);
    if (count >= shape.offset) writeRow(row);
  }
}

static void mergeAgain(void) {
  Bytes partial = contentOf(stage.inputs);
  openGroups();
  absorbGroups(partial.at, partial.at + partial.length);
  eachGroup(writeGroup);
}

static __attribute__((noinline)) u64 runItem(const u8 *item, u32 length) {
  openPieces(item, length);
  if (isFiller(item, length)) return resultOf(closePieces());
  if (stage.kind == MERGE) mergeAgain();
  else {
    if (stage.kind == SCAN) setRows(plan.tables, item, length);
    else openInputs();
    installTables(db);
    writeOutput();
  }
  return resultOf(closePieces());
}

/* The last stage has only broadcast tables, which `checkItem` proves on its own. */
static u64 runLast(void) {
  openInputs();
  installTables(db);
  keepRows();
  return resultOf(resultText(stage.names, kept.at, kept.at + kept.length, shape.width, stage.nameCount, shape.offset));
}

typedef u32 AllWords __attribute__((vector_size(4 * SUM_WORDS), aligned(1), may_alias));

/* An item's own pieces are proved only later, by the sum that was read. A forged piece could corrupt
 * memory while it is parsed, so the sum waits in locals, which no store can reach, and is written last. */
__attribute__((noinline)) u64 mapStage(const u8 *item, u32 length) {
  PieceSum *read = zeroed(sizeof(PieceSum));
  if (stage.kind == LAST) return checkItem(read, item, length), runLast();
  if (stage.kind != SCAN && !isFiller(item, length)) checkItem(read, item, length);
  AllWords words = *(volatile AllWords *)read->words;
  u64 count = *(volatile Eight *)&read->count;
  u64 result = runItem(item, length);
  if ((u32)result < sizeof(ValueHead)) __builtin_trap();
  ValueHead *head = (ValueHead *)(u32)(result >> 32);
  head->zero = 0;
  *(AllWords *)head->read.words = words;
  head->read.count = count;
  return result;
}

/* Seats keep the value of each item, so the pieces are not needed any further. */
u64 combineStages(u8 *a, u32 aLength, const u8 *b, u32 bLength) {
  if (aLength < sizeof(ValueHead) || bLength < sizeof(ValueHead) || *a || *b) fail("a value is damaged");
  addSums(&((ValueHead *)a)->read, &((const ValueHead *)b)->read);
  addSums(&((ValueHead *)a)->written, &((const ValueHead *)b)->written);
  return resultOf((Bytes){a, sizeof(ValueHead)});
}
