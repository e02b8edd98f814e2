/* Memory growth, and cheaper versions of the most frequent memory operations. */
#include "system.h"

EXPORT(u32, emscripten_get_heap_max)(void) { return 1 << 28; }

void *reserve;

/* Growing costs a million units of fuel, so take 8 MiB more than needed if possible. */
EXPORT(int, emscripten_resize_heap)(u32 bytes) {
  u32 more = (bytes + 65535ull) / 65536 - __builtin_wasm_memory_size(0);
  if (__builtin_wasm_memory_grow(0, more + 128) != -1 || __builtin_wasm_memory_grow(0, more) != -1) return 1;
  free(reserve);
  reserve = 0;
  return 0;
}

/* The instructions memory.copy and memory.fill cost 300 units of fuel and a call into the host, but
 * most uses are for a few bytes. The linker replaces them with these functions. */
typedef u64 __attribute__((aligned(1))) Wide;
typedef u32 __attribute__((aligned(1))) Narrow;
#define AT(type, base, offset) (*(type *)(base + offset))
EXPORT(void, short_copy)(u8 *to, u8 *from, u32 n) {
  if (n > 32) copy(to, from, n);
  else if (n > 16) {
    u64 a = AT(Wide, from, 0), b = AT(Wide, from, 8), c = AT(Wide, from, n - 16), d = AT(Wide, from, n - 8);
    AT(Wide, to, 0) = a, AT(Wide, to, 8) = b, AT(Wide, to, n - 16) = c, AT(Wide, to, n - 8) = d;
  } else if (n >= 8) {
    u64 a = AT(Wide, from, 0), b = AT(Wide, from, n - 8);
    AT(Wide, to, 0) = a, AT(Wide, to, n - 8) = b;
  } else if (n >= 4) {
    u32 a = AT(Narrow, from, 0), b = AT(Narrow, from, n - 4);
    AT(Narrow, to, 0) = a, AT(Narrow, to, n - 4) = b;
  } else if (n) {
    u8 a = from[0], b = from[n / 2], c = from[n - 1];
    to[0] = a, to[n / 2] = b, to[n - 1] = c;
  }
}
EXPORT(void, short_fill)(u8 *to, u32 byte, u32 n) {
  u64 word = (u8)byte * 0x0101010101010101;
  if (n > 128) __builtin_memset(to, byte, n);
  else if (n >= 8) {
    for (u32 i = 0; i + 8 < n; i += 8) AT(Wide, to, i) = word;
    AT(Wide, to, n - 8) = word;
  } else while (n--) *to++ = byte;
}

/* Pyodide is built without CPython's allocator for small objects. These functions keep freed blocks in
 * lists by size instead. The blocks remain ordinary ones of dlmalloc, so realloc and free accept them. */
enum { CHUNK_MIN = 16, CHUNK_MAX = 1024, CHUNK_OVERHEAD = 4, KEPT_MAX = 128 };
/* A kept block links to the next one, and counts those behind it. */
typedef struct Block { struct Block *next; u32 count; } Block;
static Block *kept[CHUNK_MAX / 8 + 1];

static inline __attribute__((always_inline)) void *allocate(u32 bytes) {
  if (bytes <= CHUNK_MAX - CHUNK_OVERHEAD) {
    Block **list = &kept[(bytes <= CHUNK_OVERHEAD ? CHUNK_MIN : bytes + CHUNK_OVERHEAD + 7) / 8];
    Block *block = *list;
    if (block) return *list = block->next, block;
  }
  return malloc(bytes);
}

static inline __attribute__((always_inline)) void release(Block *block) {
  if (!block) return;
  /* The word before a block has the size of its chunk, and three flags. */
  u32 slot = ((u32 *)block)[-1] / 8;
  if (slot > CHUNK_MAX / 8) return free(block);
  Block *next = kept[slot];
  u32 count = next ? next->count + 1 : 0;
  if (count == KEPT_MAX) return free(block);
  *(kept[slot] = block) = (Block){next, count};
}

EXPORT(void *, PyObject_Malloc)(u32 bytes) { return allocate(bytes); }
EXPORT(void *, PyMem_Malloc)(u32 bytes) { return allocate(bytes); }
EXPORT(void, PyObject_Free)(void *block) { release(block); }
EXPORT(void, PyMem_Free)(void *block) { release(block); }
