/* The rounds of BLAKE2b are written out, so that its state stays in locals. */
#include "blake2b.h"

static const u64 initial[8] = {
    0x6a09e667f3bcc908, 0xbb67ae8584caa73b, 0x3c6ef372fe94f82b, 0xa54ff53a5f1d36f1,
    0x510e527fade682d1, 0x9b05688c2b3e6c1f, 0x1f83d9abfb41bd6b, 0x5be0cd19137e2179,
};

#define HALF(a, b, c, d, word, first, second) \
  v[a] += v[b] + block[word], v[d] = __builtin_rotateright64(v[d] ^ v[a], first); \
  v[c] += v[d], v[b] = __builtin_rotateright64(v[b] ^ v[c], second);
#define MIX(a, b, c, d, x, y) HALF(a, b, c, d, x, 32, 24) HALF(a, b, c, d, y, 16, 63)
#define ROUND(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p) \
  MIX(0, 4, 8, 12, a, b) MIX(1, 5, 9, 13, c, d) MIX(2, 6, 10, 14, e, f) MIX(3, 7, 11, 15, g, h) \
  MIX(0, 5, 10, 15, i, j) MIX(1, 6, 11, 12, k, l) MIX(2, 7, 8, 13, m, n) MIX(3, 4, 9, 14, o, p)

static __attribute__((noinline)) void compress(Eight *state, const Eight *block, u64 bytes, u64 last) {
  u64 v[16];
#pragma unroll
  for (int at = 0; at < 8; at++) v[at] = state[at], v[8 + at] = initial[at];
  v[12] ^= bytes;
  v[14] ^= last;
  ROUND(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)
  ROUND(14, 10, 4, 8, 9, 15, 13, 6, 1, 12, 0, 2, 11, 7, 5, 3)
  ROUND(11, 8, 12, 0, 5, 2, 15, 13, 10, 14, 3, 6, 7, 1, 9, 4)
  ROUND(7, 9, 3, 1, 13, 12, 11, 14, 2, 6, 5, 10, 4, 0, 15, 8)
  ROUND(9, 0, 5, 7, 2, 4, 10, 15, 14, 1, 11, 12, 6, 8, 3, 13)
  ROUND(2, 12, 6, 10, 0, 11, 8, 3, 4, 13, 7, 5, 15, 14, 1, 9)
  ROUND(12, 5, 1, 15, 14, 13, 4, 10, 0, 7, 6, 3, 9, 2, 8, 11)
  ROUND(13, 11, 7, 14, 12, 1, 3, 9, 5, 0, 15, 4, 8, 6, 2, 10)
  ROUND(6, 15, 14, 9, 11, 3, 0, 8, 12, 2, 13, 7, 1, 4, 10, 5)
  ROUND(10, 2, 8, 4, 7, 6, 1, 5, 15, 11, 9, 14, 3, 12, 13, 0)
  ROUND(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)
  ROUND(14, 10, 4, 8, 9, 15, 13, 6, 1, 12, 0, 2, 11, 7, 5, 3)
#pragma unroll
  for (int at = 0; at < 8; at++) state[at] ^= v[at] ^ v[8 + at];
}

void blake2b(u8 *digest, const u8 *at, u32 length) {
  Eight *state = memcpy(digest, initial, DIGEST_BYTES), last[16];
  state[0] ^= 0x01010000 | DIGEST_BYTES;
  u32 done = 0;
  for (; length - done > sizeof last; done += sizeof last)
    compress(state, (const Eight *)(at + done), done + sizeof last, 0);
  compress(state, memcpy(memset(last, 0, sizeof last), at + done, length - done), length, ~0ull);
}
