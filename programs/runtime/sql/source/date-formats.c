/* Writes and reads moments in a format with % specifiers. The planner has checked and simplified it. */
#include "dates.h"

static const char months[12][10] = {"January", "February", "March",     "April",   "May",      "June",
                                    "July",    "August",   "September", "October", "November", "December"};
static const char weekdays[7][10] = {"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"};
static const char halves[2][10] = {"AM", "PM"};

static int digitsOf(u8 letter) {
  switch (letter) {
  case 'f': return 6;
  case 'Y': case 'G': return 4;
  case 'g': case 'j': return 3;
  case 'u': case 'w': return 1;
  default: return 2;
  }
}

static int fieldOf(const Civil *civil, u8 letter) {
  switch (letter) {
  case 'Y': return civil->year;
  case 'y': return civil->year % 100;
  case 'G': return partOf(civil, ISO_YEAR);
  case 'm': return civil->month;
  case 'V': return partOf(civil, WEEK);
  case 'U': return (partOf(civil, DAY_OF_YEAR) + 6 - partOf(civil, WEEKDAY)) / 7;
  case 'W': return (partOf(civil, DAY_OF_YEAR) + 7 - partOf(civil, ISO_WEEKDAY)) / 7;
  case 'd': return civil->day;
  case 'j': return partOf(civil, DAY_OF_YEAR);
  case 'u': return partOf(civil, ISO_WEEKDAY);
  case 'w': return partOf(civil, WEEKDAY);
  case 'H': return partOf(civil, HOUR);
  case 'I': return (partOf(civil, HOUR) + 11) % 12 + 1;
  case 'M': return partOf(civil, MINUTE);
  case 'S': return partOf(civil, SECOND);
  case 'g': return civil->time / 1000 % 1000;
  default: return civil->time % SECOND_MICROS;
  }
}

static Cell formatted(const Cell *given) {
  Civil civil = civilOf(given);
  Bytes *out = resultBuffer();
  for (const u8 *at = given[1].bytes, *end = at + given[1].length; at < end; at++) {
    if (*at != '%' || *++at == '%') putByte(out, *at);
    else if (*at == '-') putPadded(out, fieldOf(&civil, *++at), 1);
    else if (*at == 'p') putText(out, halves[civil.time >= DAY_MICROS / 2]);
    else if (*at == 'z') putText(out, "+00");
    else if ((*at | 32) > 'b') putPadded(out, fieldOf(&civil, *at), digitsOf(*at));
    else {
      const char *name = (*at | 32) == 'a' ? weekdays[partOf(&civil, WEEKDAY)] : months[civil.month - 1];
      put(out, name, *at & 32 ? 3 : lengthOf(name));
    }
  }
  return bufferCell(out);
}

typedef struct {
  const u8 *at, *end;
  int year, month, day, dayOfYear, hour, minute, second, micros, half, offset;
  bool hasFailed;
} Reading;

static int takeNumber(Reading *from, int digits, int least, int most) {
  const u8 *start = from->at;
  int number = 0;
  while (digits-- > 0 && from->at < from->end && isDigit(*from->at)) number = 10 * number + *from->at++ - '0';
  from->hasFailed |= from->at == start || number < least || number > most;
  return number;
}

static int takeName(Reading *from, const char names[][10], int count, bool isShort) {
  for (int index = 0; index < count; index++) {
    int length = isShort ? 3 : lengthOf(names[index]), same = 0;
    while (same < length && from->at + same < from->end && (from->at[same] | 32) == (names[index][same] | 32)) same++;
    if (same == length) return from->at += length, index;
  }
  from->hasFailed = true;
  return 0;
}

INLINE bool takes(Reading *from, u8 byte) { return from->at < from->end && *from->at == byte && ++from->at; }

static int takeOffset(Reading *from) {
  if (takes(from, 'Z')) return 0;
  int sign = takes(from, '-') ? -1 : takes(from, '+'), minutes = 60 * takeNumber(from, 2, 0, 23);
  from->hasFailed |= sign == 0;
  if (takes(from, ':') || (from->at < from->end && isDigit(*from->at))) minutes += takeNumber(from, 2, 0, 59);
  return sign * minutes;
}

static void takeField(Reading *from, u8 letter) {
  const u8 *start = from->at;
  switch (letter) {
  case 'Y': from->year = takeNumber(from, 4, 1, 9999); break;
  case 'y': from->year = 1969 + (takeNumber(from, 2, 0, 99) + 31) % 100; break;
  case 'm': from->month = takeNumber(from, 2, 1, 12); break;
  case 'b': case 'B': from->month = 1 + takeName(from, months, 12, letter == 'b'); break;
  case 'a': case 'A': takeName(from, weekdays, 7, letter == 'a'); break;
  case 'd': from->day = takeNumber(from, 2, 1, 31); break;
  case 'j': from->dayOfYear = takeNumber(from, 3, 1, 366) - 1; break;
  case 'H': from->hour = takeNumber(from, 2, 0, 23); break;
  case 'I': from->hour = takeNumber(from, 2, 1, 12); break;
  case 'p': from->half = takeName(from, halves, 2, false); break;
  case 'M': from->minute = takeNumber(from, 2, 0, 59); break;
  case 'S': from->second = takeNumber(from, 2, 0, 59); break;
  case 'z': from->offset = takeOffset(from); break;
  default:
    from->micros = takeNumber(from, digitsOf(letter), 0, 999999);
    for (int digits = from->at - start; digits < 6; digits++) from->micros *= 10;
  }
}

/* The last argument says whether a string in another format gives NULL. */
static Cell parsed(const Cell *given) {
  Cell text = trimmed(*given), format = trimmed(given[1]);
  Reading from = {text.bytes, text.bytes + text.length, 1900, 1, 1, .half = -1};
  for (const u8 *at = format.bytes, *end = at + format.length; at < end && !from.hasFailed; at++) {
    if (*at == '%' && *++at != '%') takeField(&from, *at == '-' ? *++at : *at);
    else if (*at != ' ' || at[1] != ' ') {
      from.hasFailed = !takes(&from, *at);
      while (*at == ' ' && takes(&from, ' ')) {}
    }
  }
  if (from.half >= 0) from.hasFailed |= from.hour > 12, from.hour = from.hour % 12 + 12 * from.half;
  if (from.hasFailed || from.at < from.end || !isValidDate(from.year, from.month, from.day)) {
    if (given[2].integer) return (Cell){0};
    failAt(given, "does not have the format given to strptime(); try_strptime() gives NULL for such values");
  }
  i64 time = from.hour * HOUR_MICROS + (from.minute - from.offset) * MINUTE_MICROS + from.second * SECOND_MICROS;
  if (from.dayOfYear) from.month = 1, from.day = 1 + from.dayOfYear;
  return integerCell(instantAt((Civil){from.year, from.month, from.day, time + from.micros}));
}

const Scalar dateFormatScalars[] = {{"moment_format", "as", formatted}, {"moment_parse", "ssi", parsed}, {0}};
