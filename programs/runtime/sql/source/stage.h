/* Runs one stage of a query on an item. node/sql/stages/plan.ts has the overview. */
#pragma once
#include "base.h"

/* These return the address and length of a value, as `anw_map` does. */
u64 mapStage(const u8 *item, u32 length);
u64 combineStages(u8 *a, u32 aLength, const u8 *b, u32 bLength);
