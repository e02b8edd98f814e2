/* Integers, copies and checksums of bytes, and the memory of one call. */
typedef unsigned char u8;
typedef unsigned u32;
typedef unsigned long long u64;
typedef _Bool bool;
typedef u32 Unaligned32 __attribute__((aligned(1), may_alias));
typedef u8 Bytes __attribute__((vector_size(16), aligned(1), may_alias));
typedef u32 Words __attribute__((vector_size(16), aligned(1), may_alias));
typedef signed char Mask __attribute__((vector_size(16)));

#define EXPORT(name) __attribute__((export_name(#name)))
#define IMPORT(name) __attribute__((import_module("host"), import_name(#name)))
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))

enum {
  KiB = 1024,
  MiB = 1024 * KiB,
  /* Every buffer ends with these bytes, because `copy` writes whole vectors. */
  spareBytes = 16,
  /* Equal to `inputBytesMax` in kernel.ts. The longest valid line has about half as many bytes. */
  inputBytesMax = 32 * KiB,
};

/* Ends the call without a result. The host then uses the reference. */
IMPORT(decline) _Noreturn void decline(void);

static void require(bool condition) {
  if (!condition) decline();
}

/* Stored numbers are big-endian. */
static u32 get16(const u8 *at) { return at[0] << 8 | at[1]; }
static u32 get32(const u8 *at) { return __builtin_bswap32(*(const Unaligned32 *)at); }
static u64 get48(const u8 *at) { return (u64)get16(at) << 32 | get32(at + 2); }
static void put16(u8 *at, u32 value) { at[0] = value >> 8, at[1] = value; }
static void put32(u8 *at, u32 value) { *(Unaligned32 *)at = __builtin_bswap32(value); }
static void put48(u8 *at, u64 value) { put16(at, value >> 32), put32(at + 2, value); }

/* Returns the end of the copy, and may overwrite the 15 bytes after it. */
static u8 *copy(u8 *to, const u8 *from, u32 length) {
#pragma nounroll
  for (u32 at = 0; at < length; at += 16) *(Bytes *)(to + at) = *(const Bytes *)(from + at);
  return to + length;
}

static bool isSame(const u8 *a, const u8 *b, u32 length) {
  for (u32 at = 0; at < length; at++)
    if (a[at] != b[at]) return 0;
  return 1;
}

/* The first byte that is `a` or `b`, or else `end`. */
static const u8 *seek(const u8 *at, const u8 *end, u8 a, u8 b) {
  for (; at < end; at += 16) {
    Bytes bytes = *(const Bytes *)at;
    u32 found = __builtin_wasm_bitmask_i8x16((Mask)((bytes == a) | (bytes == b)));
    if (found) return MIN(end, at + __builtin_ctz(found));
  }
  return end;
}

/* Each call starts with an empty arena. */
static _Alignas(8) u8 arena[8 * MiB];
static u32 arenaBytes;

static void *allocate(u32 length) {
  u8 *start = arena + arenaBytes;
  arenaBytes += (length + spareBytes + 7) & ~7;
  require(arenaBytes <= sizeof arena);
  return start;
}

/* The CRC-32 of zlib, by the method "slicing-by-16". */
static u32 crcTables[16][256];

static void fillCrcTables(void) {
  for (u32 table = 0; table < 16; table++)
    for (u32 byte = 0; byte < 256; byte++) {
      u32 crc = table == 0 ? byte : crcTables[table - 1][byte];
      for (u32 bit = 0; bit < 8; bit++) crc = crc >> 1 ^ (crc & 1 ? 0xedb88320 : 0);
      crcTables[table][byte] = crc;
    }
}

static u32 crcOfWord(u32 word, u32 laterBytes) {
  return crcTables[laterBytes + 3][word & 255] ^ crcTables[laterBytes + 2][word >> 8 & 255] ^
         crcTables[laterBytes + 1][word >> 16 & 255] ^ crcTables[laterBytes][word >> 24];
}

static u32 crc32(const u8 *at, const u8 *end) {
  u32 crc = ~0u;
  for (; end - at >= 16; at += 16) {
    const Unaligned32 *words = (const Unaligned32 *)at;
    crc = crcOfWord(words[3], 0) ^ crcOfWord(words[2], 4) ^ crcOfWord(words[1], 8) ^
          crcOfWord(words[0] ^ crc, 12);
  }
  for (; at < end; at++) crc = crc >> 8 ^ crcTables[0][(crc ^ *at) & 255];
  return ~crc;
}
