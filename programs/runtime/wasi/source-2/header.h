/* The declarations for `exec --header`. */
#pragma once
#include "../source/shim.h"

LINKED(u32, has_header)(void);

u8 outputTag(Bytes input, Bytes output, u32 isHeaderItem);
void joinOutputs(Bytes *out, u8 *from, u8 *to);
