/* Writes the result as the JSON that node/sql/result.ts reads. */
#pragma once
#include "cell.h"

/* The stored rows have `width` cells, of which `shown` appear. */
Bytes resultText(const char **names, const u8 *rows, const u8 *end, u32 width, u32 shown,
                 u32 skipped);
