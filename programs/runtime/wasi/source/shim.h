/* The shim: WASI preview 1 inside a program, and the ABI around a command.
 *
 * node/wasi/link.ts appends this code to a command. The command has the memory from 0 up, without a
 * gap, as many count on that. Above it lie the shim's data, its stack, the Setting and an arena.
 * When the command grows into them, they move up. The shim does not notice: its addresses begin at
 * BASE, and the linker adds `shift` to each one that it reads or writes. */
#pragma once
#pragma GCC visibility push(hidden)

typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;
typedef long long i64;

#define EXPORT(type, name) __attribute__((export_name(#name))) type name
#define LINKED(type, name) __attribute__((import_module("link"), import_name(#name))) type name
#define copy __builtin_memmove
#define clear(at, length) __builtin_memset(at, 0, length)
#define TEXT(literal) ((Bytes){(u8 *)literal, sizeof literal - 1, 0})

enum { BASE = 1 << 30, PAGE = 65536, VALUE_MAX = 16 << 20 };
enum { CONCAT, SUM, JSON, FILES };

/* With a room of 0 the bytes belong to another, and are copied before they are changed. */
typedef struct { u8 *at; u32 length, room; } Bytes;

typedef struct {
  u32 bytes, guestPages, guestPagesMax, combiner, isEach, fileCount;
  u8 okStatuses[32];
  /* Each behind its length: the extension, the names of the files, their contents. */
  u8 rest[];
} Setting;

LINKED(Setting *, setting)(void);
LINKED(u32, shift)(void);
LINKED(void, set_shift)(u32 shift);
LINKED(void, guest_start)(void);
/* Makes every function of the command return to its caller. */
LINKED(void, guest_leave)(void);

/* memory.c */
u8 *take(u32 length);
void reserve(Bytes *bytes, u32 length);
void release(Bytes *bytes);
void put(Bytes *to, Bytes from);
void putByte(Bytes *to, u8 byte);
void putNumber(Bytes *to, u32 number);
void putSized(Bytes *to, Bytes from);
Bytes nextSized(u8 **at);
int compare(Bytes a, Bytes b);
static inline Bytes span(const u8 *from, const u8 *to) { return (Bytes){(u8 *)from, to - from, 0}; }
/* An address of the command or the host as the shim's, and back. Stubs do that for calls of WASI. */
static inline u8 *inner(u32 address) { return (u8 *)(address - shift()); }
static inline u32 outer(u8 *at) { return (u32)at + shift(); }
static inline u64 result(Bytes bytes) { return bytes.length ? (u64)outer(bytes.at) << 32 | bytes.length : 0; }

/* failure.c */
extern u8 lacksMemory;
void keepError(Bytes text);
void say(Bytes text);
void sayNumber(u32 number);
void sayQuoted(Bytes text);
_Noreturn void fail(Bytes text);
_Noreturn void failTooLarge(void);

/* files.c */
/* Free bytes before the standard output, so that it becomes an entry of CONCAT without a copy. */
enum { OUTPUT_HEAD = 16 };
enum { PIPE = 0, FOLDER = 3, REGULAR = 4 };
typedef struct Node {
  Bytes name, data;
  /* A removed node has no parent. The children are in the order of `place`. */
  struct Node *parent, *first, *last, *next;
  u64 accessed, modified;
  u32 place, opened;
  u8 type, isWritten;
} Node;
extern Node root;
Bytes writtenOutput(void);
void openStandardFiles(Bytes input);
void addFile(Bytes path, Bytes content);
u32 readableBytes(u32 fd, u64 *count);

/* process.c */
enum {
  BADF = 8, EXIST = 20, FBIG = 22, INVAL = 28, ISDIR = 31, MFILE = 33, NAMETOOLONG = 37, NOENT = 44,
  NOTDIR = 54, NOTEMPTY = 55, NOTSOCK = 57, NOTSUP = 58, SPIPE = 70, NOTCAPABLE = 76
};
u64 now(void);
void runCommand(Bytes parameters, Bytes item, Bytes path);
Bytes withoutExtension(Bytes path);

/* decimal.c */
int putDecimal(Bytes *to, Bytes text);
void putSum(Bytes *to, Bytes a, Bytes b);

/* value.c: a value is a list of entries, each a key and a payload, in the order of the keys. */
void addEntry(Bytes key, Bytes payload);
Bytes sortedEntries(void);
void merge(Bytes *out, Bytes a, Bytes b);
void putIndex(Bytes *key, u32 index);
/* The first byte of a payload under SUM and JSON. */
enum { NUMBER = '#', WORD = '=', NOTHING = 'n', OBJECT = '{', ARRAY = '[' };

/* json.c */
void addJson(Bytes text, u32 index);
void renderJson(Bytes *out, Bytes value);
