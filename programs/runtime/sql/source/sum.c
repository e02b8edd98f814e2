/* Stores, merges and rounds exact sums.
 *
 * A stored sum is its count, a byte of flags, the place of its lowest digit, the number of its
 * digits, and the digits of its magnitude, of which the first and the last are not zero. */
#include "sum.h"
#include "database.h"
#include "number.h"

enum { HAS_REAL = 1, HAS_INFINITY = 2, HAS_NEGATIVE_INFINITY = 4, IS_NEGATIVE = 8, IS_DECIMAL = 16 };

void widenSum(Sum *sum, int low, int high) {
  if (sum->width == 0) sum->low = low;
  if (low > sum->low) low = sum->low;
  if (high < sum->low + sum->width) high = sum->low + sum->width;
  i64 *digits = lasting((high - low) * sizeof(i64));
  for (int at = 0; at < sum->width; at++) digits[sum->low - low + at] = sum->digits[at];
  sum->digits = digits;
  sum->low = low;
  sum->width = high - low;
}

void addAnyDecimal(Sum *sum, const Cell *cell, int times) {
  Decimal number;
  readDecimal(&number, cell);
  sum->count += times;
  sum->reals += times * !number.isInteger;
  int low = UNITS + number.low, high = low + number.count;
  if (low < sum->low || high > sum->low + sum->width) widenSum(sum, low, high);
  i64 sign = number.isNegative ? -times : times;
  for (int at = 0; at < number.count; at++) sum->digits[low - sum->low + at] += sign * number.limbs[at];
}

Cell numberOf(sqlite3_value *value) {
  int type = sqlite3_value_numeric_type(value);
  if (type == SQLITE_NULL) return (Cell){0};
  if (type == SQLITE_INTEGER) return integerCell(sqlite3_value_int64(value));
  return realCell(sqlite3_value_double(value));
}

/* Where sums are added up; all zero between two uses. */
static i64 scratch[SUM_DIGITS + 1];

/* Carries from `low` into the digit `high`, and leaves the magnitude. Returns whether it was negative. */
static bool carryDecimal(int low, int high) {
  for (int at = low; at < high; at++) {
    i64 carry = scratch[at] / BILLION - (scratch[at] % BILLION < 0);
    scratch[at] -= carry * BILLION;
    scratch[at + 1] += carry;
  }
  if (scratch[high] >= 0) return false;
  for (int at = low; at <= high; at++) scratch[at] = -scratch[at];
  carryDecimal(low, high);
  return true;
}

/* Stores the digits of `scratch` from `low` to below `high`, after carrying. */
static void putScratch(Bytes *out, u64 count, u32 flags, int low, int high) {
  if (flags & IS_DECIMAL && carryDecimal(low, high++)) flags |= IS_NEGATIVE;
  putCount(out, count);
  u8 *head = roomFor(out, 3 + 4 * SUM_DIGITS);
  Four *digits = (Four *)(head + 3);
  int width = 0;
  i64 carry = 0;
  for (int at = low; at < high; at++, carry >>= 32) {
    digits[width] = carry += scratch[at];
    scratch[at] = 0;
    if (width == 0 && (u32)carry == 0) low++;
    else width++;
  }
  digits[width++] = carry;
  if (carry < 0) {
    flags |= IS_NEGATIVE;
    digits[0] = -digits[0];
    for (int at = 1; at < width; at++) digits[at] = ~digits[at];
  }
  while (width > 0 && digits[width - 1] == 0) width--;
  head[0] = flags;
  head[1] = width ? low : 0;
  head[2] = width;
  out->length += 3 + 4 * width;
}

void putSum(Bytes *out, const Sum *sum, int kind) {
  int low = sum->width ? sum->low : UNITS, high = low + sum->width;
  for (int at = 0; at < sum->width; at++) scratch[low + at] = sum->digits[at];
  if (sum->lower | sum->upper) {
    scratch[UNITS] += sum->lower;
    scratch[UNITS + 1] += sum->upper;
    if (low > UNITS) low = UNITS;
    if (high < UNITS + 2) high = UNITS + 2;
  }
  u32 flags = (sum->reals ? HAS_REAL : 0) | (sum->infinities[0] ? HAS_INFINITY : 0) |
              (sum->infinities[1] ? HAS_NEGATIVE_INFINITY : 0) | (isDecimalSum(kind) ? IS_DECIMAL : 0);
  putScratch(out, sum->count, flags, low, high);
}

typedef struct { u64 count; u32 flags; int low, width; const Four *digits; } Stored;

INLINE Stored takeSum(const u8 **from) {
  u64 count = takeCount(from);
  const u8 *head = *from;
  if (RARE(head[1] + head[2] >= SUM_DIGITS)) fail("a value is damaged");
  *from += 3 + 4 * head[2];
  return (Stored){count, head[0], head[1], head[2], (const Four *)(head + 3)};
}

void skipSum(const u8 **from) { takeSum(from); }

void absorbSum(Sum *sum, const u8 **from) {
  Stored stored = takeSum(from);
  sum->count += stored.count;
  sum->reals |= stored.flags & HAS_REAL;
  sum->infinities[0] |= stored.flags & HAS_INFINITY;
  sum->infinities[1] |= stored.flags & HAS_NEGATIVE_INFINITY;
  int low = stored.low, high = low + stored.width;
  if (low < high && (low < sum->low || high > sum->low + sum->width)) widenSum(sum, low, high);
  i64 sign = stored.flags & IS_NEGATIVE ? -1 : 1;
  for (int at = 0; at < stored.width; at++) sum->digits[low - sum->low + at] += sign * stored.digits[at];
}

INLINE void addStored(const Stored *sum) {
  i64 sign = sum->flags & IS_NEGATIVE ? -1 : 1;
  for (int at = 0; at < sum->width; at++) scratch[sum->low + at] += sign * sum->digits[at];
}

void mergeSums(Bytes *out, const u8 **fromA, const u8 **fromB) {
  Stored a = takeSum(fromA), b = takeSum(fromB);
  if (a.width == 0) a.low = b.low;
  if (b.width == 0) b.low = a.low;
  addStored(&a);
  addStored(&b);
  int high = a.low + a.width > b.low + b.width ? a.low + a.width : b.low + b.width;
  u32 flags = (a.flags | b.flags) & ~IS_NEGATIVE;
  putScratch(out, a.count + b.count, flags, a.low < b.low ? a.low : b.low, high);
}

static Cell wholeSum(const Stored *sum) {
  bool isNegative = sum->flags & IS_NEGATIVE;
  u64 magnitude = 0;
  for (int at = 0; at < sum->width; at++)
    magnitude |= (u64)sum->digits[at] << 32 * ((sum->low + at - UNITS) & 1);
  if (sum->low + sum->width > UNITS + 2 || magnitude > (1ull << 63) - !isNegative)
    fail("integer overflow: a sum needs more than 64 bits; total() gives it as a real");
  return integerCell(isNegative ? -magnitude : magnitude);
}

static Cell decimalSum(const Stored *sum, int kind, Bytes *buffer) {
  if (sum->count == 0 && kind != DECIMAL_TOTAL) return (Cell){0};
  bool isInteger = kind == DECIMAL_SUM && !(sum->flags & HAS_REAL);
  Decimal number = {sum->flags & IS_NEGATIVE, isInteger, sum->low - UNITS, sum->width};
  for (int at = 0; at < sum->width; at++) number.limbs[at] = sum->digits[at];
  trimDecimal(&number);
  if (kind == DECIMAL_AVERAGE) return realCell(nearestCell(&number).real / sum->count);
  return decimalCell(buffer, &number);
}

Cell finishSum(const u8 **from, int kind, Bytes *buffer) {
  Stored sum = takeSum(from);
  if (isDecimalSum(kind)) return decimalSum(&sum, kind, buffer);
  if (sum.count == 0) return kind == TOTAL ? realCell(0) : (Cell){0};
  if (kind == SUM && !(sum.flags & HAS_REAL)) return wholeSum(&sum);
  if (sum.flags & HAS_INFINITY)
    return sum.flags & HAS_NEGATIVE_INFINITY ? (Cell){0} : realCell(__builtin_inf());
  if (sum.flags & HAS_NEGATIVE_INFINITY) return realCell(-__builtin_inf());
  u32 digits[SUM_DIGITS];
  for (int at = 0; at < sum.width; at++) digits[at] = sum.digits[at];
  double real = roundDigits(digits, sum.width, 32 * (sum.low - UNITS), false);
  if (sum.flags & IS_NEGATIVE) real = -real;
  return realCell(kind == AVERAGE ? real / sum.count : real);
}

/* SQLite frees this with its group, so the digits lie inside. */
typedef struct { Sum sum; i64 digits[SUM_DIGITS]; } Running;

static Sum *runningSum(sqlite3_context *context) {
  Running *running = sqlite3_aggregate_context(context, sizeof(Running));
  if (!running) failForMemory();
  running->sum.digits = running->digits;
  running->sum.width = SUM_DIGITS - 2;
  return &running->sum;
}

static void change(sqlite3_context *context, sqlite3_value *value, int times) {
  bool isDecimal = isDecimalSum((int)sqlite3_user_data(context));
  Cell number = isDecimal ? cellOf(value) : numberOf(value);
  if (number.type == NONE) return;
  if (isDecimal) addDecimal(runningSum(context), &number, times);
  else addNumber(runningSum(context), &number, times);
}

static void enter(sqlite3_context *context, int count, sqlite3_value **values) {
  change(context, values[0], 1);
}

static void leave(sqlite3_context *context, int count, sqlite3_value **values) {
  change(context, values[0], -1);
}

static void report(sqlite3_context *context) {
  static Bytes stored, buffer;
  int kind = (int)sqlite3_user_data(context);
  stored.length = 0;
  putSum(&stored, runningSum(context), kind);
  const u8 *from = stored.at;
  Cell result = finishSum(&from, kind, &buffer);
  returnCell(context, &result);
}

static void install(sqlite3 *db, const char *name, int kind) {
  if (sqlite3_create_window_function(db, name, 1, SQLITE_UTF8, (void *)kind, enter, report, report,
                                     leave, 0))
    failForMemory();
}

void installSums(sqlite3 *db) {
  install(db, "sum", SUM);
  install(db, "avg", AVERAGE);
  install(db, "total", TOTAL);
  install(db, "decimal_sum", DECIMAL_SUM);
  install(db, "decimal_avg", DECIMAL_AVERAGE);
  install(db, "decimal_total", DECIMAL_TOTAL);
}
