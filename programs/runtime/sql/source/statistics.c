/* Variance, correlation and the like, from exact sums of powers.
 *
 * The textbook formulas subtract nearly equal numbers. That is harmless here, because the sums and the
 * subtraction are exact, and only the difference is rounded. */
#include "decimal.h"
#include "functions.h"

/* A double to at least 27 digits. This is faster than finding its shortest decimal. */
static void readBinary(Decimal *to, double real) {
  enum { KEPT_LIMBS = 4 };
  u64 bits = bitsOf(real), whole = (bits & ((1ull << 52) - 1)) | 1ull << 52;
  int zeros = __builtin_ctzll(whole), power = (int)(bits >> 52 & 2047) - 1075 + zeros;
  if (__builtin_fabs(real) > 1e140) fail("a number above 1e140 is too large for a statistic; scale it down");
  if (__builtin_fabs(real) < 1e-280) return setScaled(to, 0, 0);
  int shift = (power % 9 + 9) % 9;
  setScaled(to, whole >> zeros << shift, 0);
  to->isNegative = real < 0;
  // Dividing by 2^9 is multiplying by 5^9, and moving down by one limb.
  for (power -= shift; power != 0; power += power < 0 ? 9 : -9) {
    u64 carry = 0, factor = power < 0 ? 1953125 : 512;
    int dropped = to->count > KEPT_LIMBS;
    to->count -= dropped;
    for (int at = 0; at < to->count; at++, carry /= BILLION)
      to->limbs[at] = (carry += to->limbs[at + dropped] * factor) % BILLION;
    if (carry) to->limbs[to->count++] = carry;
    to->low += dropped - (power < 0);
  }
  trimDecimal(to);
}

/* Several sums read the same number of a row, so the last two are remembered. */
static const Decimal *factorOf(const Cell *cell, int side, bool isBinary) {
  static struct { double real; bool isKnown, isBinary; Decimal number; } sides[2];
  typeof(*sides) *last = sides + side;
  bool isReal = cell->type == REAL;
  if (isReal && last->isKnown && last->real == cell->real && last->isBinary == isBinary) return &last->number;
  if (isReal && isBinary) readBinary(&last->number, cell->real);
  else readDecimal(&last->number, cell);
  last->number.isInteger = cell->type == INTEGER;
  last->real = cell->real;
  last->isKnown = isReal;
  last->isBinary = isBinary;
  return &last->number;
}

/* A product of numbers. Each decimal digit of `factors` is one of them: 1 or 2 for the first or second
 * argument, and 3 or 4 for the same if a real stands for itself and not for a short decimal. */
static Cell product(const Cell *given, u32 factors) {
  static Decimal products[2];
  double small = 1;
  for (u32 rest = factors; rest; rest /= 10) {
    const Cell *cell = given + (~rest & 1);
    small *= cell->type == INTEGER ? cell->integer : __builtin_inf();
  }
  if (__builtin_fabs(small) < 0x1p53) return integerCell(small);
  const Decimal *result = 0;
  for (int turn = 0; factors; factors /= 10, turn ^= 1) {
    const Decimal *factor = factorOf(given + (~factors & 1), ~factors & 1, factors % 10 > 2);
    if (result) multiplyDecimals(products + turn, result, factor);
    result = result ? products + turn : factor;
  }
  return decimalCell(resultBuffer(), result);
}

static Cell productOfOne(const Cell *given) { return product(given, given[1].integer); }
static Cell productOfTwo(const Cell *given) { return product(given, given[2].integer); }

/* Computes a polynomial exactly, and rounds it. Each term is a sign, a digit for its coefficient, and a
 * letter for each factor, where `a` is the first cell. */
static double polynomial(const Cell *cells, const char *terms) {
  Decimal sum = {0}, term = {0}, factor, next;
  while (*terms) {
    setScaled(&term, terms[0] == '-' ? '0' - terms[1] : terms[1] - '0', 0);
    for (terms += 2; *terms >= 'a'; term = next) {
      readDecimal(&factor, cells + (*terms++ - 'a'));
      multiplyDecimals(&next, &term, &factor);
    }
    addDecimals(&next, &sum, &term);
    sum = next;
  }
  return nearestCell(&sum).real;
}

INLINE double atLeastZero(double real) { return real > 0 ? real : 0; }
INLINE Cell ratio(double above, double below) { return below > 0 ? realCell(above / below) : (Cell){0}; }

/* From the count, the sums of x and x², and what to subtract from the count: 1 for a sample. */
static Cell variance(const Cell *given) {
  double count = given->integer;
  return ratio(atLeastZero(polynomial(given, "+1ac-1bb")), count * (count - given[3].integer));
}

/* Likewise from the sums of x, y and xy. */
static Cell covariance(const Cell *given) {
  double count = given->integer;
  return ratio(polynomial(given, "+1ad-1bc"), count * (count - given[4].integer));
}

/* From the count, and the sums of x, y, xy, x² and y². The last argument asks for R² of y on x. */
static Cell correlation(const Cell *given) {
  double x = polynomial(given, "+1ae-1bb"), y = polynomial(given, "+1af-1cc"), both = polynomial(given, "+1ad-1bc");
  if (x <= 0 || y <= 0) return x > 0 && given[6].integer ? realCell(1) : (Cell){0};
  double square = both / x * (both / y);
  if (square > 1) square = 1;
  return realCell(given[6].integer ? square : __builtin_copysign(__builtin_sqrt(square), both));
}

/* From the count, and the sums of x, y, xy and x². */
static Cell slope(const Cell *given) { return ratio(polynomial(given, "+1ad-1bc"), polynomial(given, "+1ae-1bb")); }
static Cell intercept(const Cell *given) { return ratio(polynomial(given, "+1ce-1bd"), polynomial(given, "+1ae-1bb")); }

/* From the count, and the sums of x, x² and x³. */
static Cell skewness(const Cell *given) {
  double count = given->integer, spread = atLeastZero(polynomial(given, "+1ac-1bb"));
  return ratio(__builtin_sqrt(count * (count - 1)) * polynomial(given, "+1aad-3abc+2bbb"),
               (count - 2) * spread * __builtin_sqrt(spread));
}

/* The excess kurtosis of a sample, which also needs the sum of x⁴. */
static Cell kurtosis(const Cell *given) {
  double count = given->integer, spread = polynomial(given, "+1ac-1bb");
  if (spread <= 0) return (Cell){0};
  double plain = polynomial(given, "+1aaae-4aabd+6abbc-3bbbb") / spread / spread;
  return ratio((count - 1) * ((count + 1) * plain - 3 * (count - 1)), (count - 2) * (count - 3));
}

const Scalar statisticsScalars[] = {
    {"stat_term", "ai", productOfOne},       {"stat_term", "aai", productOfTwo},
    {"stat_variance", "iaai", variance},     {"stat_covariance", "iaaai", covariance},
    {"stat_slope", "iaaaa", slope},          {"stat_intercept", "iaaaa", intercept},
    {"stat_skewness", "iaaa", skewness},     {"stat_kurtosis", "iaaaa", kurtosis},
    {"stat_correlation", "iaaaaai", correlation}, {0},
};
