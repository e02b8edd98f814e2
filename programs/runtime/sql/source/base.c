/* The little of a C library that the engine needs. */
#include "base.h"

const char *failure = "";

void fail(const char *why) {
  failure = why;
  __builtin_trap();
}

void failForMemory(void) { fail("the query needs more than 256 MiB of memory"); }

void failForSize(void) {
  fail("the rows or groups of the query take more than 16 MiB; "
       "select less with WHERE or LIMIT, or use fewer groups or distinct values");
}

/* `no_builtin` keeps the compiler from replacing these loops by calls of themselves. */
__attribute__((no_builtin)) void *memcpy(void *to, const void *from, size_t length) {
  size_t at = 0;
  for (; at + 16 <= length; at += 16) *(Sixteen *)(to + at) = *(const Sixteen *)(from + at);
  for (; at < length; at++) ((u8 *)to)[at] = ((const u8 *)from)[at];
  return to;
}

__attribute__((no_builtin)) void *memset(void *to, int byte, size_t length) {
  size_t at = 0;
  for (; at + 16 <= length; at += 16) *(Sixteen *)(to + at) = (Sixteen){0} + (u8)byte;
  for (; at < length; at++) ((u8 *)to)[at] = byte;
  return to;
}

u32 lengthOf(const char *text) {
  u32 length = 0;
  while (text[length]) length++;
  return length;
}

void *allocate(u64 bytes) {
  void *at = bytes >> 31 ? 0 : malloc(bytes + PADDING);
  if (!at) failForMemory();
  return at;
}

void *zeroed(u64 bytes) { return memset(allocate(bytes), 0, bytes); }

void *lasting(u32 bytes) {
  enum { BLOCK = 16 << 10 };
  static u8 *next;
  static u32 left;
  bytes = (bytes + 7) & ~7u;
  if (RARE(bytes > left)) {
    if (bytes > BLOCK / 4) return zeroed(bytes);
    next = zeroed(left = BLOCK);
  }
  left -= bytes;
  return (next += bytes) - bytes;
}

void enlarge(Bytes *bytes, u32 more) {
  u64 room = (u64)bytes->length + bytes->length / 2 + more + 64;
  bytes->at = room >> 31 ? 0 : realloc(bytes->at, room + PADDING);
  if (!bytes->at) failForMemory();
  bytes->room = room;
}

void putText(Bytes *bytes, const char *text) { put(bytes, text, lengthOf(text)); }

void putDecimal(Bytes *bytes, i64 number) {
  u8 digits[20 + 32];
  u32 at = 20;
  u64 rest = number < 0 ? -(u64)number : (u64)number;
  do digits[--at] = '0' + rest % 10;
  while (rest /= 10);
  if (number < 0) putByte(bytes, '-');
  put(bytes, digits + at, 20 - at);
}
