/* The SQL function `md5` (RFC 1321). Nothing relies on it for security. */
#include "functions.h"

static const u32 sines[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391,
};
static const u8 rotations[4][4] = {{7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};
static const u8 strides[4] = {1, 5, 3, 7}, starts[4] = {0, 1, 5, 0};

static void absorb(u32 *state, const Four *words) {
  u32 a = state[0], b = state[1], c = state[2], d = state[3];
  for (int at = 0; at < 64; at++) {
    int round = at / 16;
    u32 mixes[4] = {(b & c) | (~b & d), (d & b) | (~d & c), b ^ c ^ d, c ^ (b | ~d)};
    u32 sum = a + mixes[round] + sines[at] + words[(strides[round] * at + starts[round]) % 16];
    a = d, d = c, c = b;
    b += __builtin_rotateleft32(sum, rotations[round][at % 4]);
  }
  state[0] += a, state[1] += b, state[2] += c, state[3] += d;
}

static Cell md5(const Cell *given) {
  Bytes *out = resultBuffer();
  put(out, given->bytes, given->length);
  putByte(out, 0x80);
  while (out->length % 64 != 56) putByte(out, 0);
  *(Eight *)roomFor(out, 8) = 8ull * given->length;
  u32 state[4] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};
  for (u32 at = 0; at < out->length; at += 64) absorb(state, (const Four *)(out->at + at));
  for (int at = 0; at < 32; at++) out->at[at] = "0123456789abcdef"[state[at / 8] >> 4 * (at % 8 ^ 1) & 15];
  return sliceCell(out->at, out->at + 32);
}

const Scalar hashScalars[] = {{"md5", "s", md5}, {0}};
