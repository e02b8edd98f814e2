/* Values: lists of entries in the order of their keys. Every combiner is a merge of two. */
#include "shim.h"

/* Eight hexadecimal digits, which sort as the numbers do and have no zero byte. */
void putIndex(Bytes *key, u32 index) {
  for (int shift = 28; shift >= 0; shift -= 4) putByte(key, "0123456789abcdef"[index >> shift & 15]);
}

static _Noreturn void failUnlike(Bytes key, Bytes a, Bytes b) {
  if (setting()->combiner == JSON) {
    say(TEXT("--combine json: at $"));
    for (u8 *at = key.at, *from = at; at < key.at + key.length; at++)
      if (*at == 0) say(TEXT(".")), say(span(from, at)), from = at + 1;
    say(TEXT(", "));
  } else say(TEXT("--combine sum: in the same place of two outputs, "));
  Bytes both[] = {a, b};
  for (u32 i = 0; i < 2; i++) {
    u8 isScalar = *both[i].at == NUMBER || *both[i].at == WORD;
    sayQuoted(span(both[i].at + isScalar, both[i].at + both[i].length));
    if (i == 0) say(TEXT(" and "));
  }
  fail(TEXT(" are neither equal nor numbers"));
}

/* The payload of two entries with one key. It lasts until the next call. */
static Bytes joined(Bytes key, Bytes a, Bytes b) {
  static Bytes sum;
  if (setting()->combiner == FILES) {
    sayQuoted(span(key.at, key.at + key.length - 1));
    fail(TEXT(" is written twice: give each output a name of its own, with {} or {.}"));
  }
  if (setting()->combiner == CONCAT) fail(TEXT("two items have the same index"));
  if (*a.at == NUMBER && *b.at == NUMBER) {
    sum.length = 0;
    putByte(&sum, NUMBER);
    putSum(&sum, span(a.at + 1, a.at + a.length), span(b.at + 1, b.at + b.length));
    return sum;
  }
  if (*a.at == NOTHING) return b;
  if (*b.at != NOTHING && compare(a, b) != 0) failUnlike(key, a, b);
  return a;
}

static Bytes keyAt(u8 *at) { return nextSized(&at); }

/* Where the entries end whose keys are below `bound`. */
static u8 *skipBelow(u8 *at, u8 *end, Bytes bound) {
  while (at < end && compare(keyAt(at), bound) < 0) nextSized(&at), nextSized(&at);
  return at;
}

/* `out` has room for both lists. It may lie over `a` and a `b` behind it: what sorts before `b` then stays. */
void merge(Bytes *out, Bytes a, Bytes b) {
  u8 *x = a.at, *xEnd = x + a.length, *y = b.at, *yEnd = y + b.length;
  if (out->at == a.at) {
    x = skipBelow(x, xEnd, keyAt(y));
    out->length = x - a.at;
    u32 left = xEnd - x;
    x = copy(take(left), x, left), xEnd = x + left;
  }
  while (x < xEnd && y < yEnd) {
    int order = compare(keyAt(x), keyAt(y));
    u8 *from = order < 0 ? x : y;
    if (order < 0) put(out, span(from, x = skipBelow(x, xEnd, keyAt(y))));
    else if (order > 0) put(out, span(from, y = skipBelow(y, yEnd, keyAt(x))));
    else {
      Bytes key = nextSized(&x), payload = nextSized(&x);
      nextSized(&y);
      putSized(out, key);
      putSized(out, joined(key, payload, nextSized(&y)));
    }
  }
  put(out, span(x, xEnd));
  put(out, span(y, yEnd));
}

/* A merge sort: `runs[n]` has 2^n of the entries so far, or none. */
static Bytes runs[32];

static Bytes mergeRuns(Bytes *run, Bytes other) {
  Bytes out = {0};
  reserve(&out, run->length + other.length);
  merge(&out, *run, other);
  release(run), release(&other);
  return out;
}

void addEntry(Bytes key, Bytes payload) {
  Bytes run = {0};
  reserve(&run, key.length + payload.length + 8);
  putSized(&run, key), putSized(&run, payload);
  u32 level = 0;
  for (; runs[level].length; level++) run = mergeRuns(&runs[level], run);
  runs[level] = run;
}

Bytes sortedEntries(void) {
  Bytes all = {0};
  for (u32 level = 0; level < 32; level++)
    if (runs[level].length) all = all.length ? mergeRuns(&runs[level], all) : runs[level];
  return all;
}
