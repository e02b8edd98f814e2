/* Conversions to and from tagged cells, and decimal arithmetic. node/sql/types/ writes the calls.
 * Each function gives NULL if an argument is NULL. */
#include "functions.h"
#include "database.h"
#include "decimal.h"
#include "moment.h"
#include "notation.h"

static Bytes buffer;
static Decimal first, second, third;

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

static Cell arithmetic(const Cell *given, char operator) {
  readDecimal(&first, given);
  readDecimal(&second, given + 1);
  second.isNegative ^= operator == '-';
  (operator == '*' ? multiplyDecimals : addDecimals)(&third, &first, &second);
  return decimalCell(&buffer, &third);
}

static Cell add(const Cell *given) { return arithmetic(given, '+'); }
static Cell subtract(const Cell *given) { return arithmetic(given, '-'); }
static Cell multiply(const Cell *given) { return arithmetic(given, '*'); }

typedef Cell (*Function)(const Cell *);

static void call(sqlite3_context *context, int count, sqlite3_value **values) {
  Cell given[2];
  for (int at = 0; at < count; at++)
    if ((given[at] = cellOf(values[at])).type == NONE) return;
  Cell result = ((Function)sqlite3_user_data(context))(given);
  returnCell(context, &result);
}

static int compareKeys(void *data, int aLength, const void *a, int bLength, const void *b) {
  Cell left = textCell(a, aLength), right = textCell(b, bLength);
  return compareBytes(&left, &right);
}

void installFunctions(sqlite3 *db) {
  static const struct { const char *name; int count; Function function; } all[] = {
      {"to_plain", 1, plain},       {"to_digits", 1, digits},       {"to_truth", 1, truth},
      {"to_moment", 2, moment},     {"to_iso", 1, iso},             {"to_decimal", 1, decimal},
      {"cast_date", 1, castDate},   {"cast_time", 1, castTime},     {"cast_timestamp", 1, castTimestamp},
      {"decimal_abs", 1, absolute}, {"decimal_round", 2, rounded},  {"cast_boolean", 1, castBoolean},
      {"decimal_add", 2, add},      {"decimal_sub", 2, subtract},   {"decimal_mul", 2, multiply},
  };
  for (u32 at = 0; at < sizeof all / sizeof *all; at++)
    if (sqlite3_create_function(db, all[at].name, all[at].count, SQLITE_UTF8 | SQLITE_DETERMINISTIC,
                                all[at].function, call, 0, 0))
      failForMemory();
  if (sqlite3_create_collation(db, "typed", SQLITE_UTF8, 0, compareKeys)) failForMemory();
}
