/* `exec --header`: joins the outputs of the items so that the header of the output appears once.
 *
 * Equal first lines are not enough to recognize a header, because data rows can be equal too. So item 0,
 * the header item, has the header row alone, and what the command writes for it is the header of the
 * output. Commands that write a header only with their first row are covered by `startsWithNames`. */
#include "header.h"

/* The tag of an output is the last byte of its key. */
enum { HEADER_ONLY = 'h', NAMED = 'n', PLAIN = 'p' };
/* Each search for a column name reads the whole item. */
enum { SEARCHES_MAX = 4 };

static int endsLine(u8 byte) { return byte == '\n' || byte == '\r'; }
static int separates(u8 byte) {
  return endsLine(byte) || byte == ',' || byte == ';' || byte == '\t' || byte == '|' || byte == '"';
}

static Bytes firstRow(Bytes text) {
  u32 length = 0, isQuoted = 0;
  while (length < text.length) {
    u8 byte = text.at[length++];
    isQuoted ^= byte == '"';
    if (byte == '\n' && !isQuoted) return (Bytes){text.at, length, 0};
  }
  return (Bytes){text.at, 0, 0};
}

static u32 sharedLength(Bytes a, Bytes b) {
  u32 length = 0;
  while (length < a.length && length < b.length && a.at[length] == b.at[length]) length++;
  return length;
}

static int hasCell(Bytes text, Bytes word) {
  u8 first = *word.at, *end = text.at + text.length;
  for (u8 *at = text.at; at < end; at++) {
    if (*at != first || sharedLength(span(at, end), word) < word.length) continue;
    if ((at == text.at || separates(at[-1])) && (at + word.length == end || separates(at[word.length]))) return 1;
  }
  return 0;
}

static Bytes withoutMark(Bytes text) {
  return sharedLength(text, TEXT("\xef\xbb\xbf")) == 3 ? span(text.at + 3, text.at + text.length) : text;
}

/* Whether the first row of the output has no number of its own, and has a column name that is a cell
 * neither of the data nor of a later row of the output. */
static int startsWithNames(Bytes input, Bytes output) {
  Bytes header = firstRow(withoutMark(input)), row = firstRow(withoutMark(output));
  Bytes data = span(header.at + header.length, input.at + input.length);
  Bytes rest = span(row.at + row.length, output.at + output.length);
  u32 searches = 0, isFromHeader = 0;
  if (rest.length == 0 || *row.at == '{' || *row.at == '[') return 0;
  for (u8 *at = row.at; at < rest.at; at++) {
    u8 *from = at;
    while (!separates(*at)) at++;
    Bytes cell = span(from, at);
    if (cell.length == 0) continue;
    int isNumber = (u8)(*from - '0') < 10 || *from == '-';
    if (!hasCell(header, cell)) {
      if (isNumber) return 0;
    } else if (!isNumber && !isFromHeader && searches++ < SEARCHES_MAX)
      isFromHeader = !hasCell(rest, cell) && !hasCell(data, cell);
  }
  return isFromHeader;
}

u8 outputTag(Bytes input, Bytes output, u32 isHeaderItem) {
  return isHeaderItem ? HEADER_ONLY : startsWithNames(input, output) ? NAMED : PLAIN;
}

static Bytes nextOutput(u8 **at, u8 *tag) {
  Bytes key = nextSized(at);
  *tag = key.at[key.length - 1];
  return nextSized(at);
}

/* The length of the whole lines of `header` with which all outputs begin. */
static u32 repeatedLength(Bytes header, u8 *at, u8 *end) {
  for (u8 tag; at < end && header.length;) {
    Bytes output = nextOutput(&at, &tag);
    if (tag == HEADER_ONLY || output.length == 0) continue;
    u32 length = sharedLength(header, output);
    /* Some commands write a line ending before each row instead of after it. */
    if (length == header.length && (length == output.length || endsLine(output.at[length]))) continue;
    while (length && header.at[length - 1] != '\n') length--;
    header.length = length;
  }
  return header.length;
}

/* Joins the entries from `from` up to `to`. The output of the header item is not part of the result. */
void joinOutputs(Bytes *out, u8 *from, u8 *to) {
  u32 repeated = 0, skipped = 0;
  u8 tag = PLAIN;
  for (u8 *at = from; at < to && !repeated && tag != NAMED;) {
    Bytes output = nextOutput(&at, &tag);
    if (tag != PLAIN) repeated = repeatedLength(tag == NAMED ? firstRow(output) : output, from, to);
  }
  for (u8 *at = from; at < to;) {
    Bytes output = nextOutput(&at, &tag);
    if (tag == HEADER_ONLY || output.length == 0) continue;
    put(out, span(output.at + skipped, output.at + output.length));
    skipped = repeated;
  }
}
