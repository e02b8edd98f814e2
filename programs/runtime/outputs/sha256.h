/* SHA-256 (FIPS 180-4). The rounds are written out, so that their constants are instructions. */
#define TURN(x, by) __builtin_rotateright32(x, by)
#define W(i) w[(i) & 15]
#define ROUND(i, k, a, b, c, d, e, f, g, h) \
  if (i >= 16) \
    W(i) += (TURN(W(i + 1), 7) ^ TURN(W(i + 1), 18) ^ W(i + 1) >> 3) + W(i + 9) + \
            (TURN(W(i + 14), 17) ^ TURN(W(i + 14), 19) ^ W(i + 14) >> 10); \
  else W(i) = __builtin_bswap32(words[(i) & 15]); \
  h += (TURN(e, 6) ^ TURN(e, 11) ^ TURN(e, 25)) + (g ^ (e & (f ^ g))) + k + W(i); \
  d += h; \
  h += (TURN(a, 2) ^ TURN(a, 13) ^ TURN(a, 22)) + (b ^ ((a ^ b) & (b ^ c)));
#define EIGHT(i, k0, k1, k2, k3, k4, k5, k6, k7) \
  ROUND(i, k0, a, b, c, d, e, f, g, h) ROUND(i + 1, k1, h, a, b, c, d, e, f, g) \
  ROUND(i + 2, k2, g, h, a, b, c, d, e, f) ROUND(i + 3, k3, f, g, h, a, b, c, d, e) \
  ROUND(i + 4, k4, e, f, g, h, a, b, c, d) ROUND(i + 5, k5, d, e, f, g, h, a, b, c) \
  ROUND(i + 6, k6, c, d, e, f, g, h, a, b) ROUND(i + 7, k7, b, c, d, e, f, g, h, a)

static __attribute__((noinline)) void compress(Word *state, const Word *words) {
  u32 w[16], a = state[0], b = state[1], c = state[2], d = state[3];
  u32 e = state[4], f = state[5], g = state[6], h = state[7];
  EIGHT( 0, 0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5)
  EIGHT( 8, 0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174)
  EIGHT(16, 0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da)
  EIGHT(24, 0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967)
  EIGHT(32, 0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85)
  EIGHT(40, 0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070)
  EIGHT(48, 0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3)
  EIGHT(56, 0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2)
  state[0] += a, state[1] += b, state[2] += c, state[3] += d;
  state[4] += e, state[5] += f, state[6] += g, state[7] += h;
}

/* `room` has 128 bytes, for the last blocks. */
static void sha256(Word *digest, const u8 *at, u32 length, u8 *room) {
  digest[0] = 0x6a09e667, digest[1] = 0xbb67ae85, digest[2] = 0x3c6ef372, digest[3] = 0xa54ff53a;
  digest[4] = 0x510e527f, digest[5] = 0x9b05688c, digest[6] = 0x1f83d9ab, digest[7] = 0x5be0cd19;
  u32 rest = length % 64, padded = rest < 56 ? 64 : 128;
  for (u32 done = 0; done < length - rest; done += 64) compress(digest, (Word *)(at + done));
  __builtin_memset(room, 0, padded);
  copy(room, at + length - rest, rest);
  room[rest] = 0x80;
  *(Word *)(room + padded - 4) = __builtin_bswap32(length * 8);
  for (u32 done = 0; done < padded; done += 64) compress(digest, (Word *)(room + done));
  for (u32 i = 0; i < 8; i++) digest[i] = __builtin_bswap32(digest[i]);
}
