/* Reads, computes with and writes exact decimals.
 *
 * The key of a decimal is a byte for its sign, a byte for the place of its highest limb, and its limbs
 * from the highest. For a negative number these are complemented, and a high byte ends them. */
#include "decimal.h"
#include "database.h"
#include "number.h"

enum { NEGATIVE = 0xf8, ZERO, POSITIVE, PLACE_BIAS = 64 };

static const u32 tens[9] = {1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000};

_Noreturn static void failForRange(void) { fail("a decimal is too large; cast it to real"); }

void trimDecimal(Decimal *number) {
  while (number->count > 0 && number->limbs[number->count - 1] == 0) number->count--;
  int dropped = 0;
  while (dropped < number->count && (number->limbs[dropped] == 0 || number->count - dropped > LIMBS_MAX ||
                                     number->low + dropped < -LIMB_PLACE_MAX))
    dropped++;
  number->count -= dropped;
  number->low += dropped;
  for (int at = 0; dropped && at < number->count; at++) number->limbs[at] = number->limbs[at + dropped];
  if (number->count == 0) number->low = 0, number->isNegative = false;
  if (number->low + number->count > LIMB_PLACE_MAX) failForRange();
}

void setScaled(Decimal *to, i64 whole, int places) {
  int below = (places + 8) / 9;
  u64 rest = whole < 0 ? -(u64)whole : (u64)whole, carry = 0;
  to->isNegative = whole < 0;
  to->low = -below;
  for (to->count = 0; rest | carry; rest /= BILLION, carry /= BILLION) {
    carry += rest % BILLION * tens[9 * below - places];
    to->limbs[to->count++] = carry % BILLION;
  }
  trimDecimal(to);
}

void parseDecimal(Decimal *to, const u8 *at, const u8 *end) {
  to->isNegative = *at == '-';
  to->isInteger = false;
  at += *at == '-' || *at == '+';
  const u8 *last = at, *point = 0;
  for (; last < end && (*last | 32) != 'e'; last++)
    if (*last == '.') point = last;
  Cell exponent = last < end ? parseNumber(last + 1, end) : integerCell(0);
  if (exponent.type != INTEGER || exponent.integer > 999 || exponent.integer < -999) failForRange();
  // Places count from the lowest digit that a decimal can have.
  int place = (point ? point : last) - at + exponent.integer + 9 * LIMB_PLACE_MAX;
  int lowest = place - (last - at), low = lowest < 0 ? 0 : lowest / 9;
  if (place > 18 * LIMB_PLACE_MAX) failForRange();
  to->low = low - LIMB_PLACE_MAX;
  to->count = place < 0 ? 0 : place / 9 + 1 - low;
  memset(to->limbs, 0, to->count * sizeof(u32));
  for (; at < last && place > 0; at++)
    if (at != point) place--, to->limbs[place / 9 - low] += (*at - '0') * tens[place % 9];
  trimDecimal(to);
}

static void readReal(Decimal *to, const Cell *cell) {
  for (int places = 0; places <= 22; places++) {
    double whole = __builtin_rint(cell->real * powersOfTen[places]);
    if (__builtin_fabs(whole) >= 1e15) break;
    if (whole / powersOfTen[places] == cell->real) return setScaled(to, whole, places);
  }
  if (__builtin_isinf(cell->real)) failForRange();
  const u8 *text = (const u8 *)sqlite3_value_text(valueOf(cell));
  if (!text) failForMemory();
  parseDecimal(to, text, text + lengthOf((const char *)text));
}

static void readKey(Decimal *to, const Cell *cell) {
  to->isNegative = cell->bytes[0] == NEGATIVE;
  to->count = (cell->length - 2) / 4;
  if (to->count > LIMBS_MAX) fail("a value is damaged");
  to->low = (to->isNegative ? PLACE_BIAS - cell->bytes[1] : cell->bytes[1] - PLACE_BIAS) - to->count;
  for (int at = 0; at < to->count; at++) {
    u32 limb = __builtin_bswap32(*(const Four *)(cell->bytes + 2 + 4 * at));
    if (limb >= BILLION) fail("a value is damaged");
    to->limbs[to->count - 1 - at] = to->isNegative ? BILLION - 1 - limb : limb;
  }
  trimDecimal(to);
}

void readDecimal(Decimal *to, const Cell *cell) {
  to->isInteger = cell->type == INTEGER || tagOf(cell) == INTEGER_TAG;
  if (cell->type == INTEGER) return setScaled(to, cell->integer, 0);
  if (cell->type == REAL) return readReal(to, cell);
  if (isDecimal(cell)) return readKey(to, cell);
  Cell text = trimmed(*cell);
  if (parseNumber(text.bytes, text.bytes + text.length).type == NONE) failAt(cell, "is not a number");
  parseDecimal(to, text.bytes, text.bytes + text.length);
}

INLINE int limbAt(const Decimal *number, int place) {
  u32 at = place - number->low;
  return at < (u32)number->count ? number->limbs[at] : 0;
}

void addDecimals(Decimal *to, const Decimal *a, const Decimal *b) {
  int low = a->low < b->low ? a->low : b->low;
  int high = a->low + a->count > b->low + b->count ? a->low + a->count : b->low + b->count;
  int differing = high;
  while (differing > low && limbAt(a, differing) == limbAt(b, differing)) differing--;
  if (limbAt(a, differing) < limbAt(b, differing)) return addDecimals(to, b, a);
  int sign = a->isNegative == b->isNegative ? 1 : -1, carry = 0;
  for (int place = low; place <= high; place++) {
    int limb = limbAt(a, place) + sign * limbAt(b, place) + carry;
    carry = (limb >= BILLION) - (limb < 0);
    to->limbs[place - low] = limb - carry * BILLION;
  }
  to->isNegative = a->isNegative;
  to->isInteger = a->isInteger && b->isInteger;
  to->low = low;
  to->count = high + 1 - low;
  trimDecimal(to);
}

void multiplyDecimals(Decimal *to, const Decimal *a, const Decimal *b) {
  to->isNegative = a->isNegative != b->isNegative;
  to->isInteger = a->isInteger && b->isInteger;
  to->low = a->low + b->low;
  to->count = a->count + b->count;
  for (int at = 0; at < b->count; at++) to->limbs[at] = 0;
  for (int first = 0; first < a->count; first++) {
    u64 carry = 0;
    for (int second = 0; second < b->count; second++, carry /= BILLION) {
      carry += to->limbs[first + second] + (u64)a->limbs[first] * b->limbs[second];
      to->limbs[first + second] = carry % BILLION;
    }
    to->limbs[first + b->count] = carry;
  }
  trimDecimal(to);
}

void roundDecimal(Decimal *number, int places) {
  number->isInteger = false;
  if (places >= -9 * number->low) return;
  Decimal half = {0}, given = *number;
  setScaled(&half, number->isNegative ? -5 : 5, places + 1);
  addDecimals(number, &given, &half);
  for (int at = 0; at < number->count; at++) {
    int dropped = -places - 9 * (number->low + at);
    if (dropped > 0) number->limbs[at] -= number->limbs[at] % (dropped < 9 ? tens[dropped] : BILLION);
  }
  trimDecimal(number);
}

Cell decimalCell(Bytes *buffer, const Decimal *number) {
  buffer->length = 0;
  u8 *start = roomFor(buffer, 4 * LIMBS_MAX + 8), *to = start;
  int high = number->low + number->count;
  *to++ = number->isNegative ? NEGATIVE : number->count ? POSITIVE : ZERO;
  *to++ = PLACE_BIAS + (number->isNegative ? -high : high);
  for (int at = number->count; at-- > 0; to += 4)
    *(Four *)to = __builtin_bswap32(number->isNegative ? BILLION - 1 - number->limbs[at] : number->limbs[at]);
  if (number->isNegative) *to++ = 0xff;
  to[0] = TAIL_MARK;
  to[1] = 0;
  to[2] = number->isInteger ? INTEGER_TAG : DECIMAL_TAG;
  return (Cell){TEXT, to - start, .bytes = start, .tail = 3};
}

void putDigits(Bytes *out, const Decimal *number) {
  if (number->isNegative) putByte(out, '-');
  int place = number->low + number->count > 0 ? number->low + number->count - 1 : 0;
  putDecimal(out, limbAt(number, place));
  while (--place >= -1 || place >= number->low) {
    if (place == -1) putByte(out, '.');
    u8 *to = roomFor(out, 9);
    for (u32 limb = limbAt(number, place), at = 9; at-- > 0; limb /= 10) to[at] = '0' + limb % 10;
    out->length += 9;
  }
  while (out->at[out->length - 1] == '0' && out->at[out->length - 2] != '.') out->length--;
}

Cell nearestCell(const Decimal *number) {
  if (!number->isInteger && number->low >= -1 && number->low + number->count <= 1) {
    i64 billionths = (i64)limbAt(number, 0) * BILLION + limbAt(number, -1);
    if (billionths < 1ll << 53) return realCell((number->isNegative ? -billionths : billionths) / 1e9);
  }
  static Bytes text;
  text.length = 0;
  putDigits(&text, number);
  return parseNumber(text.at, text.at + text.length - (number->isInteger ? 2 : 0));
}

bool isWide(const Decimal *number) {
  if (number->count < 2 || (number->isInteger && nearestCell(number).type == INTEGER)) return false;
  int digits = 9 * (number->count - 1);
  for (u32 limb = number->limbs[number->count - 1]; limb; limb /= 10) digits++;
  for (u32 limb = number->limbs[0]; limb % 10 == 0; limb /= 10) digits--;
  return digits > 15;
}
