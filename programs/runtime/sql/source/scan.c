/* The parts of a scan that do not run for every row. */
#include "scan.h"
#include "decimal.h"
#include "moment.h"
#include "notation.h"

const Cell *scanBound;

void setRows(Table *table, const u8 *rows, u32 length) {
  if (isFiller(rows, length)) length = 0;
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
  scan->texts = zeroed(2 * count * sizeof(Bytes));
}

void closeScan(Scan *scan) {
  for (u32 at = 0; at < 2 * cellsNeeded(scan->table); at++) free(scan->texts[at].at);
  free(scan->texts);
  free(scan->edges);
}

Cell unescapedCell(Scan *scan, u32 column) {
  const u8 *start = scan->edges[column] + 1, *end = scan->edges[column + 1], *at = start;
  while (at < end && !placesOf(at, '\\')) at += 32;
  if (at >= end || at + __builtin_ctz(placesOf(at, '\\')) >= end)
    return (Cell){TEXT, end - start, .bytes = start};
  u8 *text = roomFor(scan->texts + 2 * column, end - start), *to = text;
  for (at = start; at < end; at++)
    if (*at != '\\' || at + 1 == end) *to++ = *at;
    else if (*++at != 'e') *to++ = *at == 't' ? '\t' : *at == 'n' ? '\n' : *at;
  return (Cell){TEXT, to - text, .bytes = text};
}

static bool isKept(const Table *table, u32 column, const Cell *written) {
  for (const KeptMarker *kept = table->kept; kept < table->kept + table->keptCount; kept++)
    if (kept->column == column && !compareBytes(&kept->cell, written)) return true;
  return false;
}

static Cell numberCell(Bytes *buffer, const Cell *text, char type, char notation) {
  Cell plain = plainNumber(text, notation == ',' ? ',' : '.');
  if (plain.type == NONE)
    return type == 'R' && infiniteSign(text) ? realCell(infiniteSign(text) * __builtin_inf()) : plain;
  if (type == 'W') {
    Decimal wide;
    readDecimal(&wide, &plain);
    return decimalCell(buffer, &wide);
  }
  Cell number = readNumber(plain.bytes, plain.bytes + plain.length);
  if (type == 'I') return number.type == INTEGER ? number : (Cell){0};
  return number.type == INTEGER ? realCell(number.integer) : number;
}

/* NULL if the text is not of the type. */
static Cell typedCell(Bytes *buffer, Cell text, char type, char notation, bool showsIso) {
  u8 key[KEY_BYTES_MAX + PADDING];
  if (type == 'D' || type == 'S' || type == 'C') {
    // Most dates are their own key.
    if (text.length == DATE_BYTES && text.bytes[4] == '-' && text.bytes[7] == '-' && *text.bytes > '0' &&
        isDigit(text.bytes[3]) && isDigit(text.bytes[9]) && !(showsIso && type == 'S'))
      return text;
    u32 length = momentKey(key, &text, notation);
    if (showsIso && type == 'S' && length == DATE_BYTES) {
      memcpy(key + length, " 00:00:00", 9);
      text = (Cell){TEXT, length + 9, .bytes = key};
    } else if (showsIso && length) return (Cell){TEXT, length, .bytes = memcpy(roomFor(buffer, length), key, length)};
    return length ? spelledCell(buffer, key, length, text) : (Cell){0};
  }
  if (type != 'B') return numberCell(buffer, &text, type, notation);
  int truth = truthOf(&text);
  if (truth < 0) return (Cell){0};
  *key = '0' + truth;
  if (showsIso) text = (Cell){TEXT, 5 - truth, .bytes = (const u8 *)(truth ? "true" : "false")};
  return notation == '1' ? integerCell(truth) : spelledCell(buffer, key, 1, text);
}

Cell convertedCell(Scan *scan, u32 column) {
  const Table *table = scan->table;
  const u8 *start = scan->edges[column] + 1;
  Cell written = {TEXT, scan->edges[column + 1] - start, .bytes = start};
  Cell text = table->hasEscapes ? unescapedCell(scan, column) : written;
  if (table->keptCount && isKept(table, column, &written)) return text;
  for (u32 at = 0; table->startsNull[*start] && at < table->nullCount; at++)
    if (!compareBytes(table->nulls + at, &written)) return (Cell){0};
  if (table->shortcuts[column] == 'T') return text;
  char type = table->types[column];
  Cell cell = typedCell(scan->texts + 2 * column + 1, text, type, table->notations[column], table->showsIso);
  // Markers for missing values have no digits, except for 0000-00-00.
  for (u32 at = 0; cell.type == NONE && at < text.length; at++) {
    if (text.bytes[at] < '1' || text.bytes[at] > '9') continue;
    Bytes why = {0};
    putText(&why, type == 'I' ? "is not an integer" : type == 'R' ? "is not a number" : "has the wrong type");
    putText(&why, ", in the column ");
    put(&why, table->names[column], lengthOf(table->names[column]) + 1);
    failAt(&text, (char *)why.at);
  }
  return cell;
}
