/* Converts doubles to text, from their exact decimal expansion. */
#include "real-text.h"
#include "decimal.h"
#include "functions.h"
#include "number.h"

/* A double has at most 767 significant digits. */
enum { WORDS_MAX = 90 };

/* The number 0.`digits` * 10^`point`, without zeros at either end of its digits. */
typedef struct { int count, point; u8 digits[9 * WORDS_MAX]; } Expansion;

static void dropZeros(Expansion *number) {
  while (number->count > 0 && number->digits[number->count - 1] == '0') number->count--;
}

static void expand(Expansion *to, double real) {
  u64 bits = bitsOf(__builtin_fabs(real)), whole = bits & ((1ull << 52) - 1);
  int power = real == 0 ? 0 : (int)(bits >> 52 ?: 1) - 1075, count = 2;
  if (bits >> 52) whole |= 1ull << 52;
  u32 words[WORDS_MAX] = {whole % BILLION, whole / BILLION};
  // Halving is multiplying by five and moving the point.
  for (int left = power < 0 ? -power : power; left > 0;) {
    u64 factor = 1, carry = 0;
    for (int step = 0; step < 12 && left > 0; step++, left--) factor *= power < 0 ? 5 : 2;
    for (int at = 0; at < count; at++, carry /= BILLION) words[at] = (carry += words[at] * factor) % BILLION;
    if (carry) words[count++] = carry;
  }
  for (to->count = 0; count-- > 0;)
    for (u32 unit = BILLION / 10; unit; unit /= 10)
      if (to->count || words[count] >= unit) to->digits[to->count++] = '0' + words[count] / unit % 10;
  to->point = to->count + (power < 0 ? power : 0);
  dropZeros(to);
}

/* Keeps so many digits, and rounds halves to even. */
static void shorten(Expansion *number, int count) {
  if (count >= number->count) return;
  u8 *digits = number->digits;
  bool isUp = count >= 0 && digits[count] >= '5' &&
              (digits[count] > '5' || count + 1 < number->count || (count > 0 && digits[count - 1] & 1));
  while (isUp && count > 0 && digits[count - 1] == '9') count--;
  if (isUp && count == 0) digits[count++] = '0', number->point++;
  if (isUp) digits[count - 1]++;
  number->count = count < 0 ? 0 : count;
  dropZeros(number);
}

static void putFixed(Bytes *out, const Expansion *number, int point, int places) {
  for (int at = point > 0 ? 0 : point - 1; at < point + places; at++) {
    if (at == point) putByte(out, '.');
    putByte(out, at >= 0 && at < number->count ? number->digits[at] : '0');
  }
}

static void putExpansion(Bytes *out, const Expansion *number, bool isJson) {
  int point = number->point, power = point - 1;
  if (power >= (isJson ? -6 : -4) && power < (isJson ? 21 : 16))
    return putFixed(out, number, point, number->count > point ? number->count - point : 1);
  putFixed(out, number, 1, number->count - 1);
  putText(out, power < 0 ? "e-" : isJson ? "e" : "e+");
  if (!isJson && power < 0 && power > -10) putByte(out, '0');
  putDecimal(out, power < 0 ? -power : power);
}

void putShortest(Bytes *out, double real, bool isJson) {
  Expansion exact, rounded;
  expand(&exact, real);
  if (real < 0) putByte(out, '-'), real = -real;
  u32 start = out->length;
  for (int count = real < 0x1p-1022 ? 1 : 15; count <= 17; count++) {
    rounded = exact;
    shorten(&rounded, count);
    out->length = start;
    putExpansion(out, &rounded, isJson);
    if (parseNumber(out->at + start, out->at + out->length).real == real) return;
  }
}

static Cell realText(const Cell *given) {
  Bytes *out = resultBuffer();
  if (__builtin_isinf(given->real)) putText(out, given->real < 0 ? "-inf" : "inf");
  else putShortest(out, given->real, false);
  return bufferCell(out);
}

/* Like C's `%.*f`. */
static Cell fixedText(const Cell *given) {
  if (__builtin_isinf(given->real)) return realText(given);
  Bytes *out = resultBuffer();
  Expansion number;
  expand(&number, given->real);
  shorten(&number, number.point + given[1].integer);
  if (given->real < 0) putByte(out, '-');
  putFixed(out, &number, number.point, given[1].integer);
  return bufferCell(out);
}

const Scalar realTextScalars[] = {{"real_text", "r", realText}, {"real_fixed", "ri", fixedText}, {0}};
