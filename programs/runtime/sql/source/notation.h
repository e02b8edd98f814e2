/* Converts cells, as files have them, to values. The reader has already checked that they fit. */
#pragma once
#include "cell.h"

/* Rewrites a number as `parseNumber` reads it; NULL if the text is not a number.
 * `sign` is the decimal sign of a number such as 1,234. The result lasts until the next call. */
Cell plainNumber(const Cell *text, char sign);
/* 1 or 0; -1 if the text is not a boolean. */
int truthOf(const Cell *text);
/* A cell that is compared as `key` and shown as `text`. Its bytes are in `buffer`, or are the text's. */
Cell spelledCell(Bytes *buffer, const u8 *key, u32 keyLength, Cell text);
