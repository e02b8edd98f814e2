/* A deterministic clock in UTC, and deterministic random numbers. */
#include "system.h"

WASI(u32, clock_time_get)(u32, u64, u64 *);
WASI(u32, random_get)(u8 *, u32);

/* Nanoseconds that are added to the clock. Sleeping only moves the clock forward. */
static u64 skipped;

EXPORT(u32, wasi_clock_time_get)(u32 id, u64 precision, u64 *to) {
  *to = 1000000000;
  u32 error = hasWasi ? w_clock_time_get(id, precision, to) : (skipped += 1000, 0);
  *to += skipped;
  return error;
}
EXPORT(u32, wasi_clock_res_get)(u32 id, u64 *to) { return *to = 1000, 0; }
EXPORT(double, emscripten_date_now)(void) {
  u64 now;
  wasi_clock_time_get(0, 0, &now);
  return now / 1e6;
}
/* Timed waits poll this, so each call skips a millisecond. */
EXPORT(double, emscripten_get_now)(void) { return skipped += 1000000, emscripten_date_now(); }
EXPORT(void, emscripten_thread_sleep)(double ms) { skipped += ms > 0 ? (u64)(ms * 1e6) + 1 : 0; }

static Part seeds[2];
static u64 state;

void seedRandom(Part a, Part b) { seeds[0] = a, seeds[1] = b; }

/* SplitMix64. */
static u64 nextRandom(void) {
  u64 z = state += 0x9e3779b97f4a7c15;
  z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
  z = (z ^ z >> 27) * 0x94d049bb133111eb;
  return z ^ z >> 31;
}

EXPORT(u32, wasi_random_get)(u8 *to, u32 length) {
  if (hasWasi) return w_random_get(to, length);
  for (Part *seed = seeds; seed < seeds + 2; seed++) {
    state = nextRandom() ^ seed->length;
    for (u64 word; seed->length >= 8; seed->at += 8, seed->length -= 8)
      __builtin_memcpy(&word, seed->at, 8), state = nextRandom() ^ word;
    for (; seed->length; seed->length--) state = nextRandom() ^ *seed->at++;
  }
  while (length--) *to++ = nextRandom();
  return 0;
}

/* struct tm. */
typedef struct { int second, minute, hour, day, month, year, weekday, yearDay, isSummer, offset; } Time;
static i64 floored(i64 a, i64 b) { return a / b - (a % b < 0); }
static i64 daysBefore(i64 year, int month) {
  static const short before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334};
  i64 leap = year - (month < 2);
  return (year - 1970) * 365 + floored(leap, 4) - floored(leap, 100) + floored(leap, 400) - 477 + before[month];
}
EXPORT(void, _gmtime_js)(i64 time, Time *to) {
  i64 days = floored(time, 86400), rest = time - days * 86400, year = 1971 + floored(days * 400, 146097);
  while (daysBefore(year, 0) > days) year--;
  int month = 11;
  while (daysBefore(year, month) > days) month--;
  *to = (Time){rest % 60, rest / 60 % 60, rest / 3600, days - daysBefore(year, month) + 1, month, year - 1900,
               days + 4 - floored(days + 4, 7) * 7, days - daysBefore(year, 0)};
}
EXPORT(void, _localtime_js)(i64 time, Time *to) { _gmtime_js(time, to); }
EXPORT(i64, _timegm_js)(Time *t) {
  i64 years = floored(t->month, 12), days = daysBefore(1900ll + t->year + years, t->month - years * 12) + t->day - 1;
  i64 time = days * 86400 + t->hour * 3600ll + t->minute * 60ll + t->second;
  return _gmtime_js(time, t), time;
}
EXPORT(i64, _mktime_js)(Time *t) { return _timegm_js(t); }
EXPORT(void, _tzset_js)(int *zone, int *summer, char *a, char *b) { *zone = *summer = 0, copy(a, "UTC", 4), copy(b, "UTC", 4); }
