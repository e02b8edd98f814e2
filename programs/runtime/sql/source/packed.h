/* The cells in the pieces of a stage. The first byte gives the type, and usually the length. */
#pragma once
#include "cell.h"

/* NULL is 0. An integer is its number of bytes, 1 to 8, and those bytes. So is the number of hundredths
 * in a real, with PACKED_CENTS added. A long text and a blob have four bytes for their length. */
enum { PACKED_CENTS = 8, PACKED_REAL = 16, PACKED_LONG_TEXT, PACKED_BLOB, PACKED_TEXT = 32, PACKED_SMALL = 128 };

INLINE const u8 *skipPacked(const u8 *at) {
  u32 tag = *at++;
  if (tag - 1 < PACKED_REAL) return at + 1 + ((tag - 1) & 7);
  if (tag - PACKED_TEXT < PACKED_SMALL - PACKED_TEXT) return at + tag - PACKED_TEXT;
  return RARE(tag - PACKED_LONG_TEXT < 2) ? at + 4 + *(const Four *)at : at;
}

INLINE Cell unpackCell(const u8 *at) {
  u32 tag = *at++;
  if (tag - 1 < PACKED_REAL - 1) {
    u32 unused = -8 * tag & 63;
    i64 number = (i64)(*(const Eight *)at << unused) >> unused;
    return tag <= PACKED_CENTS ? integerCell(number) : realCell(number / 100.0);
  }
  if (tag >= PACKED_SMALL) return integerCell(tag - PACKED_SMALL);
  if (tag >= PACKED_TEXT) return textCell(at, tag - PACKED_TEXT);
  if (tag == PACKED_REAL) return realCell(realOf(*(const Eight *)at));
  if (tag == PACKED_LONG_TEXT) return textCell(at + 4, *(const Four *)at);
  return tag == PACKED_BLOB ? (Cell){BLOB, *(const Four *)at, .bytes = at + 4} : (Cell){0};
}

INLINE void packNumber(Bytes *out, u32 tag, u64 bits, u32 bytes) {
  u8 *to = roomFor(out, 9);
  *to = tag;
  *(Eight *)(to + 1) = bits;
  out->length += 1 + bytes;
}

INLINE void packInteger(Bytes *out, u32 base, i64 number) {
  u32 bytes = (72 - __builtin_clzll((number ^ number >> 63) | 1)) / 8;
  packNumber(out, base + bytes, number, bytes);
}

INLINE void packCell(Bytes *out, const Cell *cell) {
  if (cell->type == INTEGER) {
    if ((u64)cell->integer < 128) putByte(out, PACKED_SMALL + cell->integer);
    else packInteger(out, 0, cell->integer);
  } else if (cell->type == REAL) {
    i64 cents = __builtin_fabs(cell->real) < 1e13 ? __builtin_rint(cell->real * 100) : 0;
    if (bitsOf(cents / 100.0) == bitsOf(cell->real)) packInteger(out, PACKED_CENTS, cents);
    else packNumber(out, PACKED_REAL, bitsOf(cell->real), 8);
  } else if (cell->type == NONE) putByte(out, 0);
  else {
    u32 bytes = bytesOf(cell);
    if (cell->type == TEXT && bytes < PACKED_SMALL - PACKED_TEXT) putByte(out, PACKED_TEXT + bytes);
    else packNumber(out, cell->type == TEXT ? PACKED_LONG_TEXT : PACKED_BLOB, bytes, 4);
    put(out, cell->bytes, bytes);
  }
}
