/* SHA-256 (FIPS 180-4) of four messages at once, one in each element of a vector.
 *
 * Write a message at `nextMessage()`, and call `startHash`. Its digest is ready after `finishHashes`. */
enum { digestBytes = 32, blockBytes = 64, slotCount = 4, allSlots = (1 << slotCount) - 1 };

static const u32 initialState[8] = {
  0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
};
static const u32 roundConstants[64] = {
  0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
  0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
  0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
  0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
  0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
  0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
  0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
  0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

typedef struct {
  u32 hashedBytes;
  u32 paddedBytes;
  u8 *digest;
  u8 message[inputBytesMax + 2 * blockBytes];
} HashSlot;

static HashSlot slots[slotCount];
/* One bit for each slot that has an unfinished message. */
static u32 busySlots;
static union {
  Words vector;
  u32 ofSlot[slotCount];
} hashState[8];
static Words schedule[64];

#define SHUFFLE __builtin_shufflevector

static Words rotate(Words x, u32 bits) { return x >> bits | x << (32 - bits); }

static Words swapBytes(Words x) {
  return (Words)SHUFFLE((Bytes)x, (Bytes)x, 3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12);
}

static void fillSchedule(void) {
  for (u32 at = 0; at < 16; at += 4) {
    /* Transposes four words of each message. */
    Words in[slotCount];
    for (u32 slot = 0; slot < slotCount; slot++)
      in[slot] = swapBytes(*(Words *)(slots[slot].message + slots[slot].hashedBytes + 4 * at));
    Words low01 = SHUFFLE(in[0], in[1], 0, 4, 1, 5), high01 = SHUFFLE(in[0], in[1], 2, 6, 3, 7);
    Words low23 = SHUFFLE(in[2], in[3], 0, 4, 1, 5), high23 = SHUFFLE(in[2], in[3], 2, 6, 3, 7);
    schedule[at] = SHUFFLE(low01, low23, 0, 1, 4, 5);
    schedule[at + 1] = SHUFFLE(low01, low23, 2, 3, 6, 7);
    schedule[at + 2] = SHUFFLE(high01, high23, 0, 1, 4, 5);
    schedule[at + 3] = SHUFFLE(high01, high23, 2, 3, 6, 7);
  }
  for (u32 at = 16; at < 64; at++) {
    Words x = schedule[at - 15], y = schedule[at - 2];
    schedule[at] = schedule[at - 16] + (rotate(x, 7) ^ rotate(x, 18) ^ x >> 3) +
                   schedule[at - 7] + (rotate(y, 17) ^ rotate(y, 19) ^ y >> 10);
  }
}

/* Hashes the next block of each slot, and frees the slots that have then finished. */
static void compress(void) {
  fillSchedule();
  Words a = hashState[0].vector, b = hashState[1].vector, c = hashState[2].vector;
  Words d = hashState[3].vector, e = hashState[4].vector, f = hashState[5].vector;
  Words g = hashState[6].vector, h = hashState[7].vector;
  for (u32 round = 0; round < 64; round++) {
    Words t1 = h + roundConstants[round] + schedule[round] + (g ^ (e & (f ^ g))) +
               (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25));
    Words t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + (b ^ ((a ^ b) & (b ^ c)));
    h = g, g = f, f = e, e = d + t1, d = c, c = b, b = a, a = t1 + t2;
  }
  Words sums[8] = {a, b, c, d, e, f, g, h};
  for (u32 at = 0; at < 8; at++) hashState[at].vector += sums[at];

  for (u32 index = 0; index < slotCount; index++) {
    HashSlot *slot = &slots[index];
    if (!(busySlots >> index & 1)) continue;
    slot->hashedBytes += blockBytes;
    if (slot->hashedBytes < slot->paddedBytes) continue;
    busySlots ^= 1 << index;
    for (u32 at = 0; at < 8; at += 4) {
      Words words = {hashState[at].ofSlot[index], hashState[at + 1].ofSlot[index],
                     hashState[at + 2].ofSlot[index], hashState[at + 3].ofSlot[index]};
      *(Words *)(slot->digest + 4 * at) = swapBytes(words);
    }
  }
}

static u32 freeSlot(void) { return __builtin_ctz(~busySlots); }
static u8 *nextMessage(void) { return slots[freeSlot()].message; }

static void startHash(u8 *messageEnd, u8 *digest) {
  u32 index = freeSlot();
  HashSlot *slot = &slots[index];
  u32 length = messageEnd - slot->message;
  slot->hashedBytes = 0;
  slot->paddedBytes = (length + 8 + blockBytes) & -blockBytes;
  slot->digest = digest;
  for (u32 at = 0; at <= blockBytes; at += 16) *(Bytes *)(messageEnd + at) = (Bytes){0};
  *messageEnd = 0x80;
  put32(slot->message + slot->paddedBytes - 4, 8 * length);
  for (u32 at = 0; at < 8; at++) hashState[at].ofSlot[index] = initialState[at];
  busySlots |= 1 << index;
  while (busySlots == allSlots) compress();
}

static void finishHashes(void) {
  while (busySlots) compress();
}
