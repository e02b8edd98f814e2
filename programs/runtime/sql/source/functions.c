/* Conversions to and from tagged cells, and the registration of all functions. */
#include "functions.h"
#include "decimal.h"
#include "moment.h"
#include "notation.h"

static Bytes buffer;
static Decimal first;

/* The value for a function that does not know tags: the spelling, or the nearest number. */
static Cell plain(const Cell *given) {
  if (!isDecimal(given)) return spellingOf(*given);
  readDecimal(&first, given);
  return nearestCell(&first);
}

/* Like `plain`, but a decimal that a real cannot hold becomes its digits. */
static Cell digits(const Cell *given) {
  Cell nearest = plain(given);
  if (!isDecimal(given) || !isWide(&first)) return nearest;
  buffer.length = 0;
  putDigits(&buffer, &first);
  return (Cell){TEXT, buffer.length, .bytes = buffer.at};
}

static Cell truth(const Cell *given) {
  if (given->type < TEXT) return integerCell(given->type == REAL ? given->real != 0 : given->integer != 0);
  int value = truthOf(given);
  return value < 0 ? (Cell){0} : integerCell(value);
}

static Cell castBoolean(const Cell *given) {
  Cell value = truth(given);
  if (value.type == NONE && given->length > 0) failAt(given, "is not a boolean");
  return value;
}

static u8 key[KEY_BYTES_MAX + PADDING];

/* A string as a moment, if it is one, in the order of fields that the second argument names. */
static Cell moment(const Cell *given) {
  char order = given[1].type == TEXT ? given[1].bytes[0] : 0;
  u32 length = given->type == TEXT && !given->tail ? momentKey(key, given, order) : 0;
  return length ? spelledCell(&buffer, key, length, *given) : *given;
}

/* A moment in a form that SQLite's date functions read. */
static Cell iso(const Cell *given) {
  if (given->type != TEXT) return *given;
  u32 leading = 0;
  while (leading < given->length && isDigit(given->bytes[leading])) leading++;
  u32 length = given->tail || leading > 4 ? 0 : momentKey(key, given, 0);
  return length ? (Cell){TEXT, length, .bytes = key} : (Cell){TEXT, given->length, .bytes = given->bytes};
}

/* The key, with the time of day even at midnight. An empty string is NULL. */
static Cell fullKey(const Cell *given, bool needsDate) {
  if (given->type != TEXT) fail("a number is not a date or time; write datetime(…, 'unixepoch')");
  if (given->length == 0) return (Cell){0};
  u32 length = momentKey(key, given, 0);
  if (!length || (needsDate && key[2] == ':')) failAt(given, needsDate ? "is not a date" : "is not a time");
  if (length == DATE_BYTES && key[2] != ':') memcpy(key + length, " 00:00:00", 9), length += 9;
  return (Cell){TEXT, length, .bytes = key};
}

static Cell castDate(const Cell *given) {
  Cell full = fullKey(given, true);
  if (full.length > DATE_BYTES) full.length = DATE_BYTES;
  return full;
}

static Cell castTimestamp(const Cell *given) { return fullKey(given, true); }

static Cell castTime(const Cell *given) {
  Cell full = fullKey(given, false);
  if (full.type == NONE || key[2] == ':') return full;
  if (full.length <= DATE_BYTES) return (Cell){0};
  return (Cell){TEXT, full.length - DATE_BYTES - 1, .bytes = key + DATE_BYTES + 1};
}

static Cell decimal(const Cell *given) {
  readDecimal(&first, given);
  return decimalCell(&buffer, &first);
}

static Cell absolute(const Cell *given) {
  readDecimal(&first, given);
  first.isNegative = false;
  return decimalCell(&buffer, &first);
}

static Cell rounded(const Cell *given) {
  if (given->type == TEXT && given->length == 0) return (Cell){0};
  readDecimal(&first, given);
  i64 places = given[1].type == INTEGER ? given[1].integer : sqlite3_value_int64(valueOf(given + 1));
  roundDecimal(&first, places < 0 ? 0 : places > 999 ? 999 : places);
  return decimalCell(&buffer, &first);
}

Bytes *resultBuffer(void) {
  buffer.length = 0;
  roomFor(&buffer, 1);
  return &buffer;
}

static void call(sqlite3_context *context, int count, sqlite3_value **values) {
  const Scalar *scalar = sqlite3_user_data(context);
  Cell given[8];
  for (int at = 0; at < count; at++) {
    Cell *cell = given + at;
    if ((*cell = cellOf(values[at])).type == NONE) return;
    char wanted = scalar->arguments[at];
    if (wanted == 'a') continue;
    if (wanted == 'i' && cell->type != INTEGER) {
      if (sqlite3_value_numeric_type(values[at]) > SQLITE_FLOAT) failAt(cell, "is not a number");
      *cell = integerCell(sqlite3_value_int64(values[at]));
    } else if (wanted == 'r') *cell = realCell(sqlite3_value_double(values[at]));
    else if (wanted == 's' && cell->type != TEXT) {
      const u8 *text = (const u8 *)sqlite3_value_text(values[at]);
      *cell = sliceCell(text, text + sqlite3_value_bytes(values[at]));
    }
  }
  Cell result = scalar->compute(given);
  returnCell(context, &result);
}

static int compareKeys(void *data, int aLength, const void *a, int bLength, const void *b) {
  Cell left = textCell(a, aLength), right = textCell(b, bLength);
  return compareBytes(&left, &right);
}

static void install(const char *name, int count, Step function, const void *data) {
  if (sqlite3_create_function(db, name, count, SQLITE_UTF8 | SQLITE_DETERMINISTIC, (void *)data, function, 0, 0))
    failForMemory();
}

void installVariadic(const char *name, Step function, int data) { install(name, -1, function, (void *)data); }

static const Scalar conversions[] = {
    {"to_plain", "a", plain},       {"to_digits", "a", digits},       {"to_truth", "a", truth},
    {"to_moment", "aa", moment},    {"to_iso", "a", iso},             {"to_decimal", "a", decimal},
    {"cast_date", "a", castDate},   {"cast_time", "a", castTime},     {"cast_timestamp", "a", castTimestamp},
    {"decimal_abs", "a", absolute}, {"decimal_round", "aa", rounded}, {"cast_boolean", "a", castBoolean},
    {0},
};

void installFunctions(sqlite3 *db) {
  const Scalar *lists[] = {conversions,  castScalars,       dateScalars,   dateFormatScalars, intervalScalars,
                           regexScalars, statisticsScalars, stringScalars, arithmeticScalars, realTextScalars,
                           jsonScalars,  listScalars,       hashScalars};
  for (u32 at = 0; at < sizeof lists / sizeof *lists; at++)
    for (const Scalar *scalar = lists[at]; scalar->name; scalar++)
      install(scalar->name, lengthOf(scalar->arguments), call, scalar);
  installOrdered();
  installFormulas();
  installUnnest();
  if (sqlite3_create_collation(db, "typed", SQLITE_UTF8, 0, compareKeys)) failForMemory();
}
