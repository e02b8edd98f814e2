/*
 * The *shortcuts*: each does the usual case of something that the runtime or a definition also does in
 * JavaScript. It has the same result, or *declines* with `undefined`, so it changes only the fuel of a call.
 */
#include "encoder.c"
#include "heap.h"
#include "decode.h"
#include "patterns.h"

/* As in protocol/table/row.ts. */
#define KEY_BYTES_MAX 200
#define VALUE_BYTES_MAX 16384
#define VALUE_LEVELS_MAX 32
/* As in node/definition/ids.ts. */
#define ID_LENGTH_MAX 64
/* What a line of output has before its value, besides its key: `=["` and `",`. */
#define LINE_START_BYTES 5

/* As in `../shortcuts.js`. */
enum { DECODE, READ, LINE, MATCH, COPY, JSON_WITHIN, IS_ID };

/* The import of transactions. It writes the answer only if that fits, and always returns its length. */
uint32_t anw_read(const char *request, uint32_t length, char *answer, uint32_t room);

INLINE bool hasByte(uint64_t word, uint8_t byte) {
  uint64_t differences = word ^ EACH_BYTE(byte);
  return ((differences - EACH_BYTE(1)) & ~differences & EACH_BYTE(0x80)) != 0;
}

/* Whether a key is valid and needs no escape: in JSON, and with a pattern also as the id of a collection's row. */
static bool isPlainKey(Value key, Value pattern) {
  if (key.tag != TAG_STRING || key.string->isWide) return false;
  const char *start = (const char *)key.string->characters;
  uint32_t length = key.string->length;
  if (length == 0 || length > KEY_BYTES_MAX || afterVerbatim(start) != start + length) return false;
  if (pattern.tag != TAG_OBJECT) return true;
  for (uint32_t at = 0; at < length; at += sizeof(Word)) {
    uint64_t word = *(const Word *)(start + at);
    if (length - at < sizeof(Word)) word &= (1ull << 8 * (length - at)) - 1;
    if (hasByte(word, '/') || hasByte(word, '%')) return false;
  }
  return true;
}

INLINE char *writePlainKey(char *to, const String *key) {
  *to++ = '"';
  for (uint32_t at = 0; at < key->length; at += sizeof(Word))
    *(Word *)(to + at) = *(const Word *)(key->characters + at);
  to[key->length] = '"';
  return to + key->length + 1;
}

static Value decodeFrom(const Heap *heap, Value text, uint32_t start) {
  if (text.tag != TAG_STRING || text.string->isWide) return DECLINED;
  return decode(heap, (const char *)text.string->characters + start, false);
}

static __attribute__((noinline)) Value readStored(const Heap *heap, const String *key) {
  char request[KEY_BYTES_MAX + 2 * sizeof(Word)], answer[VALUE_BYTES_MAX + 2 * sizeof(Word)];
  uint32_t length = anw_read(request, writePlainKey(request, key) - request, answer, VALUE_BYTES_MAX);
  if (length > VALUE_BYTES_MAX) return DECLINED;
  answer[length] = 0;
  return decode(heap, answer, true);
}

/* `line` is the message's own write of the key, if it has one. */
INLINE Value readRow(const Heap *heap, Value key, Value pattern, Value line) {
  if (!isPlainKey(key, pattern)) return DECLINED;
  Value row = line.tag == TAG_UNDEFINED ? readStored(heap, key.string)
                                        : decodeFrom(heap, line, LINE_START_BYTES + key.string->length);
  if (pattern.tag != TAG_OBJECT || row.tag == TAG_NULL || matches(heap, row, pattern.object)) return row;
  release(heap, row);
  return DECLINED;
}

/* With a key, returns the line of output that writes the value. Otherwise, returns only its JSON. */
static __attribute__((noinline)) Value encode(const Heap *heap, const String *key, Value value, uint32_t bytesMax) {
  Word space[(sizeof(Encoder) + KEY_BYTES_MAX + VALUE_BYTES_MAX + 2 * SPARE_BYTES) / sizeof(Word)];
  Encoder *encoder = (Encoder *)space;
  char *to = encoder->text;
  if (key != NULL) to = WRITE_LITERAL(writePlainKey(WRITE_LITERAL(to, "=["), key), ",");
  encoder->context = heap->context;
  encoder->objectPrototype = heap->object->shape->prototype;
  encoder->arrayPrototype = heap->array->shape->prototype;
  encoder->limit = to + (bytesMax < VALUE_BYTES_MAX ? bytesMax : VALUE_BYTES_MAX);
  to = writeValue(to, &value, encoder, VALUE_LEVELS_MAX, encoder->fields);
  if (to == NULL || to > encoder->limit) return DECLINED;
  if (key != NULL) to = WRITE_LITERAL(to, "]\n");
  *(Word *)to = 0;
  uint64_t allBits = 0;
  for (const char *at = encoder->text; at < to; at += sizeof(Word)) allBits |= *(const Word *)at;
  Value text = newString(heap, encoder->text, to - encoder->text);
  return (allBits & EACH_BYTE(0x80)) == 0 ? text : fromUtf8(heap, text);
}

INLINE Value lineOf(const Heap *heap, Value key, Value pattern, Value row) {
  if (!isPlainKey(key, pattern)) return DECLINED;
  if (pattern.tag == TAG_OBJECT && (row.tag == TAG_NULL || !matches(heap, row, pattern.object)))
    return DECLINED;
  return encode(heap, key.string, row, VALUE_BYTES_MAX);
}

INLINE bool isId(Value id) {
  if (id.tag != TAG_STRING || id.string->isWide || id.string->length - 1u >= ID_LENGTH_MAX) return false;
  for (uint32_t at = 0; at < id.string->length; at++) {
    uint32_t code = id.string->characters[at];
    bool isSign = code == '-' || code == '.' || code == ':' || code == '@' || code == '_';
    if (!isDigit(code) && (code | ' ') - 'a' >= 26 && !isSign) return false;
  }
  return true;
}

/* The arguments are the shortcut's number, the samples of `heapOf`, and one to three operands. */
INLINE Value shortcut(Context *context, int count, const Value *arguments) {
  Heap heap = heapOf(context, arguments[1]);
  Value subject = arguments[2], second = count > 3 ? arguments[3] : DECLINED;
  Value third = count > 4 ? arguments[4] : DECLINED, yes = TAGGED(TAG_BOOLEAN, true);
  switch (arguments[0].integer) {
    case DECODE: return decodeFrom(&heap, subject, 0);
    case READ: return readRow(&heap, subject, second, third);
    case LINE: return lineOf(&heap, subject, second, third);
    case JSON_WITHIN: return encode(&heap, NULL, subject, second.integer);
    case IS_ID: return isId(subject) ? yes : DECLINED;
  }
  if (second.tag != TAG_OBJECT || !matches(&heap, subject, second.object)) return DECLINED;
  return arguments[0].integer == MATCH ? yes : copy(&heap, subject, second.object);
}
