/* The combiner `json`: a document as entries, and back.
 *
 * A key is the path of a value, with a zero behind each name. The elements of an array stay one text,
 * below the array's own entry, with the index of the item and a running number for a name. */
#include "shim.h"

enum { DEPTH_MAX = 100 };

static u8 *start, *at, *end;
static Bytes key, payload;
static u32 itemIndex, arrays;

static _Noreturn void failSyntax(void) {
  say(TEXT("--combine json: the output is not JSON at byte "));
  sayNumber(at - start);
  say(TEXT(": "));
  sayQuoted(span(at, end));
  __builtin_trap();
}

static u8 peek(void) {
  while (at < end && (*at == ' ' || *at == '\n' || *at == '\r' || *at == '\t')) at++;
  return at < end ? *at : 0;
}

static int accept(u8 sign) { return at < end && *at == sign && ++at; }
static void expect(u8 sign) { if (peek(), !accept(sign)) failSyntax(); }

static void digits(void) {
  if (at == end || (u8)(*at - '0') > 9) failSyntax();
  while (at < end && (u8)(*at - '0') < 10) at++;
}

static Bytes string(void) {
  expect('"');
  u8 *from = at - 1;
  while (!accept('"')) {
    accept('\\');
    if (at == end || *at < ' ') failSyntax();
    at++;
  }
  return span(from, at);
}

static int acceptWord(Bytes word) {
  if (end - at < word.length || compare((Bytes){at, word.length, 0}, word) != 0) return 0;
  at += word.length;
  return 1;
}

static Bytes scalar(void) {
  if (peek() == '"') return string();
  u8 *from = at;
  if (acceptWord(TEXT("true")) || acceptWord(TEXT("false")) || acceptWord(TEXT("null"))) return span(from, at);
  accept('-');
  if (!accept('0')) digits();
  if (accept('.')) digits();
  if (accept('e') || accept('E')) (void)(accept('+') || accept('-')), digits();
  if (at < end && (u8)(*at - '0') < 10) failSyntax();
  return span(from, at);
}

static void checkDepth(u32 depth) {
  if (depth >= DEPTH_MAX) fail(TEXT("--combine json: the output nests more than 100 deep"));
}

/* Appends a value to the payload, without white space. */
static void copyValue(u32 depth) {
  u8 open = peek(), close = open + 2;
  if (open != OBJECT && open != ARRAY) return put(&payload, scalar());
  checkDepth(depth);
  putByte(&payload, *at++);
  while (peek() != close) {
    if (open == OBJECT) put(&payload, string()), expect(':'), putByte(&payload, ':');
    copyValue(depth + 1);
    if (peek() == close) break;
    expect(','), putByte(&payload, ',');
    if (peek() == close) failSyntax();
  }
  putByte(&payload, *at++);
}

static void addValue(u32 depth) {
  u8 kind = peek();
  u32 keyLength = key.length;
  payload.length = 0;
  if (kind != OBJECT && kind != ARRAY) {
    Bytes text = scalar();
    kind = kind == 'n' ? NOTHING : kind == '"' || kind == 't' || kind == 'f' ? WORD : NUMBER;
    putByte(&payload, kind);
    if (kind == WORD) put(&payload, text);
    if (kind == NUMBER && !putDecimal(&payload, text))
      sayQuoted(text), fail(TEXT(" has too many digits for --combine json"));
    return addEntry(key, payload);
  }
  checkDepth(depth);
  addEntry(key, (Bytes){&kind, 1, 0});
  if (kind == ARRAY) {
    copyValue(depth);
    putIndex(&key, itemIndex), putIndex(&key, arrays++), putByte(&key, 0);
    if (payload.length > 2) addEntry(key, span(payload.at + 1, payload.at + payload.length - 1));
  } else if (at++, peek(), !accept('}')) {
    do {
      key.length = keyLength;
      put(&key, string()), putByte(&key, 0);
      expect(':');
      addValue(depth + 1);
    } while (peek(), accept(','));
    expect('}');
  }
  key.length = keyLength;
}

/* Any number of documents, as in JSON Lines. */
void addJson(Bytes text, u32 index) {
  start = at = text.at, end = at + text.length, itemIndex = index;
  while (peek(), at < end) addValue(0);
}

void renderJson(Bytes *out, Bytes value) {
  u8 open[DEPTH_MAX + 1];
  u32 opened = 0;
  int isFirst = 1;
  if (value.length == 0) put(out, TEXT("null"));
  for (u8 *next = value.at; next < value.at + value.length;) {
    Bytes path = nextSized(&next), data = nextSized(&next), name = {0};
    u32 depth = 0;
    for (u8 *sign = path.at, *from = sign; sign < path.at + path.length; sign++)
      if (*sign == 0) name = span(from, sign), from = sign + 1, depth++;
    for (; opened > depth; isFirst = 0) putByte(out, open[--opened] + 2);
    if (!isFirst) putByte(out, ',');
    isFirst = 0;
    if (opened && open[opened - 1] == ARRAY) {
      put(out, data);
      continue;
    }
    if (opened) put(out, name), putByte(out, ':');
    if (*data.at == OBJECT || *data.at == ARRAY) {
      checkDepth(opened);
      putByte(out, open[opened++] = *data.at);
      isFirst = 1;
    } else put(out, *data.at == NOTHING ? TEXT("null") : span(data.at + 1, data.at + data.length));
  }
  while (opened) putByte(out, open[--opened] + 2);
  putByte(out, '\n');
}
