/* Find a cell in a record, and read the number in it. */
#ifndef CELLS_H
#define CELLS_H

#include "tally.h"

/* Where the cell of a column (from 1) begins; 0 if there is none. */
const u8 *find_cell(const u8 *line, const u8 *end, u64 column);

/*
 * Reads a cell that holds a plain decimal number and nothing else as a whole number of 10^-digits.
 * Returns 0 for anything else.
 */
int parse_number(const u8 *cell, const u8 *end, u32 digits, i64 *number);

#endif
