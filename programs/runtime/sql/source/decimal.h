/* Exact decimal numbers. */
#pragma once
#include "cell.h"

enum { BILLION = 1000000000, LIMBS_MAX = 24, LIMB_PLACE_MAX = 33 };

/* The sum of `limbs[i]` * BILLION^(`low` + i). After `trimDecimal`, the outer limbs are not zero. */
typedef struct {
  /* `isInteger` says that only SQL integers went into it, so that it is shown without a point. */
  bool isNegative, isInteger;
  int low, count;
  u32 limbs[2 * LIMB_PLACE_MAX + 8];
} Decimal;

/* Keeps the highest LIMBS_MAX limbs, which are more than 200 digits. */
void trimDecimal(Decimal *number);
/* Sets a number to `whole` / 10^`places`. */
void setScaled(Decimal *to, i64 whole, int places);
/* Reads a cell that is not NULL. A real is the shortest decimal that rounds to it. */
void readDecimal(Decimal *to, const Cell *cell);
/* Reads a text that `parseNumber` accepts. */
void parseDecimal(Decimal *to, const u8 *at, const u8 *end);

void addDecimals(Decimal *to, const Decimal *a, const Decimal *b);
void multiplyDecimals(Decimal *to, const Decimal *a, const Decimal *b);
/* Rounds halves away from zero. */
void roundDecimal(Decimal *number, int places);

/* A tagged cell whose key sorts like the number. Its bytes are in `buffer`. */
Cell decimalCell(Bytes *buffer, const Decimal *number);
/* The integer, or the nearest real. */
Cell nearestCell(const Decimal *number);
/* Whether `nearestCell` may lose digits. */
bool isWide(const Decimal *number);
/* Writes `-?digits.digits`. */
void putDigits(Bytes *out, const Decimal *number);
