/* The keeper: takes the place of map, combine and render in a program whose result is a listing.
 *
 * node/engines/outputs/link.ts appends this code to the program, whose memory it shares. So it has neither
 * data nor a stack: what it needs, it takes from the program's `anw_alloc`.
 *
 * A value is a byte, 1 if it has the contents of its files, and the files in the order of their paths.
 * It has them as long as they fit, which depends on the set of files alone: so `combine` is lawful. */
typedef unsigned char u8;
typedef unsigned int u32;
typedef unsigned long long u64;
typedef u32 Word __attribute__((aligned(1)));

#define EXPORT(type, name) __attribute__((export_name(#name))) type name
#define LINKED(type, name) __attribute__((import_module("link"), import_name(#name))) type name
#define copy __builtin_memmove
#define PUT(to, text) _Pragma("unroll") for (u32 i = 0; i < sizeof text - 1; i++) *(volatile u8 *)to++ = text[i]

#include "sha256.h"

LINKED(u8 *, inner_alloc)(u32 length);
LINKED(u64, inner_map)(u8 *parameters, u32 parametersLength, u8 *item, u32 itemLength);
LINKED(u64, inner_render)(u8 *parameters, u32 parametersLength, u8 *value, u32 length);
/* Sets what `explain_trap` returns. */
LINKED(void, explain)(u64 text);

enum { VALUE_MAX = 16 << 20, SHOWN_MAX = 200 };

/* Its content, if the value has it, follows the path. */
typedef struct __attribute__((packed)) { u32 item, size; Word digest[8]; u32 pathLength; u8 path[]; } File;

static u64 between(u8 *from, u8 *to) { return (u64)(u32)from << 32 | (to - from); }
static u8 *append(u8 *to, const u8 *from, u32 length) { return (u8 *)copy(to, from, length) + length; }
static u32 lengthOf(File *file, u32 isWhole) { return sizeof(File) + file->pathLength + (isWhole ? file->size : 0); }
static File *after(File *file, u32 isWhole) { return (File *)((u8 *)file + lengthOf(file, isWhole)); }

static __attribute__((noinline)) void refuseBeyond(u32 length) {
  if (length <= VALUE_MAX) return;
  u8 *text = inner_alloc(128), *to = text;
  PUT(to, "the files of an item, or the names of all files, have more than 16 MiB");
  explain(between(text, to));
  __builtin_trap();
}

static _Noreturn void failTwice(File *file) {
  u8 *text = inner_alloc(SHOWN_MAX + 128), *to = text;
  PUT(to, "`");
  to = append(to, file->path, file->pathLength < SHOWN_MAX ? file->pathLength : SHOWN_MAX);
  PUT(to, "` is written twice: give each output a name of its own");
  explain(between(text, to));
  __builtin_trap();
}

static int compare(File *a, File *b) {
  for (u32 i = 0; i < a->pathLength && i < b->pathLength; i++)
    if (a->path[i] != b->path[i]) return a->path[i] - b->path[i];
  return (int)a->pathLength - (int)b->pathLength;
}

static u32 sixBits(u8 sign) {
  return sign >= 'a' ? sign - 'a' + 26 : sign >= 'A' ? sign - 'A' : sign >= '0' ? sign - '0' + 52 : sign == '+' ? 62 : 63;
}

static u8 *appendDecoded(u8 *to, const u8 *from, u32 length) {
  for (u32 i = 0, bits = 0; i < length && from[i] != '='; i++) {
    bits = bits << 6 | sixBits(from[i]);
    if (i % 4) *to++ = bits >> (6 - i % 4 * 2);
  }
  return to;
}

/* Reads `==> PATH (N bytes) <==` or `==> PATH (N bytes, base64) <==`, and what follows. Returns its end. */
static u8 *readListed(File *file, u8 *at, u8 *room) {
  u8 *end = at, *open;
  while (*end != '\n') end++;
  for (open = end; *open != '(';) open--;
  u32 length = 0;
  for (u8 *digit = open + 1; *digit != ' '; digit++) length = length * 10 + *digit - '0';
  file->pathLength = open - at - 5;
  u8 *content = append(file->path, at + 4, file->pathLength);
  u32 isCoded = end[-6] == '4';
  file->size = (isCoded ? appendDecoded(content, end + 1, length) : append(content, end + 1, length)) - content;
  sha256(file->digest, content, file->size, room);
  return end + length + 2;
}

static void sort(File **files, u32 count) {
  for (u32 gap = count / 2; gap; gap = gap == 2 ? 1 : gap * 5 / 11)
    for (u32 i = gap; i < count; i++) {
      File *file = files[i];
      u32 to = i;
      for (; to >= gap && compare(files[to - gap], file) > 0; to -= gap) files[to] = files[to - gap];
      files[to] = file;
    }
}

/* An item begins with its index. */
EXPORT(u64, anw_map)(u8 *parameters, u32 parametersLength, u8 *item, u32 itemLength) {
  u32 index = 0;
  for (u32 i = 0; i < itemLength && (u8)(item[i] - '0') < 10; i++) index = index * 10 + item[i] - '0';
  u64 made = inner_map(parameters, parametersLength, item, itemLength);
  if ((u32)made == 0) return 0;
  u64 listing = inner_render(parameters, parametersLength, (u8 *)(u32)(made >> 32), made);
  u8 *at = (u8 *)(u32)(listing >> 32), *end = at + (u32)listing;
  /* A file takes 21 bytes of a listing or more, and at most 24 more of a value. Most items make one. */
  u32 countMax = (u32)listing / 21, count = 0, isSorted = 1;
  u8 *room = inner_alloc(128), *value = inner_alloc(1 + (u32)listing + 24 * countMax);
  File *file = (File *)(value + 1), *last = 0;
  for (; at < end; last = file, file = after(file, 1), count++) {
    at = readListed(file, at, room);
    file->item = index;
    if (last && compare(last, file) > 0) isSorted = 0;
  }
  u32 length = (u8 *)file - value;
  refuseBeyond(length);
  if (!isSorted) {
    File **files = (File **)inner_alloc(4 * count);
    file = (File *)(value + 1);
    for (u32 i = 0; i < count; i++, file = after(file, 1)) files[i] = file;
    sort(files, count);
    value = inner_alloc(length);
    u8 *to = value + 1;
    for (u32 i = 0; i < count; i++) to = append(to, (u8 *)files[i], lengthOf(files[i], 1));
  }
  *value = 1;
  return between(value, value + length);
}

/* Appends the files from `from` up to `end`. */
static u8 *appendFiles(u8 *to, File *from, File *end, u32 areWhole, u32 isWhole) {
  if (areWhole == isWhole) return append(to, (u8 *)from, (u8 *)end - (u8 *)from);
  for (; from < end; from = after(from, 1)) to = append(to, (u8 *)from, lengthOf(from, 0));
  return to;
}

/* The first file that does not sort before `bound`. Folds mostly append, so the last one is tried first. */
static File *skipBelow(File *file, File *last, File *bound, u32 isWhole) {
  if (compare(last, bound) < 0) return after(last, isWhole);
  while (compare(file, bound) < 0) file = after(file, isWhole);
  return file;
}

static File *lastOf(u8 *value, u32 length) {
  File *last = (File *)(value + 1);
  for (File *next; (u8 *)(next = after(last, *value)) < value + length;) last = next;
  return last;
}

/* Equal files at one path are one file, of the lower item. */
EXPORT(u64, anw_combine)(u8 *a, u32 aLength, u8 *b, u32 bLength) {
  u32 isWhole = *a & *b;
  u8 *value = inner_alloc(aLength + bLength), *to = value + 1;
  File *x = (File *)(a + 1), *xLast = lastOf(a, aLength), *y = (File *)(b + 1), *yLast = lastOf(b, bLength);
  while (x <= xLast && y <= yLast) {
    int order = compare(x, y);
    File *from = order < 0 ? x : y;
    if (order < 0) to = appendFiles(to, from, x = skipBelow(x, xLast, y, *a), *a, isWhole);
    else if (order > 0) to = appendFiles(to, from, y = skipBelow(y, yLast, x, *b), *b, isWhole);
    else {
      for (u32 i = 0; i < 8; i++)
        if (x->digest[i] != y->digest[i]) failTwice(x);
      to = append(to, (u8 *)(x->item < y->item ? x : y), lengthOf(x, isWhole));
      x = after(x, *a), y = after(y, *b);
    }
  }
  to = appendFiles(to, x, (File *)(a + aLength), *a, isWhole);
  to = appendFiles(to, y, (File *)(b + bLength), *b, isWhole);
  if (isWhole && to - value > VALUE_MAX) {
    File *files = (File *)(value + 1), *end = (File *)to;
    value = inner_alloc(to - value), isWhole = 0;
    to = appendFiles(value + 1, files, end, 1, 0);
  }
  refuseBeyond(to - value);
  *value = isWhole;
  return between(value, to);
}

static u8 *appendNumber(u8 *to, u32 number) {
  if (number >= 10) to = appendNumber(to, number / 10);
  *to = '0' + number % 10;
  return to + 1;
}

/* A listing, or without the contents the lines of `sha256sum`. */
EXPORT(u64, anw_render)(u8 *parameters, u32 parametersLength, u8 *value, u32 length) {
  if (length == 0) return 0;
  u8 *text = inner_alloc(*value ? length : 2 * length), *to = text;
  for (File *file = (File *)(value + 1); (u8 *)file < value + length; file = after(file, *value)) {
    if (*value) {
      PUT(to, "==> ");
      to = append(to, file->path, file->pathLength);
      PUT(to, " (");
      to = appendNumber(to, file->size);
      PUT(to, " bytes) <==\n");
      to = append(to, file->path + file->pathLength, file->size);
    } else {
      for (u32 i = 0; i < 64; i++) {
        u8 digit = ((u8 *)file->digest)[i / 2] >> (i % 2 ? 0 : 4) & 15;
        *to++ = digit + (digit < 10 ? '0' : 'a' - 10);
      }
      PUT(to, "  ");
      to = append(to, file->path, file->pathLength);
    }
    *to++ = '\n';
  }
  refuseBeyond(to - text);
  return between(text, to);
}
