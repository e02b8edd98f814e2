/* Intervals of months, days and microseconds, as tagged cells.
 *
 * The key is the length with months of 30 days. The spelling is DuckDB's, and has the three fields. */
#include "dates.h"
#include "notation.h"

static void putUnits(Bytes *out, i64 count, const char *unit) {
  if (count == 0) return;
  putDecimal(out, count);
  putText(out, unit);
  putText(out, count == 1 || count == -1 ? " " : "s ");
}

static Cell intervalCell(i64 months, i64 days, i64 micros) {
  enum { KEY_DIGITS = 20 };
  static Bytes text;
  text.length = 0;
  // A letter keeps SQLite from taking the key as a number.
  putByte(&text, 'i');
  putPadded(&text, (30 * months + days) * DAY_MICROS + micros + (1ull << 63), KEY_DIGITS);
  putUnits(&text, months / 12, " year");
  putUnits(&text, months % 12, " month");
  putUnits(&text, days, " day");
  if (micros < 0) putByte(&text, '-');
  if (micros || !(months | days)) putClock(&text, micros < 0 ? -micros : micros);
  else text.length--;
  return spelledCell(resultBuffer(), text.at, 1 + KEY_DIGITS, sliceCell(text.at + 1 + KEY_DIGITS, text.at + text.length));
}

/* The fraction of each field passes to the next one. */
static Cell made(const Cell *given) {
  if (__builtin_fabs(given[0].real) > 1e6 || __builtin_fabs(given[1].real) > 3e7 || __builtin_fabs(given[2].real) > 3e18)
    fail("an interval is too long; compute with its epoch() instead");
  i64 months = given[0].real;
  double days = given[1].real + __builtin_rint((given[0].real - months) * 30e6) / 1e6;
  return intervalCell(months, days, __builtin_rint(given[2].real + (days - (i64)days) * DAY_MICROS));
}

static Cell ofMicros(const Cell *given) {
  return intervalCell(0, given->integer / DAY_MICROS, given->integer % DAY_MICROS);
}

/* The months (0), days (1) or microseconds (2). */
static Cell field(const Cell *given) {
  if (tagOf(given) != SPELLED_TAG) fail("a value is used as an interval, but is not one");
  Cell text = spellingOf(*given);
  i64 months = 0, days = 0, micros = 0;
  for (const u8 *at = text.bytes, *end = at + text.length; at < end; at++) {
    i64 sign = *at == '-' ? at++, -1 : 1, count = 0;
    while (isDigit(*at)) count = 10 * count + *at++ - '0';
    if (*at++ == ':') {
      micros = count * HOUR_MICROS;
      static const int worths[] = {600000000, 60000000, 0, 10000000, 1000000, 0, 100000, 10000, 1000, 100, 10, 1};
      for (int place = 0; at < end && place < 12; place++) micros += (i64)worths[place] * (*at++ - '0');
      micros *= sign;
    } else if (*at == 'd') days = sign * count;
    else months += sign * count * (*at == 'y' ? 12 : 1);
    while (at < end && *at != ' ') at++;
  }
  return integerCell(given[1].integer == 0 ? months : given[1].integer == 1 ? days : micros);
}

const Scalar intervalScalars[] = {
    {"interval_make", "rrr", made}, {"interval_of_micros", "i", ofMicros}, {"interval_field", "ai", field}, {0},
};
