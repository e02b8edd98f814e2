/* Exact sums of decimal numbers, as texts. A sum has as many places as the finer of its terms. */
#include "shim.h"

/* Digits on either side of the point that a number of a command may have: more than a double's. */
enum { PLACES_MAX = 400, SUM_PLACES = 2 * PLACES_MAX + 64 };

typedef struct { Bytes whole, fraction; int sign, exponent; } Decimal;

static Bytes digitsAt(u8 **at, u8 *end) {
  u8 *from = *at;
  while (*at < end && (u8)(**at - '0') < 10) ++*at;
  return span(from, *at);
}

static int signAt(u8 **at, u8 *end) {
  if (*at == end || (**at != '-' && **at != '+')) return 1;
  return *(*at)++ == '-' ? -1 : 1;
}

static int parse(Decimal *number, Bytes text) {
  u8 *at = text.at, *end = at + text.length;
  *number = (Decimal){.sign = signAt(&at, end)};
  number->whole = digitsAt(&at, end);
  if (at < end && *at == '.') at++, number->fraction = digitsAt(&at, end);
  if (number->whole.length + number->fraction.length == 0) return 0;
  if (at < end && (*at | 32) == 'e') {
    at++;
    int sign = signAt(&at, end);
    Bytes digits = digitsAt(&at, end);
    if (digits.length == 0 || digits.length > 3) return 0;
    for (u32 i = 0; i < digits.length; i++) number->exponent = number->exponent * 10 + sign * (digits.at[i] - '0');
  }
  return at == end;
}

/* The powers of ten that it has digits for: from `lowest`, and below `highest`. */
static int highest(Decimal *number) { return (int)number->whole.length + number->exponent; }
static int lowest(Decimal *number) { return number->exponent - (int)number->fraction.length; }

static int digitOf(Decimal *number, int power) {
  if (power >= highest(number) || power < lowest(number)) return 0;
  int place = power - number->exponent;
  u8 sign = place >= 0 ? number->whole.at[number->whole.length - 1 - place] : number->fraction.at[-1 - place];
  return number->sign * (sign - '0');
}

static void add(Bytes *to, Decimal *a, Decimal *b) {
  int low = 0, high = 0, sign = 0, carry = 0;
  for (Decimal *one = a; one; one = one == a ? b : 0) {
    if (lowest(one) < low) low = lowest(one);
    if (highest(one) > high) high = highest(one);
  }
  signed char digits[SUM_PLACES];
  if (high - low >= SUM_PLACES) __builtin_trap();
  for (int power = high; power >= low; power--) {
    int digit = digits[power - low] = digitOf(a, power) + digitOf(b, power);
    if (sign == 0 && digit != 0) sign = digit < 0 ? -1 : 1;
  }
  for (int i = 0; i <= high - low; i++) {
    int digit = sign * digits[i] + carry;
    carry = digit < 0 ? -1 : digit > 9;
    digits[i] = digit - 10 * carry;
  }
  while (high > 0 && digits[high - low] == 0) high--;
  if (sign < 0) putByte(to, '-');
  for (int power = high; power >= low; power--) {
    if (power == -1) putByte(to, '.');
    putByte(to, '0' + digits[power - low]);
  }
}

/* Appends the plain form of a number; 0 if the text is none. */
int putDecimal(Bytes *to, Bytes text) {
  Decimal number, zero = {0};
  if (!parse(&number, text) || highest(&number) > PLACES_MAX || lowest(&number) < -PLACES_MAX) return 0;
  add(to, &number, &zero);
  return 1;
}

void putSum(Bytes *to, Bytes a, Bytes b) {
  Decimal x, y;
  parse(&x, a), parse(&y, b);
  add(to, &x, &y);
}
