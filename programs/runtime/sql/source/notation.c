/* Numbers and booleans as people write them; see node/reader/cells/. */
#include "notation.h"

/* Takes a byte, or a full-width character or typographic minus sign as its ASCII form. */
INLINE u8 takeCharacter(const u8 **from, const u8 *end) {
  const u8 *at = (*from)++;
  if (*at < 0xe2 || end - at < 3) return *at;
  u32 code = (at[0] & 15) << 12 | (at[1] & 63) << 6 | (at[2] & 63);
  if (*at > 0xef || (code != 0x2212 && (code < 0xff01 || code > 0xff5e))) return *at;
  *from += 2;
  return code == 0x2212 ? '-' : code - 0xfee0;
}

Cell plainNumber(const Cell *text, char sign) {
  static Bytes plain;
  u8 *first = roomFor(&plain, text->length + 2) + 1, *to = first, *point = 0, *exponent = 0;
  u8 separator = 0, previous = 0;
  int minuses = 0, separators = 0;
  bool hasCurrency = false;
  for (const u8 *at = text->bytes, *end = at + text->length; at < end;) {
    u8 byte = takeCharacter(&at, end);
    bool isAfterE = (previous | 32) == 'e' && to > first && !exponent;
    if (isAfterE && (isDigit(byte) || byte == '-' || byte == '+')) exponent = to, *to++ = 'e', *to++ = byte;
    else if (isDigit(byte)) *to++ = byte;
    else if (byte == '-' || byte == '(') minuses++;
    else if (byte == '.' || byte == ',') {
      // A sign that is repeated separates thousands.
      point = byte == separator ? 0 : to;
      separator = byte;
      separators++;
    } else if (byte >= 'a' && byte <= 'z' && indexOfWord(&(Cell){TEXT, 1, .bytes = &byte}, "e k r t z ") < 0)
      return (Cell){0};
    // The last bytes of $, € and £. Beside one of them, a dash alone is zero.
    hasCurrency |= byte == '$' || byte == 0xac || byte == 0xa3;
    previous = byte;
  }
  if (to == first && minuses == 1 && hasCurrency) *to++ = '0', minuses = 0;
  if (to == first || minuses > 1) return (Cell){0};
  bool isAmbiguous = separators == 1 && !exponent && to - point == 3 && point > first &&
                     point - first <= 3 && *first != '0';
  if (point && (!isAmbiguous || separator == sign)) {
    for (u8 *place = to++; place > point; place--) *place = place[-1];
    *point = '.';
  }
  if (minuses) *--first = '-';
  return (Cell){TEXT, to - first, .bytes = first};
}

int truthOf(const Cell *text) {
  Cell word = trimmed(*text);
  int index = indexOfWord(&word, "false true 0 1 f t n y no yes falsch wahr faux vrai onwaar waar "
                                 "falso verdadero falso verdadeiro falso vero ");
  return index < 0 ? -1 : index & 1;
}

Cell spelledCell(Bytes *buffer, const u8 *key, u32 keyLength, Cell text) {
  if (keyLength == text.length && !compareBytes(&text, &(Cell){TEXT, keyLength, .bytes = key})) return text;
  if (text.length > 255) text = trimmed(text);
  if (text.length > 255) failAt(&text, "is too long for its type");
  buffer->length = 0;
  put(buffer, key, keyLength);
  put(buffer, text.bytes, text.length);
  putByte(buffer, TAIL_MARK);
  putByte(buffer, text.length);
  putByte(buffer, SPELLED_TAG);
  return (Cell){TEXT, keyLength, .bytes = buffer->at, .tail = text.length + 3};
}
