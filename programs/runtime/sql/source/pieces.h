/* The pieces that stages exchange, and the sums that prove it. See node/sql/stages/exchange.ts. */
#pragma once
#include "plan.h"

enum { SUM_WORDS = 1024, SALT_BYTES = 32 };

typedef struct { Four words[SUM_WORDS]; Eight count; } PieceSum;
typedef struct { Four length, partition, sequence; u8 stage[ID_BYTES], salt[SALT_BYTES]; } PieceHead;
/* The zero makes seats keep the value. The value of an item continues with its salt and its pieces. */
typedef struct { u8 zero; PieceSum read, written; } ValueHead;

/* Adds up an item and checks its broadcast pieces, without looking at any cell. */
void checkItem(PieceSum *read, const u8 *item, u32 length);
/* The rows or groups of an input, from the item that was checked. */
Bytes contentOf(const StageInput *input);

void openPieces(const u8 *item, u32 length);
/* The buffer for the next row or group, which has these cells. */
Bytes *pieceFor(const Cell *cells);
/* Whether the pieces no longer fit into a value. */
extern bool hasOverflowed;
/* The value, without the sum that was read. */
Bytes closePieces(void);

void addSums(PieceSum *to, const PieceSum *other);
