/* Converts between values and JSON, with DuckDB's spelling of numbers and strings. */
#include "json-values.h"
#include "number.h"
#include "real-text.h"
#include "unicode.h"

static const u8 *afterString(const u8 *at, const u8 *end) {
  for (at++; at < end && *at != '"'; at++) at += *at == '\\';
  return at < end ? at + 1 : end;
}

Elements elementsOf(const Cell *list) {
  Cell text = trimmed(*list);
  if (text.length < 2 || *text.bytes != '[' || text.bytes[text.length - 1] != ']') failAt(list, "is not a list");
  return (Elements){text.bytes, text.bytes + text.length - 1};
}

bool takeElement(Elements *elements, Cell *json) {
  const u8 *start = elements->at + 1, *at = start, *end = elements->end;
  for (int depth = 0; at < end && (depth > 0 || *at != ',');) {
    depth += (*at == '[' || *at == '{') - (*at == ']' || *at == '}');
    at = *at == '"' ? afterString(at, end) : at + 1;
  }
  elements->at = at;
  *json = trimmed(sliceCell(start, at));
  return json->length > 0;
}

static u32 fourDigits(const u8 *at) {
  u32 code = 0;
  for (int digit = 0; digit < 4; digit++) code = code << 4 | (((at[digit] & 15) + (at[digit] >> 6) * 9) & 15);
  return code;
}

/* The letters of the escapes for the bytes from 8. */
static const char escapeLetters[] = "btn\0fr";

static Cell unescaped(Bytes *out, const u8 *at, const u8 *end) {
  out->length = 0;
  roomFor(out, 1);
  for (; at < end; at++)
    if (*at != '\\') putByte(out, *at);
    else if (*++at == 'u' && end - at > 4) {
      u32 code = fourDigits(at + 1);
      at += 4;
      if (code >> 10 == 0x36 && end - at > 6 && at[1] == '\\' && at[2] == 'u')
        code = 0x10000 + ((code & 1023) << 10 | (fourDigits(at + 3) & 1023)), at += 6;
      putCode(out, code);
    } else {
      u8 byte = *at;
      for (int index = 0; index < 6; index++)
        if (escapeLetters[index] == *at) byte = 8 + index;
      putByte(out, byte);
    }
  return bufferCell(out);
}

Cell jsonValue(Bytes *buffer, Cell json) {
  const u8 *at = json.bytes, *end = at + json.length;
  if (*at == '"') return unescaped(buffer, at + 1, end - 1);
  if (*at == 't' || *at == 'f') return integerCell(*at == 't');
  if (infiniteSign(&json)) return realCell(infiniteSign(&json) * __builtin_inf());
  return *at == '[' || *at == '{' ? json : parseNumber(at, end);
}

void putJson(Bytes *out, const Cell *value) {
  if (value->type == NONE) return putText(out, "null");
  if (value->type == INTEGER) return putDecimal(out, value->integer);
  if (value->type == REAL && __builtin_isinf(value->real))
    return putText(out, value->real < 0 ? "-Infinity" : "Infinity");
  if (value->type == REAL) return putShortest(out, value->real, true);
  putByte(out, '"');
  for (const u8 *at = value->bytes; at < value->bytes + value->length; at++) {
    if (*at < ' ' || *at == '"' || *at == '\\') putByte(out, '\\');
    if (*at >= ' ') putByte(out, *at);
    else if (*at - 8u < 6 && escapeLetters[*at - 8]) putByte(out, escapeLetters[*at - 8]);
    else putText(out, *at < 16 ? "u000" : "u001"), putByte(out, "0123456789ABCDEF"[*at & 15]);
  }
  putByte(out, '"');
}

static Cell toJson(const Cell *given) {
  Bytes *out = resultBuffer();
  putJson(out, given);
  return bufferCell(out);
}

/* Rewrites the strings and reals of JSON that has no spaces. Integers keep all their digits. */
static Cell respelled(const Cell *given) {
  static Bytes string;
  Bytes *out = resultBuffer();
  for (const u8 *at = given->bytes, *end = at + given->length, *next; at < end; at = next) {
    bool isCopied = *at != '"';
    next = isCopied ? at + 1 : afterString(at, end);
    for (; isDigit(*at) && next < end && *next != ',' && *next != ']' && *next != '}'; next++)
      isCopied &= isDigit(*next);
    if (isCopied) put(out, at, next - at);
    else {
      Cell value = jsonValue(&string, sliceCell(at, next));
      putJson(out, &value);
    }
  }
  return bufferCell(out);
}

/* A string without its quotes, NULL for null, and otherwise the JSON itself. */
static Cell unquoted(const Cell *given) {
  bool isValue = given->length > 0 && (*given->bytes == '"' || *given->bytes == 'n');
  return isValue ? jsonValue(resultBuffer(), *given) : *given;
}

const Scalar jsonScalars[] = {
    {"nested_item", "a", toJson}, {"nested_respelled", "s", respelled}, {"nested_text", "s", unquoted}, {0},
};
