/* The nodes of a trie and the paths of its rows, as in node.ts and path.ts of protocol/table/trie/. */
enum { keyBytesMax = 200, pathBytesMax = digestBytes + keyBytesMax + 1, bitsMax = 8 * pathBytesMax };

/* A stored stub is the number of its bits (2 bytes), its prefix, and then a `Tail`. */
typedef struct { u8 offset[6], length[6], oldest[6], total[6]; } Place;
typedef struct { u8 rows[6], bytes[6], digest[digestBytes]; Place place; } Tail;
enum { stubBytesMax = 2 + pathBytesMax + sizeof(Tail) };

/* A row has a line, a branch has a height and children, and a stub has only a place. */
typedef struct Node {
  u64 rows;
  u64 bytes;
  u32 bits;
  u32 height;
  /* The node in the form of a stored stub. Its digest and place may not be set yet. */
  u8 *summary;
  const u8 *line;
  struct Node *left, *right;
  /* A node is in one list at a time. */
  struct Node *next;
} Node;

/* Writes the path of a line whose key has escapes, and returns its length. */
IMPORT(path) u32 hostPath(const u8 *line, u32 length, u8 *to);

/* The host sets these. A partition is hashed after the domain. */
typedef struct { u8 length, bytes[63]; } ShortText;
static ShortText domain, separator;

static u32 bytesOfBits(u32 bits) { return (bits + 7) / 8; }
static u8 *prefixOf(const Node *node) { return node->summary + 2; }
static Tail *tailOf(const Node *node) { return (Tail *)(prefixOf(node) + bytesOfBits(node->bits)); }
static Place *placeOf(const Node *node) { return &tailOf(node)->place; }
static u32 summaryLength(const Node *node) { return (u8 *)placeOf(node) - node->summary; }
static u32 stubLength(const Node *node) { return summaryLength(node) + sizeof(Place); }
static bool isStub(const Node *node) { return !node->line && node->height == 0; }

static Node *nodeAt(u8 *summary, u32 bits) {
  require(bits <= bitsMax);
  Node *node = allocate(sizeof(Node));
  node->summary = summary;
  node->bits = bits;
  node->height = 0;
  node->line = 0;
  node->next = 0;
  return node;
}

static Node *newNode(u32 bits) {
  return nodeAt(allocate(2 + bytesOfBits(bits) + sizeof(Tail)), bits);
}

static Node *stubAt(u8 *summary) {
  Node *stub = nodeAt(summary, get16(summary));
  stub->rows = get48(tailOf(stub)->rows);
  stub->bytes = get48(tailOf(stub)->bytes);
  return stub;
}

/* Call this after copying the prefix, which can overwrite the counts. */
static void setCounts(Node *node, u64 rows, u64 bytes) {
  node->rows = rows;
  node->bytes = bytes;
  put16(node->summary, node->bits);
  put48(tailOf(node)->rows, rows);
  put48(tailOf(node)->bytes, bytes);
}

static u32 sharedBits(const Node *a, const Node *b) {
  u32 most = MIN(a->bits, b->bits);
  for (u32 bits = 0; bits < most; bits += 32) {
    u32 difference = get32(prefixOf(a) + bits / 8) ^ get32(prefixOf(b) + bits / 8);
    if (difference) return MIN(most, bits + __builtin_clz(difference));
  }
  return most;
}

/* 0 if one prefix begins the other. Otherwise -1 if `a` is the lower one, and 1 if `b` is. */
static int compare(const Node *a, const Node *b) {
  u32 bits = sharedBits(a, b);
  if (bits == MIN(a->bits, b->bits)) return 0;
  return prefixOf(a)[bits / 8] & 0x80 >> bits % 8 ? 1 : -1;
}

static const u8 *partitionEnd(const u8 *key, const u8 *end) {
  if (separator.length == 0) return end;
  for (const u8 *at = key; end - at >= separator.length; at++)
    if (isSame(at, separator.bytes, separator.length)) return at;
  return end;
}

/* Z100. The path is complete after `finishHashes`. */
static Node *nodeOfKey(const u8 *key, const u8 *end) {
  require(end - key <= keyBytesMax);
  const u8 *rest = partitionEnd(key, end);
  Node *node = newNode(8 * (digestBytes + (end - rest) + 1));
  u8 *to = prefixOf(node) + digestBytes;
  for (const u8 *at = rest; at < end; at++) *to++ = *at + 1;
  *to = 0;
  u8 *length = copy(nextMessage(), domain.bytes, domain.length);
  put32(length, rest - key);
  startHash(copy(length + 4, key, rest - key), prefixOf(node));
  return node;
}

/* `end` is the line feed. */
static Node *rowOf(const u8 *line, const u8 *end) {
  require(line[0] == '[' && line[1] == '"' && end - line < inputBytesMax);
  const u8 *keyEnd = seek(line + 2, end, '"', '\\');
  require(keyEnd < end);
  Node *row;
  if (*keyEnd == '"') row = nodeOfKey(line + 2, keyEnd);
  else {
    u8 *summary = allocate(stubBytesMax);
    row = nodeAt(summary, 8 * hostPath(line, end - line, summary + 2));
  }
  row->line = line;
  setCounts(row, 1, end + 1 - line);
  return row;
}

/* Bounds the work for very short lines. No chunk has this many rows. */
enum { rowCountMax = 1024 };

/* Lists the first rows of some lines, which must be in path order. */
static Node *rowsOf(const u8 *at, const u8 *end) {
  Node *first = 0, **link = &first;
  for (u32 count = 0; at < end && count < rowCountMax; count++) {
    const u8 *lineEnd = seek(at, end, '\n', '\n');
    require(lineEnd < end);
    *link = rowOf(at, lineEnd);
    link = &(*link)->next;
    at = lineEnd + 1;
  }
  finishHashes();
  for (Node *row = first; row && row->next; row = row->next) require(compare(row, row->next) < 0);
  return first;
}

/* Z102. The digests of its children must be ready. */
static void startDigest(Node *node) {
  enum { rowTag = 0x10, branchTag = 0x11 };
  u8 *to = nextMessage();
  *to++ = node->line ? rowTag : branchTag;
  if (node->line) to = copy(to, node->line, node->bytes - 1);
  else {
    to = copy(to, node->left->summary, summaryLength(node->left));
    to = copy(to, node->right->summary, summaryLength(node->right));
  }
  startHash(to, tailOf(node)->digest);
}
