/* The trie kernel: finds, changes and relocates rows directly in a validator's chunks.
 *
 * node/sandbox/trie/kernel.ts is its host. The host calls `begin`, fills `input` and `topStub`,
 * and calls one operation, which stages its chunks in `output`. The host then calls `settle`, possibly in
 * the kernel of another thread, and appends `output` to the table's files. All memory is static.
 *
 * protocol/table/trie/ is the reference. The kernel either has the same result, or declines. It never
 * decides that a line is invalid or that a chunk is lost. */
#include "bytes.h"
#include "sha256.h"
#include "nodes.h"
#include "chunks.h"

enum { bucketBits = 6 };
/* A call's time is proportional to the memory that it allocates. Beyond this, it starts no more work. */
enum { sliceBytes = 768 * KiB };

static u8 input[inputBytesMax + spareBytes];
/* The subtree to work on, which the result replaces. */
static u8 topStub[stubBytesMax + spareBytes];
static u32 results[1 << bucketBits];

EXPORT(inputAt) void *inputAt(void) { return input; }
EXPORT(stubAt) void *topStubAt(void) { return topStub; }
EXPORT(resultsAt) void *resultsAt(void) { return results; }
EXPORT(domainAt) void *domainAt(void) { return &domain; }
EXPORT(separatorAt) void *separatorAt(void) { return &separator; }
EXPORT(outputAt) void *outputAt(void) { return output; }
EXPORT(outputBytes) u32 getOutputBytes(void) { return outputBytes; }
EXPORT(outputCount) u32 getOutputCount(void) { return outputCount; }

EXPORT(initialize) void initialize(u32 cacheBytes) {
  fillCrcTables();
  ringBytes = MIN(cacheBytes, ringBytesMax);
}

static u32 keptBytes;

/* Keeps the chunks in the first `stagedBytes` of `output`. */
EXPORT(begin) void begin(u32 table, u32 stagedBytes) {
  currentTable = table;
  outputBytes = keptBytes = stagedBytes;
  arenaBytes = outputCount = busySlots = 0;
}

/* Looks up the path in `input`, which must begin with the stub's prefix. Returns the number of branches on
 * the way. `results` gets the start and the end of the row's line, or 0 if there is no such row. */
EXPORT(find) u32 find(u32 pathBytes) {
  Node *path = newNode(8 * pathBytes), *node = stubAt(topStub);
  copy(prefixOf(path), input, pathBytes);
  u32 depth = 0;
  results[0] = 0;
  while (!node->line) {
    Node *pieces = piecesOf(node, cached);
    node = 0;
    /* The pieces that leave the path at the same bit are adjacent, and are under one branch. */
    u32 lastBits = ~0u;
    for (Node *piece = pieces; piece; piece = piece->next) {
      u32 bits = sharedBits(path, piece);
      if (bits == piece->bits) node = piece;
      else if (bits != lastBits) depth++;
      lastBits = bits;
    }
    /* The path has left the trie within a prefix, where there is no branch. */
    if (!node) return depth - 1;
  }
  results[0] = (u32)node->line;
  results[1] = (u32)node->line + node->bytes - 1;
  return depth;
}

static u32 endInInput(const Node *row) { return row->line + row->bytes - input; }

/* Reads the first lines of `input`. `results` gets the end of each bucket's lines, or 0 if it has none. */
EXPORT(split) void split(u32 length) {
  __builtin_memset(results, 0, sizeof results);
  for (Node *row = rowsOf(input, input + length); row; row = row->next)
    results[prefixOf(row)[0] >> (8 - bucketBits)] = endInInput(row);
}

/* Builds the trie (Z101) over pieces that arrive in path order, like `joinPieces` in node.ts. */
static struct {
  Node *top;
  /* The left children that still lack their siblings, with ascending split bits. */
  struct { Node *node; int split; } waiting[bitsMax];
  u32 waitingCount;
  /* The nodes to hash, by height. Those of one height do not depend on each other. */
  Node *unhashed[bitsMax + 1];
  u32 heightCount;
} built;

static void hashLater(Node *node) {
  require(node->height <= bitsMax);
  while (built.heightCount <= node->height) built.unhashed[built.heightCount++] = 0;
  node->next = built.unhashed[node->height];
  built.unhashed[node->height] = node;
}

static Node *branchOf(Node *left, Node *right, u32 bits) {
  Node *branch = newNode(bits);
  copy(prefixOf(branch), prefixOf(left), bytesOfBits(bits));
  prefixOf(branch)[bits / 8] &= 0xff00 >> bits % 8;
  setCounts(branch, left->rows + right->rows, left->bytes + right->bytes);
  branch->left = left;
  branch->right = right;
  branch->height = 1 + MAX(left->height, right->height);
  hashLater(branch);
  return branch;
}

static void joinDeeperThan(int split) {
  while (built.waitingCount > 0 && built.waiting[built.waitingCount - 1].split > split) {
    u32 last = --built.waitingCount;
    built.top = branchOf(built.waiting[last].node, built.top, built.waiting[last].split);
  }
}

static void addPiece(Node *piece) {
  if (built.top) {
    require(compare(built.top, piece) < 0);
    int split = sharedBits(built.top, piece);
    joinDeeperThan(split);
    built.waiting[built.waitingCount].node = built.top;
    built.waiting[built.waitingCount++].split = split;
  }
  built.top = piece;
  if (piece->line) hashLater(piece);
}

/* The changes that this call has yet to apply, and the end of those that it has applied. */
static Node *changes;
static u32 appliedBytes;

static bool isDeletion(const Node *row) {
  static const u8 ending[] = ",null]\n";
  u32 length = sizeof ending - 1;
  return row->bytes >= length && isSame(row->line + row->bytes - length, ending, length);
}

static void applyChange(void) {
  Node *row = changes;
  changes = arenaBytes < sliceBytes ? row->next : 0;
  appliedBytes = endInInput(row);
  if (!isDeletion(row)) addPiece(row);
}

/* Adds a piece of the old trie, with the changes before it and within it. */
static void merge(Node *piece) {
  while (changes && compare(changes, piece) < 0) applyChange();
  if (!changes || compare(changes, piece) > 0) addPiece(piece);
  else if (piece->rows == 1) applyChange();
  else
    for (Node *inner = piecesOf(piece, uncached), *later; inner; inner = later) {
      later = inner->next;
      merge(inner);
    }
}

/* Applies at least the first line of `input`, and returns whether any rows remain. `results` gets the end
 * of the applied lines. */
EXPORT(update) bool update(bool hasRows, u32 length) {
  built.top = 0;
  built.waitingCount = built.heightCount = appliedBytes = 0;
  changes = rowsOf(input, input + length);
  if (hasRows) merge(stubAt(topStub));
  while (changes) applyChange();
  results[0] = appliedBytes;
  if (!built.top) return 0;
  joinDeeperThan(-1);
  for (u32 height = 0; height < built.heightCount; height++) {
    for (Node *node = built.unhashed[height]; node; node = node->next) startDigest(node);
    finishHashes();
  }
  if (!isStub(built.top)) save(built.top);
  copy(topStub, built.top->summary, stubLength(built.top));
  return 1;
}

static void move(Place *place, u64 below, u32 countMax) {
  bool isSliceOver = outputCount >= countMax || outputBytes - keptBytes >= sliceBytes;
  if (isSliceOver || get48(place->oldest) >= below) return;
  Chunk chunk = readChunk(place, uncached);
  for (Node *stub = chunk.stubs; stub; stub = stub->next) move(placeOf(stub), below, countMax);
  /* The lines need no paths, so they are written as if they were one row. */
  Node lines = {.line = chunk.lines, .bytes = chunk.end - chunk.lines, .next = chunk.stubs};
  writeChunk(&lines, place, chunk.stubs ? cached : uncached);
}

/* Copies about `countMax` of the chunks that lie below an offset, and the chunks on the way to them. */
EXPORT(relocate) void relocate(double below, u32 countMax) {
  move(placeOf(stubAt(topStub)), below, countMax);
}
