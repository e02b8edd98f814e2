/* Sums, differences and products of decimals, as one call for a whole expression.
 *
 * The first argument lists the steps in postfix order, as decimal digits from the lowest:
 * a * (1 - b) is decimal_formula(43111, a, 1, b). */
#include "decimal.h"
#include "functions.h"
#include "number.h"

enum { OPERAND = 1, ADD, SUBTRACT, MULTIPLY };
enum { OPERANDS_MAX = 9 };

/* `units` / 10^`places`. A double holds every integer below `UNITS_MAX` exactly. */
typedef struct { double units; int places; } Scaled;
#define UNITS_MAX 1e15

INLINE bool readScaled(Scaled *to, double real) {
  for (to->places = 2; to->places <= 8; to->places += 2) {
    to->units = __builtin_rint(real * powersOfTen[to->places]);
    if (to->units / powersOfTen[to->places] == real) return true;
  }
  return false;
}

/* False unless every step stays within 15 digits, as it does for most amounts. */
INLINE bool computeSmall(Scaled *stack, u64 steps, sqlite3_value **values) {
  Scaled *top = stack - 1;
  for (; steps; steps /= 10) {
    u32 step = steps % 10;
    if (step == OPERAND) {
      int type = sqlite3_value_type(*values);
      if (type > SQLITE_FLOAT) return false;
      *++top = (Scaled){sqlite3_value_double(*values++), 0};
      if (type == SQLITE_FLOAT && !readScaled(top, top->units)) return false;
    } else {
      Scaled right = *top--;
      if (step == MULTIPLY) top->units *= right.units, top->places += right.places;
      else {
        // If scaling is inexact, the result is too large as well.
        if (top->places > right.places) right.units *= powersOfTen[top->places - right.places];
        else top->units *= powersOfTen[right.places - top->places], top->places = right.places;
        top->units += step == ADD ? right.units : -right.units;
      }
    }
    if (!(__builtin_fabs(top->units) < UNITS_MAX) || top->places > 22) return false;
  }
  return true;
}

/* False if an operand is NULL. */
static bool computeWide(Decimal *stack, u64 steps, sqlite3_value **values) {
  for (Decimal *top = stack - 1; steps; steps /= 10) {
    u32 step = steps % 10;
    if (step == OPERAND) {
      Cell cell = cellOf(*values++);
      if (cell.type == NONE) return false;
      readDecimal(++top, &cell);
      continue;
    }
    top->isNegative ^= step == SUBTRACT;
    (step == MULTIPLY ? multiplyDecimals : addDecimals)(top + 1, top - 1, top);
    memcpy(top - 1, top + 1, offsetof(Decimal, limbs) + top[1].count * sizeof(u32));
    top--;
  }
  return true;
}

/* `decimal_term` is for the argument of a sum, which also takes a short decimal as a real. */
static void formula(sqlite3_context *context, int count, sqlite3_value **values) {
  static Decimal wide[OPERANDS_MAX + 1];
  Scaled small[OPERANDS_MAX];
  u64 steps = sqlite3_value_int64(*values++);
  if (computeSmall(small, steps, values)) {
    if (small->places > 0 && sqlite3_user_data(context))
      return sqlite3_result_double(context, small->units / powersOfTen[small->places]);
    setScaled(wide, small->units, small->places);
    wide->isInteger = small->places == 0;
  } else if (!computeWide(wide, steps, values)) return;
  Cell result = decimalCell(resultBuffer(), wide);
  returnCell(context, &result);
}

void installFormulas(void) {
  installVariadic("decimal_formula", formula, false);
  installVariadic("decimal_term", formula, true);
}
