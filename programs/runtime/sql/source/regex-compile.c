/* Parses a regular expression, and writes its instructions. */
#include "regex.h"

/* These bound the work for each character of a text, and the stack. RE2 has the same `REPEATS_MAX`. */
enum { INSTRUCTIONS_MAX = 10000, REPEATS_MAX = 1000, NESTING_MAX = 100, CODE_MAX = 0x1fffff };

static Regex *regex;
static const u8 *start, *at, *end;

_Noreturn static void refuse(const char *why) {
  Bytes message = {0};
  putText(&message, "the regular expression '");
  put(&message, start, end - start < 60 ? end - start : 60);
  putText(&message, "' ");
  put(&message, why, lengthOf(why) + 1);
  fail((char *)message.at);
}

static bool takes(const char *text) {
  const u8 *next = at;
  for (; *text; text++)
    if (next == end || *next++ != *text) return false;
  at = next;
  return true;
}

INLINE int size(void) { return regex->instructions.length / sizeof(Instruction); }
INLINE int rangeCount(void) { return regex->ranges.length / sizeof(CodeRange); }
INLINE Instruction *instructionAt(int place) { return (Instruction *)regex->instructions.at + place; }

__attribute__((noinline)) static void insert(int place, Instruction instruction) {
  if (size() >= INSTRUCTIONS_MAX) refuse("is too large; use fewer or smaller repetitions");
  roomFor(&regex->instructions, sizeof instruction);
  for (int moved = size(); moved > place; moved--) *instructionAt(moved) = *instructionAt(moved - 1);
  *instructionAt(place) = instruction;
  regex->instructions.length += sizeof instruction;
}

static void emit(u8 kind, int a) { insert(size(), (Instruction){kind, .a = a}); }

static void emitCode(u32 code, u32 flags) {
  if (flags & IGNORES_CASE) emit(FOLDED_CODE, foldedCode(code));
  else emit(CODE, code);
}

static void emitSet(int first, bool isNegated, u32 flags) {
  insert(size(), (Instruction){SET, isNegated, flags & IGNORES_CASE, first, rangeCount() - first});
}

static void addRange(u32 first, u32 last) { put(&regex->ranges, &(CodeRange){first, last}, sizeof(CodeRange)); }

/* `pairs` has the first and the last character of each range, in order. */
static void addRanges(const char *pairs, bool isNegated) {
  u32 next = 0;
  for (; *pairs; next = pairs[1] + 1, pairs += 2) {
    // A string cannot contain the code 0, so 1 stands for it.
    u32 first = *pairs == 1 ? 0 : *pairs;
    if (!isNegated) addRange(first, pairs[1]);
    else if (first > next) addRange(next, first - 1);
  }
  if (isNegated) addRange(next, CODE_MAX);
}

/* Reads \d, \s, \w or one of their opposites. */
static bool takesShorthand(void) {
  u8 letter = end - at >= 2 && *at == '\\' ? at[1] | 32 : 0;
  if (letter != 'd' && letter != 's' && letter != 'w') return false;
  addRanges(letter == 'd' ? "09" : letter == 's' ? "\t\n\f\r  " : "09AZ__az", at[1] != letter);
  at += 2;
  return true;
}

static bool takesNamedClass(u32 flags) {
  static const char classes[][2][9] = {
      {"alnum:]", "09AZaz"}, {"alpha:]", "AZaz"},    {"ascii:]", "\1\177"},   {"blank:]", "\t\t  "},
      {"digit:]", "09"},     {"graph:]", "!~"},      {"lower:]", "az"},       {"print:]", " ~"},
      {"space:]", "\t\r  "}, {"upper:]", "AZ"},      {"punct:]", "!/:@[`{~"}, {"word:]", "09AZ__az"},
      {"xdigit:]", "09AFaf"}, {"cntrl:]", "\1\37\177\177"},
  };
  if (!takes("[:")) return false;
  bool isNegated = takes("^");
  if (flags & IGNORES_CASE && (takes("lower:]") || takes("upper:]"))) return addRanges("AZaz", isNegated), true;
  for (u32 index = 0; index < sizeof classes / sizeof *classes; index++)
    if (takes(classes[index][0])) return addRanges(classes[index][1], isNegated), true;
  refuse("has an unknown class; write one such as [[:alpha:]], or \\[ for a bracket");
}

static u32 takeHexDigit(void) {
  if (at == end || (!isDigit(*at) && (*at | 32u) - 'a' >= 6)) refuse("has an invalid code; write \\x41 or \\x{20ac}");
  return isDigit(*at) ? *at++ - '0' : (*at++ | 32) - 'a' + 10;
}

/* Reads a character that stands for itself, or an escape for one. */
static u32 takeLiteral(void) {
  bool isEscaped = takes("\\");
  if (at == end) refuse("ends too early; close each [, and write \\\\ for a backslash");
  u32 code = takeCode(&at, end);
  if (!isEscaped || (code - '0' >= 10 && (code | 32) - 'a' >= 26)) return code;
  for (const char *pair = "a\af\fn\nr\rt\tv\v"; *pair; pair += 2)
    if (code == *pair) return pair[1];
  if (code - '0' < 10) refuse("has a backreference, which is not available; compare results of regexp_extract()");
  if (code != 'x') refuse("has an escape that is not available; write \\b, \\x{20ac}, or ranges such as [A-Za-zÀ-ÿ]");
  bool hasBraces = takes("{");
  code = takeHexDigit();
  if (!hasBraces) return 16 * code + takeHexDigit();
  while (!takes("}"))
    if ((code = 16 * code + takeHexDigit()) > CODE_MAX) refuse("has a code that is too large");
  return code;
}

static void readSet(u32 flags) {
  int first = rangeCount();
  bool isNegated = takes("^");
  do {
    if (takesShorthand() || takesNamedClass(flags)) continue;
    u32 low = takeLiteral(), high = end - at >= 2 && at[1] != ']' && takes("-") ? takeLiteral() : low;
    if (high < low) refuse("has a range that ends before it starts; write \\- for a hyphen");
    addRange(low, high);
    for (u32 index = 0, code; flags & IGNORES_CASE && high > 127 && (code = irregularCode(index)); index++)
      if (code >= low && code <= high) addRange(foldedCode(code), foldedCode(code));
  } while (!takes("]"));
  emitSet(first, isNegated, flags);
}

static void readChoice(u32 flags, int depth);

/* Reads what follows an opening parenthesis. `(?i)` changes the flags of the enclosing group. */
static void readGroup(u32 *outerFlags, int depth) {
  if (takes("?=") || takes("?!") || takes("?<=") || takes("?<!"))
    refuse("looks ahead or behind, which is not available; extract a group, or combine tests with AND NOT");
  u32 flags = *outerFlags, slot = SLOT_COUNT;
  if (takes("?P<") || takes("?<")) {
    while (at < end && *at++ != '>') {}
    slot = 2 * ++regex->groups;
  } else if (takes("?"))
    for (bool isCleared = false; !takes(":");) {
      if (takes(")")) return (void)(*outerFlags = flags);
      isCleared |= takes("-");
      u32 flag = takes("i") ? IGNORES_CASE : takes("s") ? DOT_IS_ANY : takes("m") ? HAS_LINES : takes("U") ? IS_LAZY : 0;
      if (!flag) refuse("has an unknown flag; there are (?i), (?m), (?s) and (?U)");
      flags = isCleared ? flags & ~flag : flags | flag;
    }
  else slot = 2 * ++regex->groups;
  if (slot < SLOT_COUNT) emit(SAVE, slot);
  readChoice(flags, depth + 1);
  if (!takes(")")) refuse("lacks a ); write \\( for a parenthesis");
  if (slot < SLOT_COUNT) emit(SAVE, slot + 1);
}

static int takeRepeats(void) {
  int count = at < end && isDigit(*at) ? 0 : -1;
  for (; at < end && isDigit(*at); at++)
    if (count <= REPEATS_MAX) count = 10 * count + *at - '0';
  return count;
}

/* `most` is -1 for no limit. */
static bool takesRepetition(int *least, int *most) {
  if (takes("*") || takes("+") || takes("?")) return *least = at[-1] == '+', *most = at[-1] == '?' ? 1 : -1, true;
  const u8 *brace = at;
  if (!takes("{")) return false;
  *least = takeRepeats();
  *most = takes(",") ? takeRepeats() : *least;
  if (*least < 0 || !takes("}")) return at = brace, false;
  if (*least > REPEATS_MAX || *most > REPEATS_MAX || (*most >= 0 && *most < *least))
    refuse("has an invalid repetition; write {n,m} with n <= m <= 1000");
  return true;
}

INLINE Instruction forkOf(int more, int done, bool isLazy) {
  return (Instruction){FORK, .a = isLazy ? done : more, .b = isLazy ? more : done};
}

/* Repeats the instructions from `first`. x* becomes (x+)?, which is also right if x can be empty. */
static void repeat(int first, int least, int most, bool isLazy) {
  static Bytes body;
  int length = size() - first, copies = most >= 0 ? most : least > 0 ? least : 1;
  body.length = 0;
  put(&body, instructionAt(first), length * sizeof(Instruction));
  regex->instructions.length -= body.length;
  int after = first + copies * length + (copies - least) + (most < 0);
  for (int copy = 0; copy < copies; copy++) {
    if (copy >= least) insert(size(), forkOf(1, after - size(), isLazy));
    for (int index = 0; index < length; index++) insert(size(), ((Instruction *)body.at)[index]);
  }
  if (most < 0) insert(size(), forkOf(-length, 1, isLazy));
}

static void readTerm(u32 *flags, int depth) {
  int first = size(), firstRange = rangeCount(), least, most;
  if (takesRepetition(&least, &most)) refuse("repeats nothing; write .* for any text, or \\* for an asterisk");
  if (takes("(")) readGroup(flags, depth);
  else if (takes("[")) readSet(*flags);
  else if (takes("^") || takes("\\A")) emit(AT_START, at[-1] == '^' && *flags & HAS_LINES);
  else if (takes("$") || takes("\\z")) emit(AT_END, at[-1] == '$' && *flags & HAS_LINES);
  else if (takes("\\b") || takes("\\B")) emit(AT_EDGE, at[-1] == 'b');
  else if (takesShorthand()) emitSet(firstRange, false, *flags);
  else if (takes(".")) addRanges(*flags & DOT_IS_ANY ? "" : "\n\n", false), emitSet(firstRange, true, 0);
  else if (takes("\\Q"))
    while (at < end && !takes("\\E")) first = size(), emitCode(takeCode(&at, end), *flags);
  else emitCode(takeLiteral(), *flags);
  if (takesRepetition(&least, &most)) repeat(first, least, most, takes("?") != !!(*flags & IS_LAZY));
}

static void readChoice(u32 flags, int depth) {
  if (depth > NESTING_MAX) refuse("is nested too deeply");
  // Until the end is known, each jump has the place of the one before it.
  int jump = -1;
  for (;;) {
    int first = size();
    while (at < end && *at != '|' && *at != ')') readTerm(&flags, depth);
    if (!takes("|")) break;
    insert(first, forkOf(1, size() + 2 - first, false));
    emit(JUMP, jump);
    jump = size() - 1;
  }
  for (int earlier; jump >= 0; jump = earlier) {
    earlier = instructionAt(jump)->a;
    instructionAt(jump)->a = size() - jump;
  }
}

void compileRegex(Regex *to, const Cell *pattern, u32 flags) {
  regex = to;
  regex->instructions.length = regex->ranges.length = regex->groups = regex->forks = 0;
  start = at = pattern->bytes;
  end = at + pattern->length;
  if (flags & IS_ANCHORED) emit(AT_START, false);
  while (flags & IS_LITERAL && at < end) emitCode(takeCode(&at, end), flags);
  readChoice(flags, 0);
  if (at < end) refuse("has a ) without a (; write \\) for a parenthesis");
  if (flags & IS_ANCHORED) emit(AT_END, false);
  emit(ACCEPT, 0);
  for (int place = 0; place < size(); place++)
    if (instructionAt(place)->kind == FORK) instructionAt(place)->fork = regex->forks++;
}
