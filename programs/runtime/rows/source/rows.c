/* The loops of the reader that visit every byte. node/engines/reader/kernel.ts calls them. Each input ends with
 * a line feed, and all buffers have 64 spare bytes. */
typedef unsigned char u8;
typedef unsigned u32;
typedef u8 Vector __attribute__((vector_size(16), aligned(1), may_alias));
typedef signed char Mask __attribute__((vector_size(16)));

#define EXPORT(name) __attribute__((export_name(#name)))
#define BITS(mask) ((u32)__builtin_wasm_bitmask_i8x16((Mask)(mask)))

/* Whether a quoted cell could be taken for a comment, a blank or a missing value without its quotes. */
static int mayNeedEscape(const u8 *at, u32 length) {
  if (*at == 'N') return (length == 2 && at[1] == 'A') || (length == 4 && at[1] == 'U');
  return *at == '#' || (*at == ' ' && at[length - 1] == ' ' && at[length / 2] == ' ');
}

typedef struct { const u8 *read; u8 *written; u32 lines; } Progress;

/* Converts records to rows, up to the first record that needs more than its quotes removed. */
EXPORT(split) void split(Progress *done, const u8 *end, u8 delimiter, int quote) {
  const u8 *at = done->read;
  u8 *to = done->written, *opened = 0;
  while (at < end) {
    Vector bytes = *(const Vector *)at;
    Vector delimiters = opened ? (Vector){0} : (Vector)(bytes == delimiter);
    *(Vector *)to = (bytes & ~delimiters) | (delimiters & '\t');
    u32 special = BITS((Vector)((bytes <= '\r') | (bytes == (u8)quote) | (bytes == '\\')) & ~delimiters);
    if (!special) {
      at += 16, to += 16;
      continue;
    }
    to += __builtin_ctz(special);
    at += __builtin_ctz(special) + 1;
    if (at[-1] == '\n' && !opened) *done = (Progress){at, ++to, done->lines + 1};
    else if (at[-1] != quote) return;
    else if (!opened) {
      if (at - 1 > done->read && at[-2] != delimiter) return;
      opened = to;
    } else {
      if (*at != delimiter && *at != '\n') return;
      if (to == opened) *to++ = '\\', *to++ = 'e';
      else if (mayNeedEscape(opened, to - opened)) return;
      opened = 0;
    }
  }
}

/* Writes -1 and the offset after each of the first `width` cells of a row. Returns its number of cells. */
static inline u32 findEdges(const u8 **row, int *edges, u32 width) {
  u32 count = 0;
  *edges++ = -1;
  for (u32 at = 0;; at += 32) {
    Vector low = *(const Vector *)(*row + at), high = *(const Vector *)(*row + at + 16);
    u32 ends = BITS(low == '\n') | BITS(high == '\n') << 16;
    u32 marks = (BITS(low == '\t') | BITS(high == '\t') << 16 | ends) & (ends ^ (ends - 1));
    u32 next = count;
    count += __builtin_popcount(marks);
    for (; marks && next < width; marks &= marks - 1) edges[next++] = at + __builtin_ctz(marks);
    if (ends) return *row += at + __builtin_ctz(ends) + 1, count;
  }
}

/* `columns` are ascending. Scratch space follows them. */
typedef struct { u32 width, count, columns[]; } Selection;

static inline u32 cellsNeeded(const Selection *selection) {
  return selection->count ? selection->columns[selection->count - 1] + 1 : 0;
}

/* For each row of the expected width, writes its start, its line feed and the start of each selected cell. */
EXPORT(locate) u32 *locate(Selection *selection, const u8 *start, const u8 *end, u32 *to) {
  u32 count = selection->count, needed = cellsNeeded(selection);
  int *edges = (int *)selection->columns + count;
  for (const u8 *next = start; next < end;) {
    u32 row = next - start;
    if (findEdges(&next, edges, needed) != selection->width) continue;
    *to++ = row;
    *to++ = next - 1 - start;
    for (u32 at = 0; at < count; at++) *to++ = row + edges[selection->columns[at]] + 1;
  }
  return to;
}

/* Copies rows with only the selected cells filled. A row ends with the last of them that it has. */
EXPORT(narrow) u8 *narrow(Selection *selection, const u8 *next, const u8 *end, u8 *to) {
  u32 count = selection->count, needed = cellsNeeded(selection);
  int *edges = (int *)selection->columns + count;
  for (; next < end; *to++ = '\n') {
    const u8 *row = next;
    u32 cells = findEdges(&next, edges, needed);
    for (u32 at = 0, before = 0; at < count && selection->columns[at] < cells; at++) {
      u32 column = selection->columns[at], start = edges[column] + 1, length = edges[column + 1] - start;
      for (u32 tabs = 0; tabs < column - before; tabs += 16) *(Vector *)(to + tabs) = (Vector){0} + '\t';
      to += column - before;
      for (u32 done = 0; done < length; done += 16) *(Vector *)(to + done) = *(const Vector *)(row + start + done);
      to += length;
      before = column;
    }
  }
  return to;
}

/* Returns twice the number of line feeds, plus 1 if a byte is not ASCII. Its input may end anywhere. */
EXPORT(survey) u32 survey(const u8 *at, const u8 *end) {
  u32 count = 0;
  Vector bits = {0};
  for (; at + 16 <= end; at += 16) {
    count += __builtin_popcount(BITS(*(const Vector *)at == '\n'));
    bits |= *(const Vector *)at;
  }
  for (; at < end; at++) count += *at == '\n', bits |= *at;
  return 2 * count + (BITS(bits) != 0);
}
