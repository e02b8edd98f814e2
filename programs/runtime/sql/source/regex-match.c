/* Matches regular expressions in time linear in the text.
 *
 * The matcher backtracks, but tries each fork only once at each position, because a second try would
 * fail like the first. The marks last for all searches in a text, so replacing all matches is linear too. */
#include "regex.h"

/* Where to go on after a failure; or, without an instruction, the earlier value of a slot. */
typedef struct { const Instruction *next; const u8 *at; int slot; } Pending;

static const Regex *regex;
static const u8 *start, *end, *slots[SLOT_COUNT];
static Bytes pending, marks;
/* The bytes of marks for one position. */
static u32 stride;

static const Regex *compiled(const Cell *pattern, u32 flags) {
  enum { CACHED = 64 };
  typedef struct { Bytes pattern; u32 flags; Regex regex; } Entry;
  static Entry *cache;
  static u32 count;
  if (!cache) cache = zeroed(CACHED * sizeof(Entry));
  for (Entry *entry = cache; entry < cache + (count < CACHED ? count : CACHED); entry++) {
    Cell known = bufferCell(&entry->pattern);
    if (entry->flags == flags && !compareBytes(&known, pattern)) return &entry->regex;
  }
  Entry *entry = cache + count++ % CACHED;
  entry->pattern.length = 0;
  put(&entry->pattern, pattern->bytes, pattern->length);
  compileRegex(&entry->regex, pattern, entry->flags = flags);
  return &entry->regex;
}

/* The first arguments of each function are the text, the pattern and the flags. */
static void begin(const Cell *given) {
  regex = compiled(given + 1, given[2].integer);
  start = given->bytes;
  end = start + given->length;
  stride = (regex->forks + 7) / 8;
  u64 bytes = (given->length + 1ull) * stride;
  if (bytes >> 28) failForMemory();
  memset(roomFor(&marks, bytes), 0, bytes);
}

INLINE void push(Pending entry) {
  *(Pending *)roomFor(&pending, sizeof entry) = entry;
  pending.length += sizeof entry;
}

static bool hasCode(const Instruction *set, u32 code) {
  const CodeRange *ranges = (const CodeRange *)regex->ranges.at + set->a;
  for (int at = 0; at < set->b; at++)
    if (code >= ranges[at].first && code <= ranges[at].last) return true;
  return false;
}

INLINE bool isInSet(const Instruction *set, u32 code) {
  if (!set->ignoresCase || isTurkishI(code)) return set->isNegated != hasCode(set, code);
  code = foldedCode(code);
  return set->isNegated != (hasCode(set, code) || hasCode(set, upperCode(code)));
}

INLINE bool isWordAt(const u8 *at) {
  return at >= start && at < end && (isDigit(*at) || *at == '_' || (*at | 32u) - 'a' < 26);
}

/* Follows one path until it fails or is accepted. */
INLINE bool follow(const Instruction *next, const u8 *at) {
  for (bool holds = true; holds;) {
    const Instruction *one = next++;
    switch (one->kind) {
    case CODE: holds = at < end && takeCode(&at, end) == one->a; break;
    case FOLDED_CODE: holds = at < end && foldedCode(takeCode(&at, end)) == one->a; break;
    case SET: holds = at < end && isInSet(one, takeCode(&at, end)); break;
    case AT_START: holds = at == start || (one->a && at[-1] == '\n'); break;
    case AT_END: holds = at == end || (one->a && *at == '\n'); break;
    case AT_EDGE: holds = (isWordAt(at - 1) != isWordAt(at)) == one->a; break;
    case JUMP: next = one + one->a; break;
    case SAVE:
      push((Pending){0, slots[one->a], one->a});
      slots[one->a] = at;
      break;
    case FORK: {
      u8 *mark = marks.at + (at - start) * stride + one->fork / 8, bit = 1 << one->fork % 8;
      if (*mark & bit) return false;
      *mark |= bit;
      push((Pending){one + one->b, at});
      next = one + one->a;
      break;
    }
    default: slots[1] = at; return true;
    }
  }
  return false;
}

/* Finds the first match from a position, and leaves its groups in `slots`. */
static bool search(const u8 *from) {
  const Instruction *first = (const Instruction *)regex->instructions.at;
  memset(slots, 0, sizeof slots);
  // Marks at the end of the previous match may belong to the path that succeeded.
  memset(marks.at + (from - start) * stride, 0, stride);
  pending.length = 0;
  for (;; takeCode(&from, end)) {
    if (first->kind == CODE && first->a < 128)
      while (from < end && *from != first->a) from++;
    slots[0] = from;
    for (Pending entry = {first, from};; entry = *(Pending *)(pending.at + (pending.length -= sizeof entry))) {
      if (!entry.next) slots[entry.slot] = entry.at;
      else if (follow(entry.next, entry.at)) return true;
      if (pending.length == 0) break;
    }
    if (from == end || (first->kind == AT_START && !first->a)) return false;
  }
}

static Cell groupText(u32 group) {
  return slots[2 * group + 1] ? sliceCell(slots[2 * group], slots[2 * group + 1]) : sliceCell(start, start);
}

static Cell matches(const Cell *given) {
  begin(given);
  return integerCell(search(start));
}

static Cell extracted(const Cell *given) {
  if ((u64)given[3].integer >= SLOT_COUNT / 2) fail("regexp_extract() takes a group from 0 to 9");
  begin(given);
  return search(start) ? groupText(given[3].integer) : sliceCell(start, start);
}

static void putReplacement(Bytes *out, const Cell *replacement) {
  for (const u8 *at = replacement->bytes, *last = at + replacement->length; at < last; at++) {
    if (*at != '\\' || (++at < last && *at == '\\')) putByte(out, *at);
    else if (at < last && isDigit(*at) && *at - '0' <= regex->groups) {
      Cell group = groupText(*at - '0');
      put(out, group.bytes, group.length);
    } else fail("in the replacement of regexp_replace(), write \\\\ for a backslash, and \\1 only for a group that exists");
  }
}

static Cell replaced(const Cell *given) {
  begin(given);
  Bytes *out = resultBuffer();
  const u8 *copied = start, *from = start;
  for (bool isFirst = true; (isFirst || given[2].integer & IS_GLOBAL) && search(from); isFirst = false) {
    // An empty match directly after another match does not count.
    if (!isFirst && slots[1] == copied) {
      if (from == end) break;
      takeCode(&from, end);
      continue;
    }
    put(out, copied, slots[0] - copied);
    putReplacement(out, given + 3);
    copied = from = slots[1];
  }
  put(out, copied, end - copied);
  return bufferCell(out);
}

const Scalar regexScalars[] = {
    {"regex_test", "ssi", matches}, {"regex_extract", "ssii", extracted}, {"regex_replace", "ssis", replaced}, {0},
};
