/* Failures, memory and growing buffers. Each call has a fresh instance, so little is ever freed. */
#pragma once
#include "sqlite.h"

typedef unsigned char u8;
typedef unsigned u32;
typedef unsigned long long u64;
typedef long long i64;
typedef _Bool bool;
enum { false, true };
typedef u8 Sixteen __attribute__((vector_size(16), aligned(1), may_alias));
typedef u64 Eight __attribute__((aligned(1), may_alias));
typedef u32 Four __attribute__((aligned(1), may_alias));

#define EXPORT(name) __attribute__((export_name(#name)))
#define INLINE static inline __attribute__((always_inline))
#define RARE(condition) __builtin_expect(!!(condition), 0)

/* The most that a value or a rendered result may have (`valueBytesMax`). */
enum { VALUE_BYTES_MAX = 16 << 20 };
/* Vectors read and write so far beyond the end of an argument or a buffer. */
enum { PADDING = 64 };

typedef struct { u8 *at; u32 length, room; } Bytes;

extern const char *failure;
/* Traps, and leaves the reason for `explain_trap`. */
_Noreturn void fail(const char *why);
_Noreturn void failForMemory(void);
_Noreturn void failForSize(void);

/* The address and length of a value, as an export returns them. */
INLINE u64 resultOf(Bytes bytes) {
  if (bytes.length > VALUE_BYTES_MAX) failForSize();
  return (u64)(u32)bytes.at << 32 | bytes.length;
}

void *memcpy(void *, const void *, size_t), *memset(void *, int, size_t);
u32 lengthOf(const char *text);
void *allocate(u64 bytes);
void *zeroed(u64 bytes);
/* Zeroed memory that is never freed, at a fraction of the cost. */
void *lasting(u32 bytes);

void enlarge(Bytes *bytes, u32 more);
/* The end of the buffer, with room for so many more bytes. */
INLINE u8 *roomFor(Bytes *bytes, u32 more) {
  if (RARE(more > bytes->room - bytes->length)) enlarge(bytes, more);
  return bytes->at + bytes->length;
}
/* Copies in blocks of 16 bytes, so both sides need padding. */
INLINE void copyPadded(u8 *to, const u8 *from, u32 length) {
  u32 at = 0;
  do *(Sixteen *)(to + at) = *(const Sixteen *)(from + at);
  while ((at += 16) < length);
}
INLINE void put(Bytes *bytes, const void *from, u32 length) {
  copyPadded(roomFor(bytes, length + 1), from, length);
  bytes->length += length;
}
INLINE void putByte(Bytes *bytes, u8 byte) {
  *roomFor(bytes, 1) = byte;
  bytes->length++;
}
void putText(Bytes *bytes, const char *text);
void putDecimal(Bytes *bytes, i64 number);

/* Unsigned LEB128. */
INLINE void putCount(Bytes *bytes, u64 count) {
  u8 *to = roomFor(bytes, 10);
  for (; count >= 128; count >>= 7) *to++ = count | 128;
  *to++ = count;
  bytes->length = to - bytes->at;
}
INLINE u64 takeCount(const u8 **from) {
  const u8 *at = *from;
  u64 count = *at & 127;
  for (int shift = 7; *at++ >= 128; shift += 7) count |= (u64)(*at & 127) << shift;
  *from = at;
  return count;
}

INLINE bool isDigit(u8 byte) { return (u8)(byte - '0') < 10; }

INLINE u64 bitsOf(double real) { return (union { double real; u64 bits; }){real}.bits; }
INLINE double realOf(u64 bits) { return (union { u64 bits; double real; }){bits}.real; }
