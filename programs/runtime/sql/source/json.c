/* Writes cells and tables as JSON, one row on each line. */
#include "json.h"
#include "database.h"
#include "decimal.h"
#include "number.h"
#include "plan.h"

/* Bytes of the well-formed UTF-8 character at `at`, which is not ASCII; 0 if there is none. */
static u32 characterBytes(const u8 *at, const u8 *end) {
  u32 length = *at < 0xc2 ? 0 : *at < 0xe0 ? 2 : *at < 0xf0 ? 3 : *at < 0xf5 ? 4 : 0;
  if (length == 0 || (u32)(end - at) < length) return 0;
  u8 least = *at == 0xe0 ? 0xa0 : *at == 0xf0 ? 0x90 : 0x80;
  u8 most = *at == 0xed ? 0x9f : *at == 0xf4 ? 0x8f : 0xbf;
  if (at[1] < least || at[1] > most) return 0;
  for (u32 next = 2; next < length; next++)
    if (at[next] >> 6 != 2) return 0;
  return length;
}

static void putString(Bytes *out, const u8 *at, u32 length) {
  putByte(out, '"');
  for (const u8 *end = at + length; at < end; at++) {
    if (*at >= 0x80) {
      u32 bytes = characterBytes(at, end);
      if (bytes == 0) putText(out, "\xef\xbf\xbd");
      else put(out, at, bytes), at += bytes - 1;
    } else if (*at == '"' || *at == '\\') putByte(out, '\\'), putByte(out, *at);
    else if (*at >= ' ') putByte(out, *at);
    else if (*at == '\n' || *at == '\t') putText(out, *at == '\n' ? "\\n" : "\\t");
    else putText(out, *at < 16 ? "\\u000" : "\\u001"), putByte(out, "0123456789abcdef"[*at & 15]);
  }
  putByte(out, '"');
}

/* SQLite writes a point in every real, and digits enough to read it back; the latter is checked. */
static void putReal(Bytes *out, const Cell *cell) {
  if (__builtin_isinf(cell->real)) return putText(out, cell->real < 0 ? "-9e999" : "9e999");
  const char *text = sqlite3_value_text(valueOf(cell));
  if (!text) failForMemory();
  Cell back = parseNumber((const u8 *)text, (const u8 *)text + lengthOf(text));
  if (back.type != REAL || back.real != cell->real) fail("a real cannot be written exactly");
  putText(out, text);
}

/* The exponent `e0`, which SQLite never writes, marks a decimal with more digits than a real has. */
static void putValue(Bytes *out, const Cell *given) {
  Cell shown = spellingOf(*given), *cell = &shown;
  if (isDecimal(given)) {
    Decimal number;
    readDecimal(&number, given);
    if (isWide(&number)) return putDigits(out, &number), putText(out, "e0");
    shown = nearestCell(&number);
  }
  if (cell->type == NONE) putText(out, "null");
  else if (cell->type == INTEGER) putDecimal(out, cell->integer);
  else if (cell->type == REAL) putReal(out, cell);
  else if (cell->type == TEXT) putString(out, cell->bytes, cell->length);
  else fail("the result holds a blob, which has no form as text; select hex() of it");
}

Bytes resultText(const char **names, const u8 *rows, const u8 *end, u32 width, u32 shown,
                 u32 skipped) {
  Bytes out = {0};
  putText(&out, "{\"columns\":[");
  for (u32 at = 0; at < shown; at++) {
    const char *name = names[at];
    if (!name) failForMemory();
    if (at > 0) putByte(&out, ',');
    putString(&out, (const u8 *)name, lengthOf(name));
  }
  putByte(&out, ']');
  if (plan.resultTypes) {
    putText(&out, ",\"types\":");
    putString(&out, (const u8 *)plan.resultTypes, lengthOf(plan.resultTypes));
  }
  putText(&out, ",\"rows\":[");
  for (u32 row = 0; rows < end; row++) {
    if (row >= skipped) putText(&out, row > skipped ? ",\n[" : "\n[");
    for (u32 at = 0; at < width; at++) {
      Cell cell;
      takeCell(&rows, &cell);
      if (row < skipped || at >= shown) continue;
      putValue(&out, &cell);
      putByte(&out, at + 1 < shown ? ',' : ']');
    }
    if (out.length > VALUE_BYTES_MAX) failForSize();
  }
  putText(&out, "\n]}\n");
  return out;
}
