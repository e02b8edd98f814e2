/* Regular expressions in the syntax of RE2, compiled to instructions for a matcher. */
#pragma once
#include "functions.h"
#include "unicode.h"

enum {
  /* These read one code: `a` itself, one whose lower case is `a`, or one by the `b` ranges from `a`. */
  CODE, FOLDED_CODE, SET,
  /* Distances are relative, so that instructions can be copied. A fork tries `a` before `b`. */
  FORK, JUMP,
  /* Notes the position in slot `a`. Group n has the slots 2n and 2n + 1. */
  SAVE,
  /* With `a`, these also hold at a line break. */
  AT_START, AT_END,
  /* Holds if `a` says whether this is the edge of a word. */
  AT_EDGE,
  ACCEPT,
};

typedef struct {
  u8 kind;
  bool isNegated, ignoresCase;
  int a, b;
  /* Forks are numbered from 0. */
  u32 fork;
} Instruction;

typedef struct { u32 first, last; } CodeRange;

typedef struct {
  Bytes instructions, ranges;
  u32 groups, forks;
} Regex;

/* Only the groups 0 to 9 can be used. */
enum { SLOT_COUNT = 20 };
/* The same bits as in node/sql/types/strings.ts. */
enum { IGNORES_CASE = 1, DOT_IS_ANY = 2, IS_LITERAL = 4, IS_GLOBAL = 8, IS_ANCHORED = 16, HAS_LINES = 32, IS_LAZY = 64 };

/* Reuses the memory of `regex`. Fails with a message for an invalid pattern. */
void compileRegex(Regex *regex, const Cell *pattern, u32 flags);
