/* The system layer of the Python engine: what Emscripten's JavaScript does for CPython, over WASI.
 * An export fills the import of that name, or replaces Pyodide's own function. An export wasi_NAME fills
 * Pyodide's WASI import NAME. Emscripten and WASI use the same error numbers. */
typedef unsigned char u8;
typedef unsigned int u32;
typedef unsigned long long u64;
typedef long long i64;
typedef struct { u8 *at; u32 length; } Part;
typedef struct Object Object;

#define EXPORT(type, name) __attribute__((export_name(#name), visibility("default"))) type name
#define WASI(type, name) __attribute__((import_module("wasi_snapshot_preview1"), import_name(#name))) type w_##name
/* The linker provides these. Each copies from one passive data segment. */
#define SEGMENT(name) __attribute__((import_module("link"), import_name(#name))) void name(void *to, u32 from, u32 length)
#define copy __builtin_memmove

WASI(u32, fd_write)(u32, Part *, u32, u32 *);

void *malloc(unsigned long);
void free(void *);
unsigned long strlen(const char *);
int strcmp(const char *, const char *);

#pragma GCC visibility push(hidden)
/* Only scripts have WASI. Programs and the build have no files except the zip archives. */
extern u8 hasWasi;
/* The number of parameters of each function, by its pointer. */
extern u8 *arities;
/* A block that is freed when memory first runs out, so that the MemoryError can be reported. */
extern void *reserve;
/* Writes to standard error. */
void say(const void *text, u32 length);
/* Fails the item with a message. */
_Noreturn void stop(const char *message);
/* Without WASI, random numbers depend on these two arguments of the call. */
void seedRandom(Part a, Part b);
#pragma GCC visibility pop
