/*
 * Writes plain data as JSON with sorted fields, directly from the engine's memory.
 *
 * `../values.js` defines which values a table accepts. This is its fast path: it either returns the same
 * text, or *declines*. It declines every flaw, and also getters, proxies, frozen arrays, names that are
 * indexes, and long strings that are still in pieces. It runs no JavaScript, so declining has no effect.
 *
 * Each `write` function returns the new end of the text, or NULL to decline.
 */
#include "quickjs.h"

#define NUMBER_MAX 9007199254740991.0
/* The fields of an object and of the objects around it. More are declined, to save memory. */
#define FIELD_COUNT_MAX 1024
/* The limit is checked before each value and character. This holds a number and 32 closing brackets. */
#define SPARE_BYTES 128

typedef struct {
  const String *name;
  const Value *value;
} Field;

typedef struct {
  Context *context;
  const Object *objectPrototype;
  const Object *arrayPrototype;
  const char *limit;
  Field fields[FIELD_COUNT_MAX];
  char text[];
} Encoder;

typedef uint64_t __attribute__((aligned(1))) Word;
#define EACH_BYTE(byte) (0x0101010101010101ull * (byte))
#define WRITE_LITERAL(to, text) ((char *)__builtin_memcpy(to, text, sizeof text) + sizeof text - 1)

static uint32_t unitAt(const String *string, uint32_t at) {
  return string->isWide ? ((const uint16_t *)string->characters)[at] : string->characters[at];
}

/* Whether eight characters are ASCII and need no escape. A subtraction borrows only if one is not. */
static bool isVerbatim(uint64_t word) {
  uint64_t controls = word - EACH_BYTE(' ');
  uint64_t quotes = (word ^ EACH_BYTE('"')) - EACH_BYTE(1);
  uint64_t backslashes = (word ^ EACH_BYTE('\\')) - EACH_BYTE(1);
  return ((word | controls | quotes | backslashes) & EACH_BYTE(0x80)) == 0;
}

static char *writeControl(char *to, uint32_t code) {
  if (code == '\b') return WRITE_LITERAL(to, "\\b");
  if (code == '\t') return WRITE_LITERAL(to, "\\t");
  if (code == '\n') return WRITE_LITERAL(to, "\\n");
  if (code == '\f') return WRITE_LITERAL(to, "\\f");
  if (code == '\r') return WRITE_LITERAL(to, "\\r");
  to = WRITE_LITERAL(to, "\\u00");
  *to++ = '0' + code / 16;
  *to++ = "0123456789abcdef"[code % 16];
  return to;
}

static char *writeCharacter(char *to, uint32_t code) {
  if (code < ' ') return writeControl(to, code);
  if (code < 0x80) {
    if (code == '"' || code == '\\') *to++ = '\\';
    *to++ = code;
    return to;
  }
  int following = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  *to++ = (0xff80 >> following) | (code >> 6 * following);
  while (following-- > 0) *to++ = 0x80 | ((code >> 6 * following) & 0x3f);
  return to;
}

static char *writeString(char *to, const String *string, const char *limit) {
  uint32_t length = string->length;
  if ((ptrdiff_t)length > limit - to) return NULL;
  *to++ = '"';
  uint32_t at = 0;
  if (!string->isWide)
    for (; at + sizeof(Word) <= length; at += sizeof(Word), to += sizeof(Word)) {
      Word word = *(const Word *)(string->characters + at);
      if (!isVerbatim(word)) break;
      *(Word *)to = word;
    }
  while (at < length) {
    if (to > limit) return NULL;
    uint32_t code = unitAt(string, at++);
    if (code >= 0xd800 && code < 0xe000) {
      uint32_t low = at < length ? unitAt(string, at++) : 0;
      bool isPair = code < 0xdc00 && low >= 0xdc00 && low < 0xe000;
      if (!isPair) return NULL;
      code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    to = writeCharacter(to, code);
  }
  *to++ = '"';
  return to;
}

static char *writeInteger(char *to, int64_t integer) {
  if (integer < 0) *to++ = '-';
  uint64_t rest = integer < 0 ? -integer : integer;
  char *end = to + 1;
  for (uint64_t power = 10; power <= rest; power *= 10) end++;
  for (char *digit = end; digit > to; rest /= 10) *--digit = '0' + rest % 10;
  return end;
}

static char *writeFloat(char *to, const Value *value, Context *context) {
  double number = __builtin_bit_cast(double, value->bits + FLOAT_SHIFT);
  if (!(__builtin_fabs(number) <= NUMBER_MAX)) return NULL;
  if (number == __builtin_trunc(number)) return writeInteger(to, number);
  const char *digits = QTS_GetString(context, value);
  if (digits == NULL) return NULL;
  for (const char *digit = digits; *digit != 0; digit++) *to++ = *digit;
  QTS_FreeCString(context, digits);
  return to;
}

static bool isBefore(const String *a, const String *b) {
  for (uint32_t at = 0; at < a->length && at < b->length; at++)
    if (unitAt(a, at) != unitAt(b, at)) return unitAt(a, at) < unitAt(b, at);
  return a->length < b->length;
}

/* Shellsort, with the gaps 1, 4, 13 and so on. Most objects are small or already sorted. */
static void sort(Field *fields, uint32_t count) {
  uint32_t gap = 1;
  while (9 * gap < count) gap = 3 * gap + 1;
  for (; gap > 0; gap /= 3)
    for (uint32_t next = gap; next < count; next++) {
      Field field = fields[next];
      uint32_t at = next;
      for (; at >= gap && isBefore(field.name, fields[at - gap].name); at -= gap)
        fields[at] = fields[at - gap];
      fields[at] = field;
    }
}

/* `levels` is how deep the value may be, and `fields` is the unused part of the encoder's fields. */
static char *writeValue(char *to, const Value *value, Encoder *encoder, int levels, Field *fields);

static char *writeArray(char *to, const Object *array, Encoder *encoder, int levels, Field *fields) {
  // The first property is `length`.
  bool hasOnlyItems = array->shape->propertyCount == 1 && array->values[0].tag == TAG_INTEGER &&
                      array->values[0].integer == array->itemCount;
  if (!hasOnlyItems || array->shape->prototype != encoder->arrayPrototype) return NULL;
  *to++ = '[';
  for (uint32_t at = 0; at < array->itemCount; at++) {
    if (at > 0) *to++ = ',';
    to = writeValue(to, &array->items[at], encoder, levels - 1, fields);
    if (to == NULL) return NULL;
  }
  *to++ = ']';
  return to;
}

static char *writeObject(char *to, const Object *object, Encoder *encoder, int levels, Field *fields) {
  const Shape *shape = object->shape;
  if (shape->prototype != encoder->objectPrototype && shape->prototype != NULL) return NULL;
  if (shape->propertyCount > encoder->fields + FIELD_COUNT_MAX - fields) return NULL;
  uint32_t count = 0;
  for (uint32_t at = 0; at < shape->propertyCount; at++) {
    Property property = shape->properties[at];
    if (property.atom == 0) continue;
    if (property.atom < 0 || !property.isEnumerable || property.kind != PROPERTY_DATA) return NULL;
    Field field = {encoder->context->runtime->atoms[property.atom], &object->values[at]};
    if (field.name->atomKind != ATOM_STRING) return NULL;
    if (field.value->tag != TAG_UNDEFINED) fields[count++] = field;
  }
  sort(fields, count);
  *to++ = '{';
  for (uint32_t at = 0; at < count; at++) {
    if (at > 0) *to++ = ',';
    to = writeString(to, fields[at].name, encoder->limit);
    if (to == NULL) return NULL;
    *to++ = ':';
    to = writeValue(to, fields[at].value, encoder, levels - 1, fields + count);
    if (to == NULL) return NULL;
  }
  *to++ = '}';
  return to;
}

static char *writeValue(char *to, const Value *value, Encoder *encoder, int levels, Field *fields) {
  if (to > encoder->limit) return NULL;
  if (value->tag < TAG_FIRST || value->tag > TAG_LAST) return writeFloat(to, value, encoder->context);
  switch (value->tag) {
    case TAG_STRING: return writeString(to, value->string, encoder->limit);
    case TAG_INTEGER: return writeInteger(to, value->integer);
    case TAG_BOOLEAN: return value->integer ? WRITE_LITERAL(to, "true") : WRITE_LITERAL(to, "false");
    case TAG_NULL: return WRITE_LITERAL(to, "null");
  }
  if (value->tag != TAG_OBJECT || levels == 0) return NULL;
  switch (value->object->class) {
    case CLASS_ARRAY: return writeArray(to, value->object, encoder, levels, fields);
    case CLASS_OBJECT: return writeObject(to, value->object, encoder, levels, fields);
    default: return NULL;
  }
}

/* `encode(value, bytesMax, levels, Object.prototype, Array.prototype)`. NULL becomes `undefined`. */
__attribute__((visibility("default"))) Value *anwansi_encode(Context *context, int argumentCount,
                                                             const Value *arguments) {
  if (argumentCount != 5 || arguments[1].tag != TAG_INTEGER || arguments[2].tag != TAG_INTEGER)
    __builtin_trap();
  size_t bytesMax = arguments[1].integer;
  Encoder *encoder = malloc(sizeof(Encoder) + bytesMax + SPARE_BYTES);
  if (encoder == NULL) return NULL;
  encoder->context = context;
  encoder->objectPrototype = arguments[3].object;
  encoder->arrayPrototype = arguments[4].object;
  encoder->limit = encoder->text + bytesMax;
  char *end = writeValue(encoder->text, &arguments[0], encoder, arguments[2].integer, encoder->fields);
  Value *text = NULL;
  if (end != NULL && end <= encoder->limit) {
    *end = 0;
    text = QTS_NewString(context, encoder->text);
  }
  free(encoder);
  return text;
}
