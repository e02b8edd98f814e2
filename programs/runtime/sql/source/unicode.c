/* The simple case mapping of Unicode 17.0. */
#include "unicode.h"

/* From `first` to `first + span`, every `step`th code is a capital, and adding `shift` gives its lower case. */
typedef struct { u32 first : 20, span : 10, step : 2; int shift; } Capitals;

static const Capitals capitals[] = {
    {0xc0, 22, 1, 32}, {0xd8, 6, 1, 32}, {0x100, 46, 2, 1}, {0x130, 0, 1, -199}, {0x132, 4, 2, 1},
    {0x139, 14, 2, 1}, {0x14a, 44, 2, 1}, {0x178, 0, 1, -121}, {0x179, 4, 2, 1}, {0x181, 0, 1, 210},
    {0x182, 2, 2, 1}, {0x186, 0, 1, 206}, {0x187, 0, 1, 1}, {0x189, 1, 1, 205}, {0x18b, 0, 1, 1}, {0x18e, 0, 1, 79},
    {0x18f, 0, 1, 202}, {0x190, 0, 1, 203}, {0x191, 0, 1, 1}, {0x193, 0, 1, 205}, {0x194, 0, 1, 207},
    {0x196, 0, 1, 211}, {0x197, 0, 1, 209}, {0x198, 0, 1, 1}, {0x19c, 0, 1, 211}, {0x19d, 0, 1, 213},
    {0x19f, 0, 1, 214}, {0x1a0, 4, 2, 1}, {0x1a6, 0, 1, 218}, {0x1a7, 0, 1, 1}, {0x1a9, 0, 1, 218},
    {0x1ac, 0, 1, 1}, {0x1ae, 0, 1, 218}, {0x1af, 0, 1, 1}, {0x1b1, 1, 1, 217}, {0x1b3, 2, 2, 1},
    {0x1b7, 0, 1, 219}, {0x1b8, 0, 1, 1}, {0x1bc, 0, 1, 1}, {0x1c4, 0, 1, 2}, {0x1c5, 0, 1, 1}, {0x1c7, 0, 1, 2},
    {0x1c8, 0, 1, 1}, {0x1ca, 0, 1, 2}, {0x1cb, 16, 2, 1}, {0x1de, 16, 2, 1}, {0x1f1, 0, 1, 2}, {0x1f2, 2, 2, 1},
    {0x1f6, 0, 1, -97}, {0x1f7, 0, 1, -56}, {0x1f8, 38, 2, 1}, {0x220, 0, 1, -130}, {0x222, 16, 2, 1},
    {0x23a, 0, 1, 10795}, {0x23b, 0, 1, 1}, {0x23d, 0, 1, -163}, {0x23e, 0, 1, 10792}, {0x241, 0, 1, 1},
    {0x243, 0, 1, -195}, {0x244, 0, 1, 69}, {0x245, 0, 1, 71}, {0x246, 8, 2, 1}, {0x370, 2, 2, 1}, {0x376, 0, 1, 1},
    {0x37f, 0, 1, 116}, {0x386, 0, 1, 38}, {0x388, 2, 1, 37}, {0x38c, 0, 1, 64}, {0x38e, 1, 1, 63},
    {0x391, 16, 1, 32}, {0x3a3, 8, 1, 32}, {0x3cf, 0, 1, 8}, {0x3d8, 22, 2, 1}, {0x3f4, 0, 1, -60},
    {0x3f7, 0, 1, 1}, {0x3f9, 0, 1, -7}, {0x3fa, 0, 1, 1}, {0x3fd, 2, 1, -130}, {0x400, 15, 1, 80},
    {0x410, 31, 1, 32}, {0x460, 32, 2, 1}, {0x48a, 52, 2, 1}, {0x4c0, 0, 1, 15}, {0x4c1, 12, 2, 1},
    {0x4d0, 94, 2, 1}, {0x531, 37, 1, 48}, {0x10a0, 37, 1, 7264}, {0x10c7, 0, 1, 7264}, {0x10cd, 0, 1, 7264},
    {0x13a0, 79, 1, 38864}, {0x13f0, 5, 1, 8}, {0x1c89, 0, 1, 1}, {0x1c90, 42, 1, -3008}, {0x1cbd, 2, 1, -3008},
    {0x1e00, 148, 2, 1}, {0x1e9e, 0, 1, -7615}, {0x1ea0, 94, 2, 1}, {0x1f08, 7, 1, -8}, {0x1f18, 5, 1, -8},
    {0x1f28, 7, 1, -8}, {0x1f38, 7, 1, -8}, {0x1f48, 5, 1, -8}, {0x1f59, 6, 2, -8}, {0x1f68, 7, 1, -8},
    {0x1f88, 7, 1, -8}, {0x1f98, 7, 1, -8}, {0x1fa8, 7, 1, -8}, {0x1fb8, 1, 1, -8}, {0x1fba, 1, 1, -74},
    {0x1fbc, 0, 1, -9}, {0x1fc8, 3, 1, -86}, {0x1fcc, 0, 1, -9}, {0x1fd8, 1, 1, -8}, {0x1fda, 1, 1, -100},
    {0x1fe8, 1, 1, -8}, {0x1fea, 1, 1, -112}, {0x1fec, 0, 1, -7}, {0x1ff8, 1, 1, -128}, {0x1ffa, 1, 1, -126},
    {0x1ffc, 0, 1, -9}, {0x2126, 0, 1, -7517}, {0x212a, 0, 1, -8383}, {0x212b, 0, 1, -8262}, {0x2132, 0, 1, 28},
    {0x2160, 15, 1, 16}, {0x2183, 0, 1, 1}, {0x24b6, 25, 1, 26}, {0x2c00, 47, 1, 48}, {0x2c60, 0, 1, 1},
    {0x2c62, 0, 1, -10743}, {0x2c63, 0, 1, -3814}, {0x2c64, 0, 1, -10727}, {0x2c67, 4, 2, 1},
    {0x2c6d, 0, 1, -10780}, {0x2c6e, 0, 1, -10749}, {0x2c6f, 0, 1, -10783}, {0x2c70, 0, 1, -10782},
    {0x2c72, 0, 1, 1}, {0x2c75, 0, 1, 1}, {0x2c7e, 1, 1, -10815}, {0x2c80, 98, 2, 1}, {0x2ceb, 2, 2, 1},
    {0x2cf2, 0, 1, 1}, {0xa640, 44, 2, 1}, {0xa680, 26, 2, 1}, {0xa722, 12, 2, 1}, {0xa732, 60, 2, 1},
    {0xa779, 2, 2, 1}, {0xa77d, 0, 1, -35332}, {0xa77e, 8, 2, 1}, {0xa78b, 0, 1, 1}, {0xa78d, 0, 1, -42280},
    {0xa790, 2, 2, 1}, {0xa796, 18, 2, 1}, {0xa7aa, 0, 1, -42308}, {0xa7ab, 0, 1, -42319}, {0xa7ac, 0, 1, -42315},
    {0xa7ad, 0, 1, -42305}, {0xa7ae, 0, 1, -42308}, {0xa7b0, 0, 1, -42258}, {0xa7b1, 0, 1, -42282},
    {0xa7b2, 0, 1, -42261}, {0xa7b3, 0, 1, 928}, {0xa7b4, 14, 2, 1}, {0xa7c4, 0, 1, -48}, {0xa7c5, 0, 1, -42307},
    {0xa7c6, 0, 1, -35384}, {0xa7c7, 2, 2, 1}, {0xa7cb, 0, 1, -42343}, {0xa7cc, 14, 2, 1}, {0xa7dc, 0, 1, -42561},
    {0xa7f5, 0, 1, 1}, {0xff21, 25, 1, 32}, {0x10400, 39, 1, 40}, {0x104b0, 35, 1, 40}, {0x10570, 10, 1, 39},
    {0x1057c, 14, 1, 39}, {0x1058c, 6, 1, 39}, {0x10594, 1, 1, 39}, {0x10c80, 50, 1, 64}, {0x10d50, 21, 1, 32},
    {0x118a0, 31, 1, 32}, {0x16e40, 31, 1, 32}, {0x16ea0, 24, 1, 27}, {0x1e900, 33, 1, 34},
};
enum { RUN_COUNT = sizeof capitals / sizeof *capitals };

INLINE bool isAmong(const Capitals *run, u32 code) {
  return code - run->first <= run->span && (code - run->first) % run->step == 0;
}

u32 lowerCode(u32 code) {
  if (code < 128) return code - 'A' < 26 ? code + 32 : code;
  u32 at = 0;
  for (u32 step = 128; step; step /= 2)
    if (at + step < RUN_COUNT && capitals[at + step].first <= code) at += step;
  return isAmong(capitals + at, code) ? code + capitals[at].shift : code;
}

/* Letters that are the lower case of no capital, such as the final sigma, with their capitals. */
static const unsigned short variants[][2] = {
    {0xb5, 0x39c}, {0x131, 0x49}, {0x17f, 0x53}, {0x1c5, 0x1c4}, {0x1c8, 0x1c7}, {0x1cb, 0x1ca},
    {0x1f2, 0x1f1}, {0x345, 0x399}, {0x3c2, 0x3a3}, {0x3d0, 0x392}, {0x3d1, 0x398}, {0x3d5, 0x3a6},
    {0x3d6, 0x3a0}, {0x3f0, 0x39a}, {0x3f1, 0x3a1}, {0x3f5, 0x395}, {0x1c80, 0x412}, {0x1c81, 0x414},
    {0x1c82, 0x41e}, {0x1c83, 0x421}, {0x1c84, 0x422}, {0x1c85, 0x422}, {0x1c86, 0x42a}, {0x1c87, 0x462},
    {0x1c88, 0xa64a}, {0x1e9b, 0x1e60}, {0x1fbe, 0x399},
};

enum { VARIANT_COUNT = sizeof variants / sizeof *variants };

u32 foldedCode(u32 code) {
  if (isTurkishI(code)) return code;
  for (u32 at = 0; at < VARIANT_COUNT && variants[at][0] <= code; at++)
    if (variants[at][0] == code) return lowerCode(variants[at][1]);
  return lowerCode(code);
}

u32 irregularCode(u32 index) {
  static const unsigned short secondCapitals[] = {0x3f4, 0x2126, 0x212a, 0x212b, 0};
  return index < VARIANT_COUNT ? variants[index][0] : secondCapitals[index - VARIANT_COUNT];
}

u32 upperCode(u32 code) {
  if (code < 128) return code - 'a' < 26 ? code - 32 : code;
  for (u32 at = 0; at < VARIANT_COUNT; at++)
    if (variants[at][0] == code) return variants[at][1];
  for (const Capitals *run = capitals; run < capitals + RUN_COUNT; run++)
    if (isAmong(run, code - run->shift)) return code - run->shift;
  return code;
}

void putCode(Bytes *out, u32 code) {
  int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
  putByte(out, more ? 0xff80 >> more | code >> 6 * more : code);
  while (more-- > 0) putByte(out, 0x80 | (code >> 6 * more & 63));
}
