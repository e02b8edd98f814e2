/* Parts, truncation, differences and shifts of dates and times. */
#include "dates.h"

enum { DAYS_BEFORE_1970 = 719162, DAYS_BEFORE_10000 = 3652059 };

/* The length of each unit: in months up to MONTH, and then in microseconds. */
static const i64 lengths[] = {
    12000, 1200, 120, 12, 3, 1, 7 * DAY_MICROS, DAY_MICROS, HOUR_MICROS, MINUTE_MICROS, SECOND_MICROS, 1000, 1,
};

INLINE i64 floorDivide(i64 number, i64 by) { return number / by - (number % by < 0); }
INLINE i64 modulo(i64 number, i64 by) { return number - by * floorDivide(number, by); }

_Noreturn static void failForRange(void) { fail("a date is outside the years 1 to 9999"); }

bool isValidDate(i64 year, i64 month, i64 day) {
  return year >= 1 && year <= 9999 && month >= 1 && month <= 12 && day >= 1 && day <= daysIn(year, month);
}

/* The days from January 1 of the year 1, which was a Monday, to the start of a month. */
static int daysBefore(int year, int month) {
  int years = year - 1, february = month > 2 ? daysIn(year, 2) - 30 : 0;
  return 365 * years + years / 4 - years / 100 + years / 400 + (367 * month - 362) / 12 + february;
}

i64 instantAt(Civil civil) {
  return (daysBefore(civil.year, civil.month) + civil.day - 1 - DAYS_BEFORE_1970) * DAY_MICROS + civil.time;
}

static Civil civilAt(i64 instant) {
  i64 days = floorDivide(instant, DAY_MICROS) + DAYS_BEFORE_1970;
  if (days < 0 || days >= DAYS_BEFORE_10000) failForRange();
  int year = days * 400 / 146097 + 1;
  year += daysBefore(year + 1, 1) <= days;
  int month = (days - daysBefore(year, 1)) / 31 + 1;
  month += daysBefore(year, month + 1) <= days;
  return (Civil){year, month, days - daysBefore(year, month) + 1, modulo(instant, DAY_MICROS)};
}

INLINE int pairAt(const u8 *at) { return 10 * at[0] + at[1] - 11 * '0'; }

/* Whether eight bytes have digits where `form` has a 0, and otherwise its characters. */
INLINE bool hasForm(const u8 *at, const char *form, u64 separators) {
  u64 word = *(const Eight *)at ^ *(const Eight *)form;
  return !(word & separators) && !(((word + 0x7676767676767676ull) | word) & 0x8080808080808080ull);
}

/* Whether a string is a key already. Days after the 28th and other rare cases are left to `momentKey`. */
INLINE bool isPlainKey(const u8 *at, u32 length) {
  const u64 separators = 0x0000ff0000ff0000ull;
  if (length != DATE_BYTES && length != DATE_BYTES + 9) return false;
  if ((at[0] != '1' && at[0] != '2') || !isDigit(at[1]) || !hasForm(at + 2, "00-00-00", separators)) return false;
  if (pairAt(at + 5) - 1u >= 12 || pairAt(at + 8) - 1u >= 28) return false;
  return length == DATE_BYTES || (at[10] == ' ' && hasForm(at + 11, "00:00:00", separators) &&
                                  pairAt(at + 11) < 24 && at[14] < '6' && at[17] < '6');
}

Civil civilOf(const Cell *cell) {
  static u8 key[KEY_BYTES_MAX + PADDING];
  if (cell->type == INTEGER) return civilAt(cell->integer);
  if (cell->type == REAL) failForRange();
  const u8 *at = cell->bytes, *end = at + cell->length;
  if (!cell->tail && !isPlainKey(at, cell->length)) at = key, end = key + momentKey(key, cell, 0);
  if (at == end || !isDigit(*at)) failAt(cell, "is not a finite date or time; leave it out with WHERE");
  Civil civil = {1970, 1, 1, 0};
  if (at[2] != ':') {
    civil = (Civil){100 * pairAt(at) + pairAt(at + 2), pairAt(at + 5), pairAt(at + 8), 0};
    at += DATE_BYTES + 1;
  }
  if (at >= end) return civil;
  civil.time = pairAt(at) * HOUR_MICROS + pairAt(at + 3) * MINUTE_MICROS + pairAt(at + 6) * SECOND_MICROS;
  at += 9;
  for (int worth = 100000; at < end; worth /= 10) civil.time += worth * (*at++ - '0');
  return civil;
}

INLINE int daysSinceMonday(const Civil *civil) { return (daysBefore(civil->year, civil->month) + civil->day - 1) % 7; }
INLINE int monthsOf(Civil civil) { return 12 * civil.year + civil.month - 1; }

i64 partOf(const Civil *civil, int part) {
  switch (part) {
  case MILLENNIUM: return (civil->year + 999) / 1000;
  case CENTURY: return (civil->year + 99) / 100;
  case DECADE: return civil->year / 10;
  case YEAR: return civil->year;
  case QUARTER: return (civil->month + 2) / 3;
  case MONTH: return civil->month;
  case DAY: return civil->day;
  case HOUR: return civil->time / HOUR_MICROS;
  case MINUTE: return civil->time / MINUTE_MICROS % 60;
  case SECOND: case MILLISECOND: case MICROSECOND: return civil->time % MINUTE_MICROS / lengths[part];
  case WEEKDAY: return (daysSinceMonday(civil) + 1) % 7;
  case ISO_WEEKDAY: return daysSinceMonday(civil) + 1;
  case DAY_OF_YEAR: return daysBefore(civil->year, civil->month) - daysBefore(civil->year, 1) + civil->day;
  }
  // An ISO week belongs to the year of its Thursday.
  Civil thursday = civilAt(instantAt(*civil) + (3 - daysSinceMonday(civil)) * DAY_MICROS);
  int week = (partOf(&thursday, DAY_OF_YEAR) + 6) / 7;
  return part == WEEK ? week : part == ISO_YEAR ? thursday.year : 100 * thursday.year + week;
}

static Cell part(const Cell *given) {
  Civil civil = civilOf(given);
  return integerCell(partOf(&civil, given[1].integer));
}

static Cell instant(const Cell *given) { return integerCell(instantAt(civilOf(given))); }

/* The same day and time in another month, or the last day of a shorter month. */
static i64 inMonth(Civil civil, i64 months) {
  if (months < 12 || months >= 120000) failForRange();
  int year = months / 12, month = months % 12 + 1, last = daysIn(year, month);
  return instantAt((Civil){year, month, civil.day < last ? civil.day : last, civil.time});
}

/* Adds months, days and microseconds, in this order. */
Cell shiftMoment(const Cell *given) {
  if (__builtin_fabs((double)given[1].integer) > 1e6 || __builtin_fabs((double)given[2].integer) > 1e7 ||
      __builtin_fabs((double)given[3].integer) > 1e18)
    failForRange();
  Civil civil = civilOf(given);
  i64 start = inMonth(civil, monthsOf(civil) + given[1].integer);
  return integerCell(start + given[2].integer * DAY_MICROS + given[3].integer);
}

/* Buckets of months start in January 2000, and the others on Monday, January 3, 2000. */
static Cell bucketStart(Civil civil, i64 months, i64 micros) {
  if (months < 0 || micros < 0 || !months == !micros)
    fail("the width of a time bucket is positive, and has either months or days and time");
  if (months) return integerCell(inMonth((Civil){.day = 1}, monthsOf(civil) - modulo(monthsOf(civil) - 24000, months)));
  i64 at = instantAt(civil);
  return integerCell(at - modulo(at - 10959 * DAY_MICROS, micros));
}

static Cell bucket(const Cell *given) { return bucketStart(civilOf(given), given[1].integer, given[2].integer); }

static Cell truncated(const Cell *given) {
  int unit = given[1].integer;
  return bucketStart(civilOf(given), unit <= MONTH ? lengths[unit] : 0, unit > MONTH ? lengths[unit] : 0);
}

/* The boundaries of a unit between two moments. As in DuckDB, weeks are days divided by 7. */
static Cell boundaries(const Cell *given) {
  Civil start = civilOf(given), end = civilOf(given + 1);
  int unit = given[2].integer;
  i64 length = lengths[unit == WEEK ? DAY : unit];
  if (unit <= MONTH) return integerCell(monthsOf(end) / length - monthsOf(start) / length);
  i64 count = floorDivide(instantAt(end), length) - floorDivide(instantAt(start), length);
  return integerCell(unit == WEEK ? count / 7 : count);
}

static int completeMonths(Civil start, Civil end) {
  return monthsOf(end) - monthsOf(start) - (inMonth(start, monthsOf(end)) > instantAt(end));
}

/* The complete units between two moments. */
static Cell elapsed(const Cell *given) {
  Civil start = civilOf(given), end = civilOf(given + 1);
  int unit = given[2].integer;
  i64 count = instantAt(end) - instantAt(start);
  if (unit <= MONTH) count = count < 0 ? -completeMonths(end, start) : completeMonths(start, end);
  return integerCell(count / lengths[unit]);
}

static Cell assembled(const Cell *given) {
  u64 hour = given[3].integer, minute = given[4].integer;
  double second = given[5].real;
  if (!isValidDate(given[0].integer, given[1].integer, given[2].integer) || hour > 23 || minute > 59 ||
      second < 0 || second > 60)
    fail("make_date(), make_time() or make_timestamp() was given a date or time that does not exist");
  i64 time = hour * HOUR_MICROS + minute * MINUTE_MICROS + (i64)__builtin_rint(second * 1e6);
  return integerCell(instantAt((Civil){given[0].integer, given[1].integer, given[2].integer, time}));
}

void putPadded(Bytes *out, u64 number, int digits) {
  if (digits > 1 || number > 9) putPadded(out, number / 10, digits - 1);
  putByte(out, '0' + number % 10);
}

void putClock(Bytes *out, u64 micros) {
  putPadded(out, micros / HOUR_MICROS, 2);
  putByte(out, ':');
  putPadded(out, micros / MINUTE_MICROS % 60, 2);
  putByte(out, ':');
  putPadded(out, micros / SECOND_MICROS % 60, 2);
  if (micros % SECOND_MICROS == 0) return;
  putByte(out, '.');
  putPadded(out, micros % SECOND_MICROS, 6);
  while (out->at[out->length - 1] == '0') out->length--;
}

static Cell isoText(const Cell *given, bool hasDate, bool hasTime) {
  Civil civil = civilOf(given);
  Bytes *out = resultBuffer();
  if (hasDate) {
    putPadded(out, civil.year, 4);
    putByte(out, '-');
    putPadded(out, civil.month, 2);
    putByte(out, '-');
    putPadded(out, civil.day, 2);
  }
  if (hasDate && hasTime) putByte(out, ' ');
  if (hasTime) putClock(out, civil.time);
  return bufferCell(out);
}

static Cell isoDate(const Cell *given) { return isoText(given, true, false); }
static Cell isoTime(const Cell *given) { return isoText(given, false, true); }
Cell isoTimestamp(const Cell *given) { return isoText(given, true, true); }

const Scalar dateScalars[] = {
    {"moment_part", "ai", part},        {"moment_micros", "a", instant},      {"moment_shift", "aiii", shiftMoment},
    {"moment_bucket", "aii", bucket},   {"moment_floor", "ai", truncated},    {"moment_diff", "aai", boundaries},
    {"moment_elapsed", "aai", elapsed}, {"moment_make", "iiiiir", assembled}, {"iso_date", "i", isoDate},
    {"iso_time", "i", isoTime},         {"iso_timestamp", "i", isoTimestamp}, {0},
};
