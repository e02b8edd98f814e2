/* The arena, buffers that grow in it, and the memory as the command sees it. */
#include "shim.h"

enum { PAGES_MAX = 4096, SPARE_PAGES_MAX = 384 };

static u32 grownPages, arena;
/* Released buffers, by the logarithm of their room. Each begins with the address of the next. */
static u8 *released[32];

static u32 arenaEnd(void) { return arena ? arena : (u32)setting() + setting()->bytes; }
static u32 least(u32 a, u32 b) { return a < b ? a : b; }

/* Whether the memory reaches `end`. Growing costs a million units of fuel, so it takes more at once. */
static int reaches(u64 end) {
  u32 pages = __builtin_wasm_memory_size(0), needed = (end + PAGE - 1) / PAGE;
  if (needed > PAGES_MAX) return 0;
  if (needed > pages) __builtin_wasm_memory_grow(0, least(needed + 8 + needed / 8, PAGES_MAX) - pages);
  return 1;
}

u8 *take(u32 length) {
  u8 *at = (u8 *)((arenaEnd() + 7) & ~7u);
  if (!reaches((u64)outer(at) + length)) lacksMemory = 1, __builtin_trap();
  arena = (u32)at + length;
  return at;
}

EXPORT(u32, guest_size)(void) { return setting()->guestPages + grownPages; }

/* Moves the shim to a page, and leaves zeros where it was. */
static int moveUp(u32 page) {
  u32 used = arenaEnd() - BASE, by = page * PAGE - outer((u8 *)BASE);
  if (!reaches((u64)page * PAGE + used)) return 0;
  copy((u8 *)BASE + by, (u8 *)BASE, used);
  set_shift(shift() + by);
  clear((u8 *)BASE - by, least(by, used));
  return 1;
}

EXPORT(u32, guest_grow)(u32 more) {
  u32 pages = guest_size(), wanted = pages + more;
  int fits = (u64)pages + more <= setting()->guestPagesMax;
  /* The more there is to move, the further, so that moving stays a small part of the work. */
  u32 spare = least(wanted / 2 + (arenaEnd() - BASE) / (PAGE / 8), SPARE_PAGES_MAX);
  if (fits && wanted * PAGE > outer((u8 *)BASE))
    fits = moveUp(wanted + spare) || moveUp(wanted + spare / 8) || moveUp(wanted);
  if (!fits) return lacksMemory = 1, -1;
  grownPages += more;
  return pages;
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
