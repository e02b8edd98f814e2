/* Reads the pieces of an item, and writes those of its value. */
#include "pieces.h"
#include "blake2b.h"
#include "tables.h"

/* A piece ends with the row that reaches this size, so that the submitter can make small items. */
enum { PIECE_BYTES = 64 << 10 };
enum { PIECE_TAG = 1, PARTITION_TAG };

static void addElement(PieceSum *sum, u32 tag, const u8 *at, u32 length) {
  struct { u8 digest[DIGEST_BYTES]; Four tag, block; } seed;
  Four words[DIGEST_BYTES / 4], *to = sum->words;
  blake2b(seed.digest, at, length);
  seed.tag = tag;
  for (seed.block = 0; to < sum->words + SUM_WORDS; seed.block++) {
    blake2b((u8 *)words, (u8 *)&seed, sizeof seed);
    for (u32 word = 0; word < DIGEST_BYTES / 4; word++) *to++ += words[word];
  }
  sum->count++;
}

void addSums(PieceSum *to, const PieceSum *other) {
  for (u32 at = 0; at < SUM_WORDS; at++) to->words[at] += other->words[at];
  to->count += other->count;
}

static bool isSameId(const u8 *a, const u8 *b) {
  return !compareBytes(&(Cell){BLOB, ID_BYTES, .bytes = a}, &(Cell){BLOB, ID_BYTES, .bytes = b});
}

/* A source is listed twice where a table is united with itself. */
static u32 timesListed(const StageInput *input, const PieceHead *piece) {
  u32 times = 0;
  for (u32 at = 0; at < input->sourceCount; at++) times += isSameId(input->sources + at * ID_BYTES, piece->stage);
  return times;
}

/* The item's own pieces lie between the first two, and its broadcast pieces between the last two. */
static const u8 *sections[3];

static void addSection(PieceSum *sum, bool isBroadcast, const bool *hasPartition) {
  for (const u8 *at = sections[isBroadcast], *end = sections[isBroadcast + 1]; at < end;) {
    const PieceHead *piece = (const PieceHead *)at;
    u32 left = end - at, times = 0;
    if (left < sizeof *piece || piece->length < sizeof *piece || piece->length > left) fail("a piece is cut off");
    for (const StageInput *input = stage.inputs; input < stage.inputs + stage.inputCount; input++)
      if (input->isBroadcast == isBroadcast) times += timesListed(input, piece);
    if (times == 0) fail("a piece belongs to another stage");
    if (hasPartition && (piece->partition >= stage.partitionsRead || !hasPartition[piece->partition]))
      fail("a piece belongs to another partition");
    addElement(sum, PIECE_TAG, at, piece->length);
    at += piece->length;
  }
}

void checkItem(PieceSum *read, const u8 *item, u32 length) {
  const Four *words = (const Four *)item;
  if (length < 8 || words[0] > (length - 8) / 4) fail("an item is cut off");
  u32 count = words[0], ownBytes = words[1 + count];
  if (ownBytes > length - 8 - 4 * count) fail("an item is cut off");
  if (stage.partitionsRead && count == 0) fail("an item has no partition");
  bool *hasPartition = stage.partitionsRead ? zeroed(stage.partitionsRead) : 0;
  for (const Four *number = words + 1; number <= words + count; number++) {
    if (*number >= stage.partitionsRead || hasPartition[*number]) fail("an item has an invalid partition");
    hasPartition[*number] = true;
    addElement(read, PARTITION_TAG, (const u8 *)number, 4);
  }
  sections[0] = item + 8 + 4 * count;
  sections[1] = sections[0] + ownBytes;
  sections[2] = item + length;
  addSection(read, false, hasPartition);
  PieceSum *broadcast = zeroed(sizeof(PieceSum));
  addSection(broadcast, true, 0);
  u8 digest[DIGEST_BYTES];
  blake2b(digest, (u8 *)broadcast, sizeof *broadcast);
  if (!isSameId(digest, stage.broadcastDigest)) fail("a broadcast table is incomplete");
}

Bytes contentOf(const StageInput *input) {
  const u8 *start = sections[input->isBroadcast], *end = sections[input->isBroadcast + 1];
  u64 bytes = 1;
  for (const u8 *at = start; at < end; at += *(const Four *)at)
    bytes += (u64)timesListed(input, (const PieceHead *)at) * *(const Four *)at;
  Bytes content = {allocate(bytes), 0, bytes};
  u32 sequence = 0;
  for (const u8 *at = start; at < end; at += *(const Four *)at) {
    const PieceHead *piece = (const PieceHead *)at;
    for (u32 times = timesListed(input, piece); times > 0; times--) {
      // The pieces of each item count from 0, so this also shows that the file was one item.
      if (input->order == FILE_ORDER && piece->sequence != sequence++) fail("a piece is out of order");
      put(&content, piece + 1, piece->length - sizeof *piece);
    }
  }
  return content;
}

static Bytes value, *buffers;
static PieceHead head;
bool hasOverflowed;

/* A salt only has to be as hard to guess as the item. Each step of `mix` is a bijection, so the state
 * depends on every byte, at a fraction of the cost of a cryptographic hash. */
static void makeSalt(const u8 *item, u32 length) {
  u64 state[8] = {length}, seed[16] = {0};
  for (; length >= sizeof state; length -= sizeof state, item += sizeof state)
#pragma unroll
    for (u32 at = 0; at < 8; at++) state[at] = mix(state[at], ((const Eight *)item)[at]);
#pragma unroll
  for (u32 at = 0; at < 8; at++) seed[at] = state[at];
  memcpy(seed + 8, item, length);
  u8 digest[DIGEST_BYTES];
  blake2b(digest, (u8 *)seed, sizeof seed);
  memcpy(head.salt, digest, SALT_BYTES);
}

void openPieces(const u8 *item, u32 length) {
  makeSalt(item, length);
  memcpy(head.stage, stage.id, ID_BYTES);
  memset(roomFor(&value, sizeof(ValueHead)), 0, sizeof(ValueHead));
  value.length = sizeof(ValueHead);
  put(&value, head.salt, SALT_BYTES);
  buffers = zeroed(stage.partitions * sizeof(Bytes));
}

static void endPiece(u32 partition) {
  Bytes *buffer = buffers + partition;
  head.length = sizeof head + buffer->length;
  head.partition = partition;
  hasOverflowed |= head.length > VALUE_BYTES_MAX - value.length;
  if (!hasOverflowed) {
    put(&value, &head, sizeof head);
    put(&value, buffer->at, buffer->length);
    addElement(&((ValueHead *)value.at)->written, PIECE_TAG, value.at + value.length - head.length, head.length);
  }
  head.sequence++;
  buffer->length = 0;
}

static u32 partitionOf(const Cell *cells) {
  static u32 nullRows;
  u64 hash = 1;
  for (u32 at = 0; at < stage.keyCount; at++) {
    const Cell *key = cells + stage.keys[at];
    // NULL equals nothing in a join, so such rows need not meet.
    if (RARE(key->type == NONE) && stage.scattersNulls) return nullRows++ % stage.partitions;
    hash = hashKey(hash, key);
  }
  return (u64)finishHash(hash) * stage.partitions >> 32;
}

Bytes *pieceFor(const Cell *cells) {
  u32 partition = stage.partitions > 1 ? partitionOf(cells) : 0;
  if (RARE(buffers[partition].length >= PIECE_BYTES)) endPiece(partition);
  return buffers + partition;
}

Bytes closePieces(void) {
  for (u32 partition = 0; partition < stage.partitions; partition++)
    if (buffers[partition].length > 0) endPiece(partition);
  if (!hasOverflowed) return value;
  // No verifier accepts so many pieces. The submitter tries again with smaller items.
  ((ValueHead *)value.at)->written.count = 1ull << 32;
  return (Bytes){value.at, sizeof(ValueHead) + SALT_BYTES};
}
