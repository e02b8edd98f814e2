/* Exact sums. They are rounded once, at the end, so the order of the rows does not matter. */
#pragma once
#include "decimal.h"

/* A fixed-point number with digits of 32 bits, of which digit `UNITS` is worth 1: that covers all
 * doubles. Digits are kept in 64 bits, so that adding needs no carry; the fuel of a call ends before
 * they can overflow. In a sum of decimals, the digits are the limbs of a `Decimal` instead. */
enum { UNITS = 34, SUM_DIGITS = 72 };

typedef struct {
  i64 count;
  /* The integers, as two digits from `UNITS`. */
  i64 lower, upper;
  /* How many of the numbers were reals, and how many of those +Inf and -Inf. */
  int reals, infinities[2];
  /* The finite reals, as `width` digits from `low`. */
  short low, width;
  i64 *digits;
} Sum;

void widenSum(Sum *sum, int low, int high);

/* Adds a number, or takes it away again if `times` is -1. */
INLINE void addNumber(Sum *sum, const Cell *number, int times) {
  sum->count += times;
  if (number->type == INTEGER) {
    sum->lower += times * (i64)(u32)number->integer;
    sum->upper += times * (number->integer >> 32);
    return;
  }
  sum->reals += times;
  u64 bits = bitsOf(number->real), magnitude = bits & ((1ull << 52) - 1);
  u32 power = bits >> 52 & 2047;
  if (RARE(power - 1 >= 2046)) {
    if (power) sum->infinities[bits >> 63] += times;
    if (power || !magnitude) return;
    power = 1;
  } else magnitude |= 1ull << 52;
  int place = power + 32 * UNITS - 1075, at = place >> 5, shift = place & 31;
  if (RARE(at < sum->low || at + 3 > sum->low + sum->width)) widenSum(sum, at, at + 3);
  i64 *digits = sum->digits + (at - sum->low), sign = ((i64)bits >> 63 | 1) * times;
  u64 rest = magnitude >> (32 - shift);
  digits[0] += sign * (u32)(magnitude << shift);
  digits[1] += sign * (u32)rest;
  digits[2] += sign * (i64)(rest >> 32);
}

void addAnyDecimal(Sum *sum, const Cell *number, int times);

/* Like `addNumber`, for a sum of decimals. Most amounts take the short way. */
INLINE void addDecimal(Sum *sum, const Cell *number, int times) {
  double billionths = __builtin_rint(number->real * 1e9);
  if (RARE(number->type != REAL || __builtin_fabs(billionths) >= 1e15 || billionths / 1e9 != number->real))
    return addAnyDecimal(sum, &(Cell){number->type, number->length, .integer = number->integer}, times);
  if (RARE(sum->low >= UNITS || sum->low + sum->width <= UNITS)) widenSum(sum, UNITS - 1, UNITS + 1);
  i64 *units = sum->digits + (UNITS - sum->low), whole = number->real;
  units[0] += times * whole;
  units[-1] += times * ((i64)billionths - whole * BILLION);
  sum->count += times;
  sum->reals += times;
}

/* What SQLite's sums take a value for: a text counts as the number that it begins with. */
Cell numberOf(sqlite3_value *value);

/* Equal sums have equal bytes. */
void putSum(Bytes *out, const Sum *sum, int kind);
/* Adds a stored sum. */
void absorbSum(Sum *sum, const u8 **from);
void skipSum(const u8 **from);
void mergeSums(Bytes *out, const u8 **a, const u8 **b);

enum { SUM = 's', AVERAGE = 'a', TOTAL = 't' };
enum { DECIMAL_SUM = 'd', DECIMAL_AVERAGE, DECIMAL_TOTAL };
INLINE bool isDecimalSum(int kind) { return kind >= DECIMAL_SUM && kind <= DECIMAL_TOTAL; }
/* The bytes of a decimal result are in `buffer`. */
Cell finishSum(const u8 **from, int kind, Bytes *buffer);

/* Replaces SQLite's `sum`, `avg` and `total`, and adds those for decimals, also as window functions. */
void installSums(sqlite3 *db);
