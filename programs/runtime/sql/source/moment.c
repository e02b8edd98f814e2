/* Reads every moment that the reader recognizes, by splitting it into numbers and words. */
#include "moment.h"

/* A field of a date. The name of a month has no digits. */
typedef struct { int value, digits; } Field;

typedef struct {
  Field fields[3];
  int fieldCount, hour, minute, second, offset;
  bool hasTime, hasPoints;
  const u8 *fraction, *fractionEnd;
} Parts;

static const u8 *at, *end;

INLINE bool isDigitAt(const u8 *place) { return place < end && isDigit(*place); }
INLINE bool isLetter(u8 byte) { return (u8)((byte | 32) - 'a') < 26; }
INLINE bool takesBeforeDigit(u8 byte) { return isDigitAt(at + 1) && *at == byte && ++at; }

INLINE Field takeDigits(int most) {
  Field field = {0};
  for (; field.digits < most && isDigitAt(at); field.digits++) field.value = 10 * field.value + *at++ - '0';
  return field;
}

static bool addField(Parts *parts, Field field) {
  if (parts->fieldCount == 3) return false;
  parts->fields[parts->fieldCount++] = field;
  return true;
}

static bool takeNumber(Parts *parts, char order) {
  Field field = takeDigits(9);
  if (field.digits == 8 && parts->fieldCount == 0) {
    at -= 8;
    int yearAt = order == 'd' || order == 'm' ? 2 : 0;
    for (int index = 0; index < 3; index++) addField(parts, takeDigits(index == yearAt ? 4 : 2));
    return true;
  }
  u8 separator = parts->fieldCount == 3 && at < end && *at == '.' ? '.' : ':';
  if (field.digits > 2 || parts->hasTime || !takesBeforeDigit(separator)) return addField(parts, field);
  parts->hasTime = true;
  parts->hour = field.value;
  parts->minute = takeDigits(2).value;
  if (!takesBeforeDigit(separator)) return true;
  parts->second = takeDigits(2).value;
  if (!takesBeforeDigit('.') && !takesBeforeDigit(',')) return true;
  for (parts->fraction = parts->fractionEnd = at; isDigitAt(at); at++)
    if (*at != '0') parts->fractionEnd = at + 1;
  return at - parts->fraction <= 12;
}

static bool takeWord(Parts *parts) {
  Cell word = {TEXT, .bytes = at};
  while (at < end && isLetter(*at)) at++;
  word.length = at - word.bytes < 3 ? at - word.bytes : 3;
  if (parts->hasTime) {
    int index = indexOfWord(&word, "z am pm utc gmt ");
    if (index != 1 && index != 2) return index >= 0;
    if (parts->hour > 12) return false;
    parts->hour = parts->hour % 12 + 12 * (index - 1);
    return true;
  }
  int index = indexOfWord(&word, "t jan feb mar apr may jun jul aug sep oct nov dec "
                                 "st nd rd th mon tue wed thu fri sat sun ");
  return index >= 1 && index <= 12 ? addField(parts, (Field){index, 0}) : index >= 0;
}

static bool takeParts(Parts *parts, char order) {
  while (at < end)
    if (isDigit(*at)) {
      if (!takeNumber(parts, order)) return false;
    } else if (isLetter(*at)) {
      if (!takeWord(parts)) return false;
    } else if (parts->hasTime && (*at == '+' || *at == '-')) {
      int sign = *at++ == '-' ? -1 : 1, hours = takeDigits(2).value;
      takesBeforeDigit(':');
      parts->offset = sign * (60 * hours + takeDigits(2).value);
      if (hours > 15) return false;
    } else parts->hasPoints |= *at++ == '.';
  return parts->hour < 24 && parts->minute < 60 && parts->second < 60;
}

int daysIn(int year, int month) {
  if (month != 2) return 30 + ((month + month / 8) & 1);
  return 28 + (year % 4 == 0 && (year % 100 != 0 || year % 400 == 0));
}

/* The date as YYYYMMDD; 0 if it is invalid in this order. */
static int dateIn(const Field *fields, char order) {
  if (fields[0].digits == 0) order = 'm';
  else if (fields[0].digits == 4) order = 'y';
  else if (fields[1].digits == 0 && (order == 'm' || fields[2].digits == 4)) order = 'd';
  Field year = fields[order == 'y' ? 0 : 2], month = fields[order != 'm'];
  Field day = fields[order == 'y' ? 2 : order == 'm'];
  if (year.digits == 2) year.value += year.value < 69 ? 2000 : 1900;
  else if (year.digits != 4 || year.value == 0) return 0;
  if (month.digits > 2 || month.value < 1 || month.value > 12 || day.digits == 0 || day.digits > 2) return 0;
  if (day.value < 1 || day.value > daysIn(year.value, month.value)) return 0;
  return 10000 * year.value + 100 * month.value + day.value;
}

static int dateOf(const Parts *parts, char order, const Cell *text) {
  const Field *fields = parts->fields;
  bool isGiven = order == 'd' || order == 'm' || order == 'y';
  int date = isGiven || fields[0].digits == 4 ? dateIn(fields, order) : 0;
  if (!date && (parts->hasPoints || fields[1].digits == 0)) date = dateIn(fields, 'd');
  if (date) return date;
  for (const char *other = "dmy"; *other; other++) {
    int found = dateIn(fields, *other);
    if (found && date && found != date) failAt(text, "does not show the order of day, month and year");
    if (found) date = found;
  }
  return date;
}

INLINE u8 *putPair(u8 *to, char before, u32 value) {
  if (before) *to++ = before;
  *to++ = '0' + value / 10;
  *to++ = '0' + value % 10;
  return to;
}

static u32 infiniteKey(u8 *key, bool isNegative) {
  memcpy(key, isNegative ? "-infinity" : "infinity", 9);
  return 8 + isNegative;
}

u32 momentKey(u8 *key, const Cell *text, char order) {
  at = text->bytes;
  end = at + text->length;
  Parts parts = {0};
  if (!takeParts(&parts, order)) return infiniteSign(text) ? infiniteKey(key, infiniteSign(text) < 0) : 0;
  if (parts.fieldCount != 3 && (parts.fieldCount > 0 || !parts.hasTime)) return 0;
  int minutes = 60 * parts.hour + parts.minute - parts.offset, shift = (minutes >= 1440) - (minutes < 0);
  minutes -= 1440 * shift;
  u32 places = parts.fractionEnd - parts.fraction;
  u8 *to = key;
  if (parts.fieldCount == 3) {
    int date = dateOf(&parts, order, text);
    if (!date) return 0;
    int year = date / 10000, month = date / 100 % 100, day = date % 100 + shift;
    if (shift && (day == 0 || day > daysIn(year, month))) {
      month += shift;
      if (month < 1 || month > 12) year += shift, month -= 12 * shift;
      day = shift > 0 ? 1 : daysIn(year, month);
    }
    if (year > 9999) return infiniteKey(key, false);
    to = putPair(putPair(putPair(putPair(to, 0, year / 100), 0, year % 100), '-', month), '-', day);
    if (!minutes && !parts.second && !places) return DATE_BYTES;
    *to++ = ' ';
  }
  to = putPair(putPair(putPair(to, 0, minutes / 60), ':', minutes % 60), ':', parts.second);
  if (places) *to++ = '.', memcpy(to, parts.fraction, places);
  return to + places - key;
}
