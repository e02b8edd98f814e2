/*
 * matmul with additive masks: the same input, values and result.
 *
 * A line has a column a and a row b. With r and s from the seat's seed,
 *
 *     a b = (a + r) (b + s) + (a + r) (-s) + (-r) (b + s) + r s
 *
 * and the two factors of each product are uniform and independent, whatever a and b are. anw_encode
 * writes the masked factors, anw_map adds the first three products, and anw_decode the last.
 */
#define MASKED
#include "../../matmul/source/lines.c"
#include "../../matmul/source/matmul.c"

/* An encoded item. No text of numbers begins with the mark. */
#define MARK 0x64656b73616d0100ull
typedef struct {
  u64 mark, lines, skipped, magnitude;
  /* For each line: a + r, b + s, -r, -s. */
  u64 cells[];
} Encoded;

#define ITEM_BYTES_MAX ((u32)1 << 24)

static int is_encoded(const u8 *item, u32 length) {
  return length >= sizeof(Encoded) && ((const Encoded *)item)->mark == MARK;
}

/* Masks need not be secret, only unrelated to faults: a mixed counter for each word of the seed. */
typedef struct {
  u64 words[4], count;
} Masks;

static Masks open_masks(const u8 *seed) {
  Masks masks = {.count = 0};
  __builtin_memcpy(masks.words, seed, sizeof masks.words);
  return masks;
}

static u64 next_mask(Masks *masks) {
  u64 mixed = masks->words[masks->count & 3] + (masks->count >> 2) * 0x9e3779b97f4a7c15ull;
  masks->count++;
  mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9ull;
  mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebull;
  return residue((mixed ^ (mixed >> 31)) >> 3);
}

static Shape shape_of(const u8 *text, u32 length) {
  Shape shape;
  if (!read_shape(text, length, &shape)) __builtin_trap();
  reserve();
  return shape;
}

static Gathered open_gathered(Shape shape) {
  u32 most = GATHER_CELLS / (shape.rows + shape.columns);
  if (most > GATHER_LINES) most = GATHER_LINES;
  return (Gathered){.left = allocate(shape.rows * most * sizeof(u64)),
                    .right = allocate(shape.columns * most * sizeof(u64)),
                    .most = most};
}

/* Adds the product of a column and a row, by the code that multiplies plain lines. */
static void add_line(Gathered *gathered, Shape shape, const u64 *line, u64 *cells) {
  gather(gathered, shape, line);
  if (gathered->count == gathered->most) multiply(gathered, shape, cells);
}

/* Traps on an item that is encoded already or would grow too large: a seat maps that as it is. */
EXPORT(anw_encode)
u64 anw_encode(const u8 *text, u32 length, const u8 *item, u32 item_length, const u8 *seed) {
  Shape shape = shape_of(text, length);
  if (is_encoded(item, item_length)) __builtin_trap();
  u32 across = shape.rows + shape.columns, line_bytes = 2 * across * sizeof(u64);
  /* A number takes two bytes of the text or more. */
  u64 room = ((u64)item_length + 1) / (2 * across) * line_bytes;
  if (room > ITEM_BYTES_MAX - sizeof(Encoded)) room = ITEM_BYTES_MAX - sizeof(Encoded);
  Encoded *encoded = allocate(sizeof *encoded + (u32)room);
  encoded->mark = MARK;
  Masks masks = open_masks(seed);
  Lines lines = open_lines(item, item_length, shape.rows, shape.columns);
  for (Line line; (line = next_line(&lines)) != LINE_NONE;) {
    if (line == LINE_SKIPPED) {
      encoded->skipped++;
      continue;
    }
    if ((encoded->lines + 1) * line_bytes > room) __builtin_trap();
    u64 *cells = encoded->cells + encoded->lines++ * 2 * across;
    encoded->magnitude = add_magnitudes(encoded->magnitude, lines.magnitude);
    for (u32 at = 0; at < across; at++) {
      u64 mask = next_mask(&masks);
      cells[at] = plus(lines.cells[at], mask);
      cells[across + at] = residue(PRIME - mask);
    }
  }
  return result(encoded, sizeof *encoded + (u32)encoded->lines * line_bytes);
}

EXPORT(anw_map) u64 map_either(const u8 *text, u32 length, const u8 *item, u32 item_length) {
  if (!is_encoded(item, item_length)) return anw_map(text, length, item, item_length);
  Shape shape = shape_of(text, length);
  const Encoded *encoded = (const Encoded *)item;
  u32 rows = shape.rows, across = rows + shape.columns;
  u32 count = (item_length - sizeof *encoded) / (2 * across * sizeof(u64));
  if (encoded->lines != count) __builtin_trap();
  u32 bytes = value_bytes(rows * shape.columns);
  Value *value = allocate(bytes);
  *value = (Value){encoded->lines, encoded->skipped, encoded->magnitude};
  Gathered gathered = open_gathered(shape);
  u64 *mixed = allocate(across * sizeof *mixed);
  for (u32 line = 0; line < count; line++) {
    const u64 *masked = encoded->cells + line * 2 * across, *negated = masked + across;
    add_line(&gathered, shape, masked, value->cells);
    for (u32 at = 0; at < across; at++) mixed[at] = at < rows ? masked[at] : negated[at];
    add_line(&gathered, shape, mixed, value->cells);
    for (u32 at = 0; at < across; at++) mixed[at] = at < rows ? negated[at] : masked[at];
    add_line(&gathered, shape, mixed, value->cells);
  }
  multiply(&gathered, shape, value->cells);
  return result(value, bytes);
}

EXPORT(anw_decode)
u64 anw_decode(const u8 *text, u32 length, u8 *bytes, u32 value_length, const u8 *seed) {
  Shape shape = shape_of(text, length);
  Value *value = (Value *)bytes;
  if (cell_count(value, value_length) != shape.rows * shape.columns) __builtin_trap();
  u32 across = shape.rows + shape.columns;
  Gathered gathered = open_gathered(shape);
  u64 *cells = allocate(across * sizeof *cells);
  Masks masks = open_masks(seed);
  for (u64 line = 0; line < value->lines; line++) {
    for (u32 at = 0; at < across; at++) cells[at] = next_mask(&masks);
    add_line(&gathered, shape, cells, value->cells);
  }
  multiply(&gathered, shape, value->cells);
  return result(value, value_length);
}
