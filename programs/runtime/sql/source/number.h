/* Reads decimal numbers, correctly rounded. */
#pragma once
#include "cell.h"

/* The double that is nearest to `digits` (of 32 bits, lowest first) times 2^`power`; ties to even.
 * `isMore` says that the number is a little larger than its digits. */
double roundDigits(const u32 *digits, int count, int power, bool isMore);

/* An integer if the text has only digits and fits into 64 bits, else a real; NONE for no number. */
Cell parseNumber(const u8 *at, const u8 *end);

extern const double powersOfTen[23];

/* The value of up to 8 digits in the highest bytes of a word, from which '0' is subtracted. */
INLINE u32 eightDigits(u64 word) {
  word = (word * 2561) >> 8 & 0x00ff00ff00ff00ffull;
  word = (word * 6553601) >> 16 & 0x0000ffff0000ffffull;
  return (word * 42949672960001ull) >> 32;
}

/* Like `parseNumber`, for a text that is not empty; without a loop up to 8 characters and a sign. */
INLINE Cell readNumber(const u8 *at, const u8 *end) {
  u32 isNegative = *at == '-', length = end - at - isNegative;
  if (RARE(length - 1 >= 8)) return parseNumber(at, end);
  u64 word = (*(const Eight *)(at + isNegative) ^ 0x3030303030303030ull) << (64 - 8 * length);
  u64 others = ((word + 0x7676767676767676ull) | word) & 0x8080808080808080ull;
  i64 sign = 1 - 2 * (i64)isNegative;
  if (!others) return integerCell(sign * eightDigits(word));
  u32 point = __builtin_ctzll(others) - 7;
  if (RARE((others & (others - 1)) || (u8)(word >> point) != ('.' ^ '0') || length == 1))
    return parseNumber(at, end);
  u64 before = (1ull << point) - 1;
  word = (word & before) << 8 | (word & ~before << 8);
  return realCell((double)(sign * eightDigits(word)) / powersOfTen[7 - point / 8]);
}
