/* Functions of lists, which are JSON arrays. Positions count from 1, or from -1 at the end. */
#include "dates.h"
#include "json-values.h"
#include "unicode.h"

static Bytes string;

static void nextItem(Bytes *out) {
  if (out->length > VALUE_BYTES_MAX) fail("a list or series takes more than 16 MiB");
  putByte(out, out->length ? ',' : '[');
}

static void putItem(Bytes *out, Cell json) { nextItem(out), put(out, json.bytes, json.length); }
static void putValue(Bytes *out, Cell value) { nextItem(out), putJson(out, &value); }
static Cell closed(Bytes *out) { return putText(out, out->length ? "]" : "[]"), bufferCell(out); }

static Cell length(const Cell *given) {
  i64 count = 0;
  Cell json;
  for (Elements rest = elementsOf(given); takeElement(&rest, &json);) count++;
  return integerCell(count);
}

static i64 fromStart(const Cell *list, i64 place) { return place < 0 ? length(list).integer + 1 + place : place; }

static Cell element(const Cell *given) {
  i64 wanted = fromStart(given, given[1].integer), place = 0;
  Cell json;
  for (Elements rest = elementsOf(given); takeElement(&rest, &json);)
    if (++place == wanted) return jsonValue(&string, json);
  return (Cell){0};
}

static Cell slice(const Cell *given) {
  i64 first = fromStart(given, given[1].integer), last = fromStart(given, given[2].integer), place = 0;
  Bytes *out = resultBuffer();
  Cell json;
  for (Elements rest = elementsOf(given); takeElement(&rest, &json);)
    if (++place >= first && place <= last) putItem(out, json);
  return closed(out);
}

/* The second argument is JSON, so that it can be null. The result is 0 if no element equals it. */
static Cell position(const Cell *given) {
  Cell wanted = jsonValue(resultBuffer(), given[1]), json;
  i64 place = 1;
  for (Elements rest = elementsOf(given); takeElement(&rest, &json); place++) {
    Cell value = jsonValue(&string, json);
    if (!compareCells(&value, &wanted)) return integerCell(place);
  }
  return integerCell(0);
}

static Cell concatenated(const Cell *given) {
  Bytes *out = resultBuffer();
  Cell json;
  for (int at = 0; at < 2; at++)
    for (Elements rest = elementsOf(given + at); takeElement(&rest, &json);) putItem(out, json);
  return closed(out);
}

static int compareItems(const void *a, const void *b) {
  static Bytes other;
  Cell left = jsonValue(&string, *(const Cell *)a), right = jsonValue(&other, *(const Cell *)b);
  return compareCells(&left, &right);
}

/* The same bits as in node/sql/planner/types/lists.ts. Sorting puts NULL last, and DISTINCT drops it. */
enum { SORTS = 1, REVERSES = 2, DISTINCT = 4 };

static Cell arranged(const Cell *given) {
  u32 flags = given[1].integer, total = length(given).integer, count = 0;
  Cell *items = allocate((total + 1ull) * sizeof(Cell));
  Ranked *order = allocate((total + 1ull) * sizeof(Ranked));
  for (Elements rest = elementsOf(given); takeElement(&rest, items + count);) {
    Cell value = jsonValue(&string, items[count]);
    order[count] = (Ranked){rankOf(&value), items + count};
    count += value.type != NONE || !(flags & SORTS);
  }
  if (flags & SORTS) sortRanked(order, count, compareItems);
  Bytes *out = resultBuffer();
  for (u32 at = 0; at < count; at++)
    if (!(flags & DISTINCT) || at == 0 || compareItems(order[at - 1].thing, order[at].thing))
      putItem(out, *(Cell *)order[flags & REVERSES ? count - 1 - at : at].thing);
  for (; count < total && !(flags & DISTINCT); count++) putValue(out, (Cell){0});
  free(items);
  free(order);
  return closed(out);
}

/* With a second argument of 1, the mean. */
static Cell summed(const Cell *given) {
  i64 whole = 0, count = 0;
  double real = 0;
  bool isReal = given[1].integer;
  Cell json;
  for (Elements rest = elementsOf(given); takeElement(&rest, &json);) {
    Cell value = jsonValue(&string, json);
    if (value.type == TEXT) failAt(&value, "is not a number");
    if (value.type == REAL) real += value.real, isReal = true;
    if (value.type == INTEGER && __builtin_add_overflow(whole, value.integer, &whole))
      fail("integer overflow: the sum of a list needs more than 64 bits");
    count += value.type != NONE;
  }
  if (count == 0) return (Cell){0};
  return isReal ? realCell((real + whole) / (given[1].integer ? count : 1)) : integerCell(whole);
}

/* NULL is skipped, and is the result if the list has nothing else. */
static Cell joined(const Cell *given) {
  Bytes *out = resultBuffer();
  u32 count = 0, total = 0;
  Cell json;
  for (Elements rest = elementsOf(given); takeElement(&rest, &json); total++) {
    Cell value = jsonValue(&string, json), *text = value.type == TEXT ? &value : &json;
    if (value.type == NONE) continue;
    if (count++) put(out, given[1].bytes, given[1].length);
    put(out, text->bytes, text->length);
  }
  return total && !count ? (Cell){0} : bufferCell(out);
}

static Cell split(const Cell *given) {
  Bytes *out = resultBuffer();
  u32 size = given[1].length;
  for (const u8 *at = given->bytes, *end = at + given->length;; at += size) {
    const u8 *start = at;
    if (size == 0 && at < end) takeCode(&at, end);
    while (at < end && (end - at < size || compareBytes(&(Cell){TEXT, size, .bytes = at}, given + 1))) at++;
    putValue(out, sliceCell(start, at));
    if (at == end) return closed(out);
  }
}

INLINE bool isBefore(i64 value, i64 stop, i64 sign, bool includesStop) {
  if (sign == 0) fail("the step of a series must be positive or negative");
  return value == stop ? includesStop : (value < stop) == (sign > 0);
}

/* The arguments are the start, the stop, whether to include it, and the step. */
static Cell series(const Cell *given) {
  Bytes *out = resultBuffer();
  for (i64 value = given[0].integer; isBefore(value, given[1].integer, given[3].integer, given[2].integer);) {
    putValue(out, integerCell(value));
    if (__builtin_add_overflow(value, given[3].integer, &value)) break;
  }
  return closed(out);
}

/* The same for instants. The step has months, days and microseconds, and applies to the previous value. */
static Cell momentSeries(const Cell *given) {
  static Bytes out;
  Cell step[4] = {given[0], given[3], given[4], given[5]};
  int signs[2] = {0};
  for (int at = 1; at < 4; at++) signs[step[at].integer < 0] |= step[at].integer != 0;
  for (out.length = 0; isBefore(step->integer, given[1].integer, signs[0] - signs[1], given[2].integer);
       *step = shiftMoment(step))
    putValue(&out, isoTimestamp(step));
  return closed(&out);
}

const Scalar listScalars[] = {
    {"list_length", "s", length},      {"list_element", "si", element},
    {"list_slice", "sii", slice},      {"list_place", "ss", position},
    {"list_concat", "ss", concatenated}, {"list_arranged", "si", arranged},
    {"list_summed", "si", summed},     {"list_joined", "ss", joined},
    {"list_split", "ss", split},       {"list_series", "iiii", series},
    {"list_moments", "iiiiii", momentSeries}, {0},
};
