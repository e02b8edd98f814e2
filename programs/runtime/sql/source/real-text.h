/* Writes doubles as DuckDB does. */
#pragma once
#include "base.h"

/* The fewest digits that read back as this finite number. JSON uses an exponent later than a cast does. */
void putShortest(Bytes *out, double real, bool isJson);
