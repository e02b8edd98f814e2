/*
 * What the encoder uses of the pinned QuickJS (2025-09-13, 32 bits): a few functions, and the layout of its
 * values. After an upgrade of the engine, compare each type here with the one that its comment names.
 */
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* JSString. A narrow string has one byte of Latin-1 for each character. */
typedef struct {
  int32_t references;
  uint32_t length : 31, isWide : 1;
  uint32_t hash : 30, atomKind : 2;
  uint32_t next;
  uint8_t characters[];
} String;
enum { ATOM_STRING = 1 };

/* JSValue. Tags outside the range of TAG_FIRST to TAG_LAST are the upper half of a shifted float. */
typedef union {
  struct {
    union {
      int32_t integer;
      const String *string;
      const struct Object *object;
    };
    int32_t tag;
  };
  uint64_t bits;
} Value;
enum {
  TAG_FIRST = -9,
  TAG_STRING = -7,
  TAG_OBJECT = -1,
  TAG_INTEGER = 0,
  TAG_BOOLEAN = 1,
  TAG_NULL = 2,
  TAG_UNDEFINED = 3,
  TAG_LAST = 7,
};
#define FLOAT_SHIFT (0x7ff8000aull << 32)

/* JSShapeProperty. The atom is 0 if the property was deleted, and negative if its name is an index. */
typedef struct {
  uint32_t next : 26, isConfigurable : 1, isWritable : 1, isEnumerable : 1, isLength : 1, kind : 2;
  int32_t atom;
} Property;
enum { PROPERTY_DATA = 0 };

/* JSShape */
typedef struct {
  uint32_t unused[8], propertyCount, deletedCount, next;
  const struct Object *prototype;
  Property properties[];
} Shape;

/* JSObject. Only an array has items. A sparse or frozen one keeps them as properties instead. */
typedef struct Object {
  uint16_t header[3], class;
  uint32_t unused[3];
  const Shape *shape;
  const Value *values;
  uint32_t padding, capacity;
  const Value *items;
  uint32_t itemCount;
} Object;
enum { CLASS_OBJECT = 1, CLASS_ARRAY = 2 };

/* JSRuntime */
typedef struct {
  uint32_t unused[14];
  const String **atoms;
} Runtime;

/* JSContext */
typedef struct {
  uint32_t header[4];
  const Runtime *runtime;
} Context;

void *malloc(size_t length);
void free(void *start);
const char *QTS_GetString(Context *context, const Value *value);
void QTS_FreeCString(Context *context, const char *text);
Value *QTS_NewString(Context *context, const char *text);
