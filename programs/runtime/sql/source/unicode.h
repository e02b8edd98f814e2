/* Code points of UTF-8, and their letter case. */
#pragma once
#include "base.h"

/* Reads at least one byte. Bytes that are not UTF-8 give some code, and never an error. */
INLINE u32 takeCode(const u8 **from, const u8 *end) {
  u32 code = *(*from)++;
  if (code < 0xc0) return code;
  int more = 1 + (code >= 0xe0) + (code >= 0xf0);
  for (code &= 63 >> more; more-- > 0 && *from < end && **from >> 6 == 2;) code = code << 6 | (*(*from)++ & 63);
  return code;
}

void putCode(Bytes *out, u32 code);
u32 lowerCode(u32 code);
u32 upperCode(u32 code);
/* Unicode's simple case folding, in which the Turkish İ and ı have no partner. */
u32 foldedCode(u32 code);
/* Lists the letters that are neither their folded code nor its capital, such as ς. Returns 0 after the last. */
u32 irregularCode(u32 index);
INLINE bool isTurkishI(u32 code) { return code == 0x130 || code == 0x131; }
