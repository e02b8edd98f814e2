/* Reads, caches and writes chunks. node/sandbox/trie/chunks.ts defines their format and sizes. */
enum { crcBytes = 4, headerBytes = 6, chunkBits = 3, leafBits = 2, rowBytes = 512 };
/* No chunk of valid rows is this long. */
enum { chunkBytesMax = 256 * KiB };

IMPORT(read) bool hostRead(double offset, u32 length, u8 *to);

/* The *staged* chunks, which are written but not yet stored. Until `settle`, their offsets count from
 * `stagedOffset`, and each has a `Staging` instead of its checksum. */
static u8 output[4 * MiB];
static u32 outputBytes, outputCount;
/* Equal to `stagedOffset` in kernel.ts. No file reaches it. */
static const u64 stagedOffset = 1ull << 47;
typedef struct __attribute__((packed, may_alias)) { u32 length : 31, caching : 1; } Staging;

/* All tables share one cache: a ring of bytes with a direct-mapped index. */
enum { ringBytesMax = 64 * MiB, cachedBytesMax = 4 * KiB, ringBytesPerEntry = 256 };
/* An entry's position counts all bytes that entered the ring before it. */
typedef struct { u64 offset, position; u32 table, length; } CacheEntry;
static CacheEntry cacheIndex[ringBytesMax / ringBytesPerEntry];
static u8 ring[ringBytesMax + cachedBytesMax + spareBytes];
/* The part of the ring that is used. Memory that is never touched costs nothing. */
static u32 ringBytes;
static u64 ringPosition;
static u32 currentTable;

/* Fibonacci hashing. */
static CacheEntry *entryFor(u64 offset) {
  u64 hash = (offset ^ (u64)currentTable << 40) * 0x9e3779b97f4a7c15 >> 32;
  return &cacheIndex[hash * (ringBytes / ringBytesPerEntry) >> 32];
}

static void addToCache(u64 offset, const u8 *chunk, u32 length) {
  if (length > cachedBytesMax) return;
  *entryFor(offset) = (CacheEntry){offset, ringPosition, currentTable, length};
  copy(ring + ringPosition % ringBytes, chunk, length);
  ringPosition += length;
}

static const u8 *findInCache(u64 offset, u32 length) {
  const CacheEntry *entry = entryFor(offset);
  bool isMatch = entry->table == currentTable && entry->offset == offset && entry->length == length;
  bool isOverwritten = ringPosition + spareBytes > entry->position + ringBytes;
  return isMatch && !isOverwritten ? ring + entry->position % ringBytes : 0;
}

static const u8 *findStaged(u64 offset, u32 length) {
  require(offset - stagedOffset + length <= outputBytes);
  return output + (offset - stagedOffset);
}

typedef struct { Node *stubs; const u8 *lines, *end; } Chunk;
/* A chunk that is about to be replaced is not worth caching. */
typedef enum { uncached, cached } Caching;

static Chunk readChunk(const Place *place, Caching caching) {
  u64 offset = get48(place->offset), length = get48(place->length);
  require(length > headerBytes && length <= chunkBytesMax);
  u8 *start = allocate(length), *end = start + length;
  const u8 *known = offset < stagedOffset ? findInCache(offset, length) : findStaged(offset, length);
  if (known) copy(start, known, length);
  else {
    require(hostRead(offset, length, start) && crc32(start + crcBytes, end) == get32(start));
    if (caching == cached) addToCache(offset, start, length);
  }
  Node *stubs = 0, **link = &stubs;
  u8 *at = start + headerBytes;
  for (u32 count = get16(start + crcBytes); count > 0; count--) {
    Node *stub = *link = stubAt(at);
    link = &stub->next;
    at += stubLength(stub);
    /* Chunks point only to earlier ones, so every descent ends. */
    require(at <= end && get48(placeOf(stub)->offset) < offset);
  }
  return (Chunk){stubs, at, end};
}

/* Lists the stubs and rows in a stub's chunk, in path order. */
static Node *piecesOf(const Node *stub, Caching caching) {
  Chunk chunk = readChunk(placeOf(stub), caching);
  Node *first = chunk.stubs, **link = &first;
  for (Node *row = rowsOf(chunk.lines, chunk.end), *later; row; row = later) {
    while (*link && compare(*link, row) < 0) link = &(*link)->next;
    later = row->next;
    row->next = *link;
    *link = row;
    link = &row->next;
  }
  /* A chunk that was written to a wrong offset has a right checksum. */
  Node *last = first;
  u64 bytes = first->bytes;
  for (; last->next; last = last->next) bytes += last->next->bytes;
  require(bytes == stub->bytes && compare(first, stub) == 0 && sharedBits(first, last) == stub->bits);
  return first;
}

static void append(const u8 *from, u32 length) {
  require(outputBytes + length + spareBytes <= sizeof output);
  copy(output + outputBytes, from, length);
  outputBytes += length;
}

/* Stages a list of stubs and rows as a chunk, and sets its place. */
static void writeChunk(const Node *pieces, Place *place, Caching caching) {
  u8 *start = output + outputBytes;
  u64 offset = stagedOffset + outputBytes, oldest = offset, totalBelow = 0;
  u32 stubCount = 0;
  outputBytes += headerBytes;
  for (const Node *piece = pieces; piece; piece = piece->next) {
    if (piece->line) continue;
    append(piece->summary, stubLength(piece));
    oldest = MIN(oldest, get48(placeOf(piece)->oldest));
    totalBelow += get48(placeOf(piece)->total);
    stubCount++;
  }
  for (const Node *piece = pieces; piece; piece = piece->next)
    if (piece->line) append(piece->line, piece->bytes);
  u32 length = output + outputBytes - start;
  put16(start + crcBytes, stubCount);
  *(Staging *)start = (Staging){length, caching};
  put48(place->offset, offset);
  put48(place->length, length);
  put48(place->oldest, oldest);
  put48(place->total, totalBelow + length);
  outputCount++;
}

static void settleOffset(u8 *at, u64 end) {
  if (get48(at) >= stagedOffset) put48(at, get48(at) - stagedOffset + end);
}

/* Gives the staged chunks their offsets at the end of the files. The host may then store them if they
 * have checksums. The cache needs none. */
EXPORT(settle) void settle(double end, bool hasChecksums, bool usesCache) {
  for (u8 *chunk = output; chunk < output + outputBytes;) {
    Staging staging = *(Staging *)chunk;
    u8 *at = chunk + headerBytes;
    for (u32 count = get16(chunk + crcBytes); count > 0; count--) {
      Tail *tail = (Tail *)(at + 2 + bytesOfBits(get16(at)));
      settleOffset(tail->place.offset, end);
      settleOffset(tail->place.oldest, end);
      at = (u8 *)(tail + 1);
    }
    if (hasChecksums) put32(chunk, crc32(chunk + crcBytes, chunk + staging.length));
    if (usesCache && staging.caching == cached) addToCache((u64)end + (chunk - output), chunk, staging.length);
    chunk += staging.length;
  }
}

static u32 levelOf(const Node *node) {
  u64 weight = MAX(node->rows * rowBytes, node->bytes);
  u32 level = 0;
  for (u64 most = rowBytes << leafBits; weight > most; most <<= chunkBits) level++;
  return level;
}

static void save(Node *node);

/* Adds a chunk's pieces to a list, and saves the chunks below it. Returns the new end of the list. */
static Node **collect(Node *node, u32 depth, u32 level, Node **link) {
  if (!isStub(node) && (depth > 2 * chunkBits || levelOf(node) < level)) save(node);
  if (node->height > 0)
    return collect(node->right, depth + 1, level, collect(node->left, depth + 1, level, link));
  *link = node;
  return &node->next;
}

/* Writes what is new in a hashed subtree, whose top then becomes a stub. */
static void save(Node *node) {
  Node *pieces;
  *collect(node, 0, levelOf(node), &pieces) = 0;
  writeChunk(pieces, placeOf(node), cached);
  node->line = 0;
  node->height = 0;
}
