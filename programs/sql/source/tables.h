/* Shows the tables of the plan to SQLite, as the virtual tables t0, t1 and so on. */
#pragma once
#include "scan.h"

void installTables(sqlite3 *db);

/* The scan that SQLite opened last on the input. */
extern Scan *inputScan;
