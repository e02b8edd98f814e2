/* The arena, buffers that grow in it, and the memory as the command sees it. */
#include "shim.h"

u32 guestPages;
static u32 arena;
/* Released buffers, by the logarithm of their room. Each begins with the address of the next. */
static u8 *released[32];

static u32 arenaStart(void) { return arena ? arena : (u32)setting(); }

u8 *take(u32 length) {
  if ((u64)guestPages * PAGE + length + 16 > arenaStart()) lacksMemory = 1, __builtin_trap();
  arena = (arenaStart() - length) & ~7u;
  return (u8 *)arena;
}

EXPORT(u32, guest_size)(void) { return guestPages; }

EXPORT(u32, guest_grow)(u32 more) {
  if (((u64)guestPages + more) * PAGE > arenaStart()) return lacksMemory = 1, -1;
  guestPages += more;
  return guestPages - more;
}

void release(Bytes *bytes) {
  if (bytes->room) {
    u8 **list = &released[__builtin_ctz(bytes->room)];
    *(u8 **)bytes->at = *list;
    *list = bytes->at;
  }
  *bytes = (Bytes){0};
}

void reserve(Bytes *bytes, u32 length) {
  if (length <= bytes->room) return;
  if (length < bytes->length) length = bytes->length;
  u32 size = length <= 32 ? 5 : 32 - __builtin_clz(length - 1);
  Bytes grown = {released[size], bytes->length, 1u << size};
  if (grown.at) released[size] = *(u8 **)grown.at;
  else grown.at = take(grown.room);
  if (bytes->length) copy(grown.at, bytes->at, bytes->length);
  release(bytes);
  *bytes = grown;
}

void put(Bytes *to, Bytes from) {
  reserve(to, to->length + from.length);
  u8 *at = to->at + to->length;
  to->length += from.length;
  /* memory.copy costs 300 units of fuel, however few the bytes. */
  if (from.length > 24) copy(at, from.at, from.length);
  else for (u32 i = 0; i < from.length; i++) at[i] = from.at[i];
}

void putByte(Bytes *to, u8 byte) {
  reserve(to, to->length + 1);
  to->at[to->length++] = byte;
}

void putNumber(Bytes *to, u32 number) {
  if (number >= 10) putNumber(to, number / 10);
  putByte(to, '0' + number % 10);
}

void putSized(Bytes *to, Bytes from) {
  put(to, (Bytes){(u8 *)&from.length, 4, 0});
  put(to, from);
}

Bytes nextSized(u8 **at) {
  Bytes bytes = {*at + 4, 0, 0};
  __builtin_memcpy(&bytes.length, *at, 4);
  *at += 4 + bytes.length;
  return bytes;
}

int compare(Bytes a, Bytes b) {
  for (u32 i = 0; i < a.length && i < b.length; i++)
    if (a.at[i] != b.at[i]) return a.at[i] - b.at[i];
  return (int)a.length - (int)b.length;
}
