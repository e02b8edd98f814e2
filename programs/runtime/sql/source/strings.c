/* The string functions of DuckDB that SQLite lacks. Positions and lengths count code points. */
#include "functions.h"
#include "unicode.h"

INLINE const u8 *endOf(const Cell *text) { return text->bytes + text->length; }

static i64 codeCount(const Cell *text) {
  i64 count = 0;
  for (const u8 *at = text->bytes; at < endOf(text); count++) takeCode(&at, endOf(text));
  return count;
}

static const u8 *afterCodes(const Cell *text, i64 count) {
  const u8 *at = text->bytes;
  for (; count > 0 && at < endOf(text); count--) takeCode(&at, endOf(text));
  return at;
}

static Cell left(const Cell *given) {
  i64 count = given[1].integer;
  return sliceCell(given->bytes, afterCodes(given, count < 0 ? codeCount(given) + count : count));
}

static Cell right(const Cell *given) {
  i64 count = given[1].integer < -(1ll << 32) ? 0 : given[1].integer;
  return sliceCell(afterCodes(given, count < 0 ? -count : codeCount(given) - count), endOf(given));
}

INLINE bool occursAt(const Cell *text, i64 place, const Cell *part) {
  return place >= 0 && place + part->length <= text->length &&
         !compareBytes(&(Cell){TEXT, part->length, .bytes = text->bytes + place}, part);
}

static Cell startsWith(const Cell *given) { return integerCell(occursAt(given, 0, given + 1)); }
static Cell endsWith(const Cell *given) {
  return integerCell(occursAt(given, (i64)given->length - given[1].length, given + 1));
}

/* Finds the part with a number from 1. If there is none, returns the number of parts. */
static i64 findPart(const Cell *text, const Cell *separator, i64 wanted, Cell *part) {
  const u8 *at = text->bytes, *end = endOf(text);
  for (i64 number = 1;; number++, at += separator->length) {
    const u8 *start = at;
    if (separator->length == 0 && at < end) takeCode(&at, end);
    while (at < end && !occursAt(text, at - text->bytes, separator)) at++;
    if (number == wanted) *part = sliceCell(start, at);
    if (number == wanted || at == end) return number;
  }
}

static Cell splitPart(const Cell *given) {
  Cell part = sliceCell(given->bytes, given->bytes);
  i64 wanted = given[2].integer;
  findPart(given, given + 1, wanted < 0 ? findPart(given, given + 1, 0, &part) + 1 + wanted : wanted, &part);
  return part;
}

static void checkLength(double length) {
  if (length > VALUE_BYTES_MAX) fail("repeat(), lpad() or rpad() would make a string of more than 16 MiB");
}

static Cell padded(const Cell *given, bool isLeft) {
  i64 count = codeCount(given), wanted = given[1].integer;
  if (count >= wanted) return sliceCell(given->bytes, afterCodes(given, wanted));
  const Cell *filler = given + 2;
  if (filler->length == 0) fail("lpad() and rpad() need a filler that is not empty");
  checkLength(wanted);
  Bytes *out = resultBuffer();
  if (!isLeft) put(out, given->bytes, given->length);
  for (i64 step = codeCount(filler); count < wanted; count += step)
    put(out, filler->bytes, afterCodes(filler, wanted - count) - filler->bytes);
  if (isLeft) put(out, given->bytes, given->length);
  return bufferCell(out);
}

static Cell padLeft(const Cell *given) { return padded(given, true); }
static Cell padRight(const Cell *given) { return padded(given, false); }

static Cell repeated(const Cell *given) {
  checkLength((double)given->length * given[1].integer);
  Bytes *out = resultBuffer();
  for (i64 count = given[1].integer; count > 0 && given->length; count--) put(out, given->bytes, given->length);
  return bufferCell(out);
}

/* Combining accents stay after their letter. */
static Cell reversed(const Cell *given) {
  u8 *to = roomFor(resultBuffer(), given->length);
  for (const u8 *at = given->bytes, *end = endOf(given); at < end;) {
    const u8 *start = at;
    takeCode(&at, end);
    for (const u8 *next = at; next < end && takeCode(&next, end) - 0x300 < 0x70;) at = next;
    memcpy(to + (end - at), start, at - start);
  }
  return sliceCell(to, to + given->length);
}

static Cell translated(const Cell *given) {
  Bytes *out = resultBuffer();
  for (const u8 *at = given->bytes; at < endOf(given);) {
    int code = takeCode(&at, endOf(given));
    for (const u8 *from = given[1].bytes, *to = given[2].bytes; from < endOf(given + 1);) {
      int other = to < endOf(given + 2) ? takeCode(&to, endOf(given + 2)) : -1;
      if (takeCode(&from, endOf(given + 1)) != code) continue;
      code = other;
      break;
    }
    if (code >= 0) putCode(out, code);
  }
  return bufferCell(out);
}

INLINE Cell mapped(const Cell *text, u32 (*map)(u32)) {
  Bytes *out = resultBuffer();
  for (const u8 *at = text->bytes; at < endOf(text);) putCode(out, map(takeCode(&at, endOf(text))));
  return bufferCell(out);
}

static Cell lowerCase(const Cell *given) { return mapped(given, lowerCode); }
static Cell upperCase(const Cell *given) { return mapped(given, upperCode); }

/* LIKE that respects case. The third argument is the escape character, or empty. */
static Cell matchesLike(const Cell *given) {
  const u8 *at = given->bytes, *pattern = given[1].bytes, *sign = given[2].bytes, *retry = 0, *afterWildcard = 0;
  if (given[2].length > 1) fail("the ESCAPE of LIKE is one ASCII character");
  while (pattern < endOf(given + 1) || at < endOf(given)) {
    if (pattern < endOf(given + 1)) {
      bool isEscaped = given[2].length && *pattern == *sign;
      if (isEscaped && ++pattern == endOf(given + 1)) fail("a LIKE pattern ends with its escape character");
      u32 code = takeCode(&pattern, endOf(given + 1));
      if (code == '%' && !isEscaped) {
        if (pattern == endOf(given + 1)) break;
        retry = at, afterWildcard = pattern;
        continue;
      }
      if (at < endOf(given) && (takeCode(&at, endOf(given)) == code || (code == '_' && !isEscaped))) continue;
    }
    if (!retry || retry == endOf(given)) return integerCell(false);
    takeCode(&retry, endOf(given));
    at = retry, pattern = afterWildcard;
  }
  return integerCell(true);
}

/* DuckDB reverses grapheme clusters, which `reversed` knows only for these scripts. */
static Cell checkedReverse(const Cell *given) {
  for (const u8 *at = given->bytes; at < endOf(given);) {
    u32 code = takeCode(&at, endOf(given));
    if (code == '\r' || (code >= 0x483 && code - 0x4e00 >= 0x5200))
      failAt(given, "cannot be reversed: reverse() takes Latin, Greek, Cyrillic and Chinese characters");
  }
  return reversed(given);
}

const Scalar stringScalars[] = {
    {"text_left", "si", left},        {"text_right", "si", right},      {"starts_with", "ss", startsWith},
    {"ends_with", "ss", endsWith},    {"split_part", "ssi", splitPart}, {"lpad", "sis", padLeft},
    {"rpad", "sis", padRight},        {"repeat", "si", repeated},       {"reverse", "s", reversed},
    {"translate", "sss", translated}, {"lcase", "s", lowerCase},        {"ucase", "s", upperCase},
    {"text_like", "sss", matchesLike}, {"checked_reverse", "s", checkedReverse}, {0},
};
