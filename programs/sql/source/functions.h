/* The functions and the collation with which the planner gives SQLite the types that it lacks. */
#pragma once
#include "cell.h"

void installFunctions(sqlite3 *db);
