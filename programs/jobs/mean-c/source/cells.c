#include "cells.h"

/* Numbers are at most this far from zero, so that nothing overflows here. */
#define NUMBER_MAX (((u64)1 << 61) - 1)

const u8 *find_cell(const u8 *line, const u8 *end, u64 column) {
  const u8 *at = line;
  for (u64 left = column - 1; left > 0; at++) {
    if (at >= end) return 0;
    if (*at == '\t') left--;
  }
  return at;
}

/* Puts a digit behind a number; 0 where that is too much. */
static int add_digit(u64 *value, u64 digit) {
  /* Asked before the product, which may wrap; and without a division, which is dear. */
  if (*value > NUMBER_MAX / 10 || (*value == NUMBER_MAX / 10 && digit > NUMBER_MAX % 10)) return 0;
  *value = *value * 10 + digit;
  return 1;
}

int parse_number(const u8 *cell, const u8 *end, u32 digits, i64 *number) {
  const u8 *at = cell;
  int is_negative = at < end && *at == '-';
  if (is_negative) at++;
  u64 value = 0;
  u32 seen = 0, behind = 0;
  int has_point = 0;
  for (; at < end; at++) {
    if (*at == '.' && !has_point) {
      has_point = 1;
      continue;
    }
    if (*at < '0' || *at > '9') break;
    seen = 1;
    if (has_point) {
      /* Zeros beyond the last digit say nothing. */
      if (behind == digits && *at == '0') continue;
      if (behind == digits) return 0;
      behind++;
    }
    if (!add_digit(&value, *at - '0')) return 0;
  }
  for (; behind < digits; behind++)
    if (!add_digit(&value, 0)) return 0;
  *number = is_negative ? -(i64)value : (i64)value;
  return seen && (at == end || *at == '\t');
}
