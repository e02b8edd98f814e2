/* Dates, times and timestamps. node/reader/cells/dates.ts defines their keys. */
#pragma once
#include "cell.h"

enum { DATE_BYTES = 10, KEY_BYTES_MAX = 32 };

int daysIn(int year, int month);

/* Writes the key of a moment and returns its length, or 0 if the text is not a moment.
 * `order` is the first field of a date: d, m or y. With any other letter, an ambiguous date fails. */
u32 momentKey(u8 *key, const Cell *text, char order);
