/* The parts of a scan that do not run for every row. */
#include "scan.h"

const Cell *scanBound;

void setRows(Table *table, const u8 *rows, u32 length) {
  // An item cannot be empty, so this line stands for a table without rows.
  if (length == 3 && rows[0] == '\\' && rows[1] == 'z') length = 0;
  if (length > 0 && rows[length - 1] != '\n') fail("the last row of a table has no line feed");
  table->rows = rows;
  table->end = rows + length;
  u32 at = 0, found = 0;
  for (; at + 32 <= length; at += 32) found |= placesOf(rows + at, '\\');
  for (; at < length; at++) found |= rows[at] == '\\';
  table->hasEscapes = found;
}

static u32 cellsNeeded(const Table *table) {
  return table->readCount ? table->read[table->readCount - 1] + 1 : 0;
}

void openScan(Scan *scan, const Table *table) {
  u32 count = cellsNeeded(table);
  *scan = (Scan){table, .next = table->rows, .edges = allocate((count + 1) * sizeof(u8 *))};
  scan->edgesEnd = scan->edges + count + 1;
  if (table->hasEscapes) scan->texts = zeroed(count * sizeof(Bytes));
}

void closeScan(Scan *scan) {
  for (u32 at = 0; scan->texts && at < cellsNeeded(scan->table); at++) free(scan->texts[at].at);
  free(scan->texts);
  free(scan->edges);
}

Cell unescapedCell(Scan *scan, u32 column) {
  const u8 *start = scan->edges[column] + 1, *end = scan->edges[column + 1], *at = start;
  while (at < end && !placesOf(at, '\\')) at += 32;
  if (at >= end || at + __builtin_ctz(placesOf(at, '\\')) >= end)
    return (Cell){TEXT, end - start, .bytes = start};
  u8 *text = roomFor(scan->texts + column, end - start), *to = text;
  for (at = start; at < end; at++)
    if (*at != '\\' || at + 1 == end) *to++ = *at;
    else if (*++at != 'e') *to++ = *at == 't' ? '\t' : *at == 'n' ? '\n' : *at;
  return (Cell){TEXT, to - text, .bytes = text};
}

Cell oddNumber(const Scan *scan, u32 column) {
  const u8 *start = scan->edges[column] + 1, *end = scan->edges[column + 1], *at = start;
  while (at < end && (*at < '0' || *at > '9')) at++;
  if (at == end) return (Cell){0};
  Bytes why = {0};
  putText(&why, "the cell \"");
  put(&why, start, end - start < 40 ? end - start : 40);
  putText(&why, scan->table->types[column] == 'I' ? "\" is not an integer" : "\" is not a number");
  putText(&why, ", in the column ");
  putText(&why, scan->table->names[column]);
  putByte(&why, 0);
  fail((char *)why.at);
}
