/* Converts decimal text and long binary numbers to the nearest double. */
#include "number.h"

const double powersOfTen[23] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8,  1e9,  1e10, 1e11,
                                1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};

double roundDigits(const u32 *digits, int count, int power, bool isMore) {
  while (count > 0 && digits[count - 1] == 0) count--;
  if (count == 0) return 0;
  int spare = __builtin_clz(digits[count - 1]);
  u64 top = (u64)digits[count - 1] << 32 | (count > 1 ? digits[count - 2] : 0);
  u64 third = (u64)(count > 2 ? digits[count - 3] : 0) << spare;
  top = top << spare | third >> 32;
  isMore |= (u32)third != 0;
  for (int at = 0; at < count - 3; at++) isMore |= digits[at] != 0;
  int exponent = power + 32 * count - spare - 1;
  if (exponent > 1023) return __builtin_inf();
  if (exponent < -1075) return 0;
  int dropped = exponent < -1022 ? 11 - 1022 - exponent : 11;
  u64 kept = top >> 1 >> (dropped - 1), rest = top << (64 - dropped), half = 1ull << 63;
  kept += rest > half || (rest == half && (isMore || kept & 1));
  // The leading bit of `kept`, and a carry out of it, add to the exponent.
  return realOf(kept + (exponent < -1022 ? 0 : (u64)(exponent + 1022) << 52));
}

/* No point halfway between two doubles has more significant digits. */
enum { DIGITS_MAX = 770, WORDS_MAX = 160 };

static int multiply(u32 *words, int count, u32 factor, u64 carry) {
  for (int at = 0; at < count; at++, carry >>= 32) words[at] = carry += (u64)words[at] * factor;
  if (carry) words[count++] = carry;
  return count;
}

/* The digits of a text, without regard to its point, times 10^`power`, by long arithmetic. */
static double exactly(const u8 *at, const u8 *end, int power) {
  u32 words[WORDS_MAX] = {0};
  int count = 0, digits = 0;
  bool isMore = false;
  for (; at < end; at++) {
    if (*at == '.' || (digits == 0 && *at == '0')) continue;
    if (digits < DIGITS_MAX) digits++, count = multiply(words, count, 10, *at - '0');
    else power++, isMore |= *at != '0';
  }
  if (digits == 0 || digits + power < -324) return 0;
  if (digits + power > 310) return __builtin_inf();
  for (; power > 0; power--) count = multiply(words, count, 10, 0);
  // Enough zeros below that the quotient keeps 64 bits: 5^13 fits into a word.
  int below = (12 - power) / 13 + 3 - count;
  if (below < 0) below = 0;
  for (int to = count + below - 1; to >= 0; to--) words[to] = to < below ? 0 : words[to - below];
  count += below;
  for (int left = -power; left > 0;) {
    u64 divisor = 1, rest = 0;
    for (int step = 0; step < 13 && left > 0; step++, left--) divisor *= 5;
    for (int to = count - 1; to >= 0; to--) {
      rest = rest << 32 | words[to];
      words[to] = rest / divisor;
      rest -= words[to] * divisor;
    }
    isMore |= rest != 0;
  }
  return roundDigits(words, count, power - 32 * below, isMore);
}

/* `whole` / 10^`places` for more than 53 bits, or 0 where this way does not work. The estimate is
 * off by two units at most, so the remainder is small, and arithmetic modulo 2^64 gives it exactly. */
static double corrected(u64 whole, int places) {
  u64 bits = bitsOf((double)whole / powersOfTen[places]), fraction = bits & ((1ull << 52) - 1);
  if (fraction < 4 || fraction > (1ull << 52) - 4) return 0;
  i64 unit = powersOfTen[places] * realOf((u64)(1023 - places) << 52);
  int shift = 1075 - (int)(bits >> 52) - places;
  if (shift < 0) unit <<= -shift;
  else whole = shift < 64 ? whole << shift : 0;
  i64 rest = whole - (fraction | 1ull << 52) * unit;
  for (; 2 * rest > unit || (2 * rest == unit && bits & 1); rest -= unit) bits++;
  for (; 2 * rest < -unit || (2 * rest == -unit && bits & 1); rest += unit) bits--;
  return realOf(bits);
}

Cell parseNumber(const u8 *at, const u8 *end) {
  bool isNegative = at < end && *at == '-';
  at += at < end && (*at == '-' || *at == '+');
  const u8 *first = at, *point = 0;
  u64 whole = 0;
  while (at < end && *at == '0') at++;
  const u8 *significant = at;
  for (; at < end && isDigit(*at); at++) whole = whole * 10 + (*at - '0');
  int digits = at - significant;
  if (at < end && *at == '.') {
    point = ++at;
    while (digits == 0 && at < end && *at == '0') at++;
    for (significant = at; at < end && isDigit(*at); at++) whole = whole * 10 + (*at - '0');
    digits += at - significant;
  }
  const u8 *last = at;
  if (last - first == (point != 0)) return (Cell){0};
  if (at == end && !point && digits <= 19 && whole <= (1ull << 63) - !isNegative)
    return integerCell(isNegative ? -whole : whole);
  int power = point ? point - last : 0;
  if (at < end) {
    if ((*at++ | 32) != 'e' || at == end) return (Cell){0};
    int sign = *at == '-' ? -1 : 1, exponent = 0;
    at += *at == '-' || *at == '+';
    if (at == end) return (Cell){0};
    for (; at < end; at++)
      if (!isDigit(*at)) return (Cell){0};
      else if (exponent < 100000000) exponent = exponent * 10 + (*at - '0');
    power += sign * exponent;
  }
  double real = 0;
  if (digits <= 19 && power >= -22 && power <= 22) {
    if (whole <= 1ull << 53)
      real = power < 0 ? whole / powersOfTen[-power] : whole * powersOfTen[power];
    else if (power <= 0) real = corrected(whole, -power);
  }
  if (real == 0 && digits > 0) real = exactly(first, last, power);
  return realCell(isNegative ? 0 - real : real);
}
