/*
 * The functions whose cost in JavaScript would depend on what users have written: the order of keys, and
 * reads that skip the values of their rows. The same entry point also serves `shortcuts.h`.
 *
 * node/authoring/memory-table/source-native.ts has them in JavaScript, for a definition's source.
 */
#include "shortcuts.h"

/* A key of 200 bytes that all need an escape, with its quotes and a terminator. */
#define KEY_TEXT_BYTES_MAX 1203
/* Bounds the fuel of a removal. It covers 256 ids or markers with the longest replies. */
#define SCANNED_BYTES_MAX (330 * 1024)
/* Enough for any safe integer. */
#define DIGITS_MAX 16
/* `,null]` and a line feed, as a word. */
#define DELETION_END 0x0a5d6c6c756e2cull
#define DELETION_END_BYTES 7

Value *QTS_NewFloat64(Context *context, double number);
double QTS_GetFloat64(Context *context, const Value *value);

/* Surrogates move above all other code units, as their characters are in UTF-8. */
static int32_t rankAt(const String *string, uint32_t at) {
  if (!string->isWide) return string->characters[at];
  int32_t unit = ((const uint16_t *)string->characters)[at];
  return unit >= 0xd800 && unit < 0xe000 ? unit + 0x10000 : unit;
}

static int32_t compare(const String *a, const String *b) {
  uint32_t shorter = a->length < b->length ? a->length : b->length;
  uint32_t at = 0;
  if (a->isWide == b->isWide) {
    uint32_t bytes = shorter << a->isWide;
    while (at + sizeof(Word) <= bytes &&
           *(const Word *)(a->characters + at) == *(const Word *)(b->characters + at))
      at += sizeof(Word);
    at >>= a->isWide;
  }
  for (; at < shorter; at++)
    if (rankAt(a, at) != rankAt(b, at)) return rankAt(a, at) - rankAt(b, at);
  return (int32_t)a->length - (int32_t)b->length;
}

/* The answers are valid JSON without whitespace. Each `after` function gets the start of its part. */
static const char *afterString(const char *at) {
  for (at++; *at != '"'; at++)
    if (*at == '\\') at++;
  return at + 1;
}

/* `at` is inside a list. Returns the position after that list. */
static const char *afterList(const char *at) {
  for (int depth = 1; depth > 0; at++) {
    while (*at == '"') at = afterString(at);
    depth += (*at == '[') - (*at == ']');
  }
  return at;
}

static int64_t numberAt(const char *at) {
  int64_t number = 0;
  for (int digits = 0; digits < DIGITS_MAX && *at >= '0' && *at <= '9'; digits++)
    number = 10 * number + (*at++ - '0');
  return number;
}

/* The whole number in the value's first field, or else 0. */
static int64_t timeOf(const char *value) {
  return value[0] == '{' && value[1] == '"' ? numberAt(afterString(value + 1) + 1) : 0;
}

static char *append(char *to, const char *from, const char *end) {
  for (; from + sizeof(Word) <= end; from += sizeof(Word), to += sizeof(Word))
    *(Word *)to = *(const Word *)from;
  while (from < end) *to++ = *from++;
  return to;
}

/* The caller frees the answer. */
static char *readAnswer(Context *context, const Value *requestValue, uint32_t *length) {
  const char *request = QTS_GetString(context, requestValue);
  if (request == NULL) __builtin_trap();
  uint32_t requestBytes = 0;
  while (request[requestBytes] != 0) requestBytes++;
  char *answer = NULL;
  *length = VALUE_BYTES_MAX;
  for (uint32_t room = 0; *length > room;) {
    free(answer);
    answer = malloc(room = *length);
    if (answer == NULL) __builtin_trap();
    *length = anw_read(request, requestBytes, answer, room);
  }
  QTS_FreeCString(context, request);
  return answer;
}

static Value *readTime(Context *context, const Value *request) {
  uint32_t length;
  char *value = readAnswer(context, request, &length);
  int64_t timeMs = timeOf(value);
  free(value);
  return QTS_NewFloat64(context, timeMs);
}

/*
 * Returns the lines of output that delete the range's rows from before a time. A row's time is in its key at
 * `timeAt`, or in its value if that is 0. If it stops at one of its limits, the last key that it saw follows.
 */
static Value *readExpired(Context *context, const Value *arguments) {
  int32_t rowsLeft = QTS_GetFloat64(context, &arguments[1]);
  int32_t removalsLeft = QTS_GetFloat64(context, &arguments[2]);
  int32_t timeAt = QTS_GetFloat64(context, &arguments[3]);
  int64_t keptFromMs = QTS_GetFloat64(context, &arguments[4]);
  uint32_t length;
  char *answer = readAnswer(context, &arguments[0], &length);
  // A line is at most 5 bytes longer than its row, which has at least 8, and one key is written twice.
  char *text = malloc(2 * length + KEY_TEXT_BYTES_MAX), *to = text;
  if (text == NULL) __builtin_trap();
  for (const char *row = answer + 1; *row == '[';) {
    const char *key = row + 1, *keyEnd = afterString(key), *end = afterList(keyEnd);
    if ((timeAt == 0 ? timeOf(keyEnd + 1) : numberAt(key + 1 + timeAt)) < keptFromMs) {
      *to++ = '=';
      to = append(to, row, keyEnd);
      *(Word *)to = DELETION_END;
      to += DELETION_END_BYTES;
      removalsLeft--;
    }
    if (--rowsLeft == 0 || removalsLeft == 0 || end - answer > SCANNED_BYTES_MAX) {
      to = append(to, key, keyEnd);
      break;
    }
    row = *end == ',' ? end + 1 : end;
  }
  *to = 0;
  Value *result = QTS_NewString(context, text);
  free(text);
  free(answer);
  return result;
}

/*
 * The number of arguments selects the function: `native(request)`, `native(a, b)` or
 * `native(request, limit, removedMax, timeAt, keptFromMs)`. Compared strings must be too short for the
 * engine to keep them in pieces. If the first argument is a number, it selects a shortcut.
 */
__attribute__((visibility("default"))) Value *anwansi_native(Context *context, int argumentCount,
                                                             const Value *arguments) {
  if (argumentCount > 2 && arguments[0].tag == TAG_INTEGER) {
    Value result = shortcut(context, argumentCount, arguments);
    return result.tag == TAG_UNDEFINED ? NULL : boxed(result);
  }
  if (argumentCount == 1) return readTime(context, &arguments[0]);
  if (argumentCount == 5) return readExpired(context, arguments);
  if (argumentCount != 2 || arguments[0].tag != TAG_STRING || arguments[1].tag != TAG_STRING)
    __builtin_trap();
  return QTS_NewFloat64(context, compare(arguments[0].string, arguments[1].string));
}
