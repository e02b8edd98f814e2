/* Reads and writes the JSON text in which the engine keeps lists and nested values. */
#pragma once
#include "functions.h"

/* What remains of a JSON array, from the bracket or comma before its next element. */
typedef struct { const u8 *at, *end; } Elements;

/* Fails unless the cell is in brackets. */
Elements elementsOf(const Cell *list);
/* Sets `json` to the text of the next element, or returns false. */
bool takeElement(Elements *elements, Cell *json);
/* The value of JSON text. An array or an object stays text, and a string may be in `buffer`. */
Cell jsonValue(Bytes *buffer, Cell json);
void putJson(Bytes *out, const Cell *value);
