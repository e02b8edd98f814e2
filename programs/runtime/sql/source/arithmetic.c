/* Arithmetic that fails instead of losing digits, and DuckDB's division and rounding. */
#include "decimal.h"
#include "functions.h"
#include "number.h"

_Noreturn static void failForOverflow(void) {
  fail("integer overflow: a result needs more than 64 bits; cast an operand to decimal(38, 0) or double");
}

_Noreturn static void failForZero(void) { fail("division by zero; write nullif(divisor, 0) to get NULL"); }

/* The number that SQLite's operators take a cell for. */
static Cell operand(const Cell *cell) {
  static sqlite3_stmt *convert;
  if (cell->type < TEXT) return *cell;
  if (!convert) convert = prepare("select ? + 0");
  sqlite3_reset(convert);
  bindCell(convert, 1, cell);
  step(convert);
  return cellOf(sqlite3_column_value(convert, 0));
}

INLINE double asReal(Cell number) { return number.type == REAL ? number.real : number.integer; }

/* The builtin for this would need a library for 128 bits. */
INLINE bool productOverflows(i64 a, i64 b, i64 *product) {
  *product = (u64)a * b;
  return __builtin_fabs((double)a * b - *product) > 0x1p60;
}

INLINE Cell checked(const Cell *given, char sign) {
  Cell a = operand(given), b = operand(given + 1);
  if (a.type != INTEGER || b.type != INTEGER)
    return realCell(sign == '*' ? asReal(a) * asReal(b) : asReal(a) + (sign == '+' ? asReal(b) : -asReal(b)));
  i64 result;
  if (sign == '+'   ? __builtin_add_overflow(a.integer, b.integer, &result)
      : sign == '-' ? __builtin_sub_overflow(a.integer, b.integer, &result)
                    : productOverflows(a.integer, b.integer, &result))
    failForOverflow();
  return integerCell(result);
}

static Cell add(const Cell *given) { return checked(given, '+'); }
static Cell subtract(const Cell *given) { return checked(given, '-'); }
static Cell multiply(const Cell *given) { return checked(given, '*'); }

static Cell inRange(const Cell *given) {
  if (given->type == REAL && __builtin_fabs(given->real) >= 0x1p63) failForOverflow();
  return *given;
}

static Cell divide(const Cell *given) {
  if (asReal(given[1]) == 0) failForZero();
  if (given[0].type != INTEGER || given[1].type != INTEGER) return realCell(asReal(given[0]) / asReal(given[1]));
  return given[1].integer == -1 ? multiply(given) : integerCell(given[0].integer / given[1].integer);
}

static i64 remainderOf(i64 a, i64 b) {
  if (b == 0) failForZero();
  return b == -1 ? 0 : a % b;
}

static Cell modulo(const Cell *given) { return integerCell(remainderOf(given[0].integer, given[1].integer)); }

/* Zero has no sign, because stored rows would lose it. */
static Cell divideReals(const Cell *given) { return realCell(given[0].real / (given[1].real + 0.0)); }

/* Scaling first turns the double next to 14.95 into an exact half, which then rounds away from zero. */
static Cell roundReal(const Cell *given) {
  i64 places = given[1].integer;
  double unit = 1;
  for (int at = 0; at < 309 && (at < places || -at > places); at++) unit *= 10;
  double scaled = places < 0 ? given->real / unit : given->real * unit, whole = __builtin_trunc(scaled);
  if (!(__builtin_fabs(scaled) < 0x1p52)) return *given;
  if (__builtin_fabs(scaled - whole) >= 0.5) whole += scaled < 0 ? -1 : 1;
  return realCell(whole == 0 ? 0 : places < 0 ? whole * unit : whole / unit);
}

static Decimal number;

/* The second argument is the number of zeros, from 1 to 9. */
static Cell roundToTens(const Cell *given) {
  readDecimal(&number, given);
  roundDecimal(&number, -given[1].integer);
  return decimalCell(resultBuffer(), &number);
}

/* Drops the fraction. The second argument is -1 to round down, 1 to round up, and 0 toward zero. */
static Cell wholeDecimal(const Cell *given) {
  Decimal cut, step = {0};
  readDecimal(&cut, given);
  if (cut.low < 0 && cut.isNegative == (given[1].integer < 0)) setScaled(&step, given[1].integer, 0);
  for (int at = 0; at < cut.count && cut.low + at < 0; at++) cut.limbs[at] = 0;
  addDecimals(&number, &cut, &step);
  return decimalCell(resultBuffer(), &number);
}

static i64 billionths(const Cell *cell) {
  readDecimal(&number, cell);
  if (number.low < -1 || number.low + number.count > 1)
    fail("% takes decimals with at most nine digits on each side of the point; cast them to double");
  i64 units = 0;
  for (int at = 0; at < number.count; at++) units += (i64)number.limbs[at] * (number.low + at ? 1 : BILLION);
  return number.isNegative ? -units : units;
}

static Cell decimalModulo(const Cell *given) {
  i64 dividend = billionths(given);
  setScaled(&number, remainderOf(dividend, billionths(given + 1)), 9);
  number.isInteger = false;
  return decimalCell(resultBuffer(), &number);
}

const Scalar arithmeticScalars[] = {
    {"checked_add", "aa", add},
    {"checked_subtract", "aa", subtract},
    {"checked_multiply", "aa", multiply},
    {"checked_range", "a", inRange},
    {"checked_divide", "aa", divide},
    {"checked_modulo", "ii", modulo},
    {"real_divide", "rr", divideReals},
    {"real_round", "ri", roundReal},
    {"decimal_tens", "ai", roundToTens},
    {"decimal_whole", "ai", wholeDecimal},
    {"decimal_modulo", "aa", decimalModulo},
    {0},
};
