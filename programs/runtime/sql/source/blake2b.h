/* BLAKE2b (RFC 7693) without a key. In WebAssembly it is several times as fast as SHA-256. */
#pragma once
#include "base.h"

enum { DIGEST_BYTES = 64 };

void blake2b(u8 *digest, const u8 *at, u32 length);
