/* The casts of `::` and `try_cast`, which round and check. The second argument says whether a value that
 * does not fit gives NULL. */
#include "decimal.h"
#include "functions.h"
#include "moment.h"
#include "number.h"

static Decimal exact;

static Cell numberIn(const Cell *cell) {
  if (cell->type < TEXT) return *cell;
  if (isDecimal(cell)) return readDecimal(&exact, cell), nearestCell(&exact);
  Cell text = trimmed(*cell);
  if (infiniteSign(&text)) return realCell(infiniteSign(&text) * __builtin_inf());
  return text.length ? parseNumber(text.bytes, text.bytes + text.length) : (Cell){0};
}

static Cell misfit(const Cell *given) {
  if (given[1].integer) return (Cell){0};
  Cell shown = isDecimal(given) ? numberIn(given) : *given;
  const char *text = sqlite3_value_text(valueOf(&shown));
  shown = (Cell){TEXT, lengthOf(text), .bytes = (const u8 *)text};
  failAt(&shown, "does not fit the type of a cast; try_cast(… as …) gives NULL for such values");
}

static Cell castReal(const Cell *given) {
  Cell number = numberIn(given);
  return number.type == INTEGER ? realCell(number.integer) : number.type == REAL ? number : misfit(given);
}

/* Sets `exact`, unless the cell is not a number of at most 40 digits. */
static bool readRounded(const Cell *cell, int places) {
  Cell number = numberIn(cell);
  if (number.type == NONE || (number.type == REAL && __builtin_fabs(number.real) > 1e40)) return false;
  readDecimal(&exact, number.type == REAL && number.real == 0 ? &number : cell);
  roundDecimal(&exact, places);
  return true;
}

/* The last arguments are the range. A real rounds halves to even, and anything else away from zero. */
static Cell castInteger(const Cell *given) {
  Cell whole = *given;
  if (given->type == REAL && __builtin_fabs(given->real) < 0x1p63) whole = integerCell(__builtin_rint(given->real));
  else if (given->type >= TEXT && (whole = numberIn(given)).type == REAL && readRounded(given, 0)) {
    exact.isInteger = true;
    whole = nearestCell(&exact);
  }
  bool fits = whole.type == INTEGER && whole.integer >= given[2].integer && whole.integer <= given[3].integer;
  return fits ? whole : misfit(given);
}

/* The last arguments are the precision and the scale. */
static Cell castDecimal(const Cell *given) {
  if (!readRounded(given, given[3].integer)) return misfit(given);
  int digits = 9 * (exact.low + exact.count - 1);
  for (u32 limb = exact.count ? exact.limbs[exact.count - 1] : 0; limb; limb /= 10) digits++;
  return digits > given[2].integer - given[3].integer ? misfit(given) : decimalCell(resultBuffer(), &exact);
}

/* A decimal with all the places of its scale. */
static Cell paddedDigits(const Cell *given) {
  Bytes *out = resultBuffer();
  readDecimal(&exact, given);
  putDigits(out, &exact);
  int places = 0;
  while (out->at[out->length - 1 - places] != '.') places++;
  if (given[1].integer == 0) out->length -= places + 1;
  for (; places < given[1].integer; places++) putByte(out, '0');
  return bufferCell(out);
}

/* The string if it is a moment with the year first, or else NULL. The second argument allows a time alone. */
static Cell validMoment(const Cell *given) {
  u8 key[KEY_BYTES_MAX + PADDING];
  Cell text = trimmed(*given);
  u32 digits = 0;
  while (digits < text.length && isDigit(text.bytes[digits])) digits++;
  if (digits + 1 >= text.length || !isDigit(text.bytes[digits + 1])) return (Cell){0};
  u8 separator = text.bytes[digits];
  bool isPossible = separator == ':' ? given[1].integer : digits == 4 && separator != '.';
  return isPossible && momentKey(key, &text, 'y') ? text : (Cell){0};
}

/* Whether DuckDB may read a moment that `validMoment` does not: 24-01-05, 24:00, infinity. */
static bool isUnusualMoment(Cell text) {
  u32 digits[3] = {0}, field = 0;
  for (u32 at = 0; at < text.length && field < 3; at++)
    if (isDigit(text.bytes[at])) digits[field]++;
    else if (text.bytes[at] == '-' || text.bytes[at] == '/') field++;
    else break;
  for (u32 at = 0; at + 5 <= text.length; at++)
    if (!compareBytes(&(Cell){TEXT, 5, .bytes = text.bytes + at}, &(Cell){TEXT, 5, .bytes = (const u8 *)"24:00"}))
      return true;
  return (digits[0] != 4 && digits[1] - 1 < 2 && digits[2] - 1 < 2) || infiniteSign(&text) ||
         indexOfWord(&text, "epoch ") == 0;
}

/* Like `validMoment`, but drops an offset instead of applying it. The third argument allows a time alone. */
static Cell localMoment(const Cell *given) {
  const char *why = "is not a usual date or time of ISO 8601; read it with try_strptime()";
  Cell text = validMoment((Cell[]){given[0], given[2]});
  if (text.type == NONE && isUnusualMoment(trimmed(*given))) failAt(given, why);
  if (text.type == NONE) return misfit(given);
  const u8 *at = text.bytes, *end = at + text.length, *afterMicros = end;
  while (at < end && *at != ':') at++;
  for (; at < end && (isDigit(*at) || *at == ':' || *at == '.'); at++)
    if (*at == '.') afterMicros = at + 7;
  if (at < end && *at != 'Z' && *at != '+' && *at != '-') failAt(given, why);
  return sliceCell(text.bytes, at < afterMicros ? at : afterMicros);
}

/* Unlike the reader, a cast in DuckDB knows only English words. */
static Cell wordTruth(const Cell *given) {
  int index = indexOfWord(given, "false true f t no yes n y 0 1 ");
  return index < 0 ? misfit(given) : integerCell(index & 1);
}

/* Drops the underscores between digits. With a second argument of 1, it also reads 0x1f and 0b11. */
static Cell plainDigits(const Cell *given) {
  Bytes *out = resultBuffer();
  Cell text = trimmed(*given);
  const u8 *start = text.bytes, *end = start + text.length;
  for (const u8 *at = start; at < end; at++)
    if (*at != '_' || at == start || at + 1 == end || !isDigit(at[-1]) || !isDigit(at[1])) putByte(out, *at);
  u32 bits = out->length < 3 || *start != '0' ? 0 : (start[1] | 32) == 'x' ? 4 : (start[1] | 32) == 'b';
  if (!bits || !given[1].integer) return bufferCell(out);
  i64 number = 0;
  for (u32 at = 2; at < out->length; at++) {
    int digit = indexOfWord(&(Cell){TEXT, 1, .bytes = out->at + at}, "0 1 2 3 4 5 6 7 8 9 a b c d e f ");
    if (digit >> bits || number >> (63 - bits)) return text;
    number = number << bits | digit;
  }
  return integerCell(number);
}

const Scalar castScalars[] = {
    {"cast_real", "ai", castReal},         {"cast_integer", "aiii", castInteger},
    {"cast_decimal", "aiii", castDecimal}, {"padded_digits", "ai", paddedDigits},
    {"valid_moment", "si", validMoment},   {"local_moment", "sii", localMoment},
    {"word_truth", "si", wordTruth},       {"plain_digits", "si", plainDigits},
    {0},
};
