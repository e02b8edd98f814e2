/* The Gregorian calendar. An *instant* is a number of microseconds since 1970, or since midnight. */
#pragma once
#include "functions.h"
#include "moment.h"

#define SECOND_MICROS 1000000ll
#define MINUTE_MICROS (60 * SECOND_MICROS)
#define HOUR_MICROS (60 * MINUTE_MICROS)
#define DAY_MICROS (24 * HOUR_MICROS)

/* In the order of `dateParts` in node/sql/types/calendar.ts. */
enum {
  MILLENNIUM, CENTURY, DECADE, YEAR, QUARTER, MONTH, WEEK, DAY, HOUR, MINUTE, SECOND, MILLISECOND, MICROSECOND,
  WEEKDAY, ISO_WEEKDAY, DAY_OF_YEAR, ISO_YEAR, YEAR_WEEK,
};

typedef struct { int year, month, day; i64 time; } Civil;

bool isValidDate(i64 year, i64 month, i64 day);
i64 instantAt(Civil civil);
/* Reads an instant, or a string that is a moment. */
Civil civilOf(const Cell *cell);
i64 partOf(const Civil *civil, int part);

void putPadded(Bytes *out, u64 number, int digits);
/* Writes HH:MM:SS, and a fraction if there is one. */
void putClock(Bytes *out, u64 micros);

/* Takes an instant, months, days and microseconds. */
Cell shiftMoment(const Cell *given);
Cell isoTimestamp(const Cell *instant);
