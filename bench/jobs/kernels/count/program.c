/* Counts the words of a text, in a table of hashes; the value is JSON, sorted by word. */
#include "abi.h"

typedef struct {
  const u8 *word;
  u32 length, hash;
  u64 count;
} Entry;

typedef struct {
  Entry *entries;
  u32 slots, used;
} Table;

static Table new_table(u32 slots) {
  return (Table){allocate(slots * (u64)sizeof(Entry)), slots, 0};
}

static int compare(const Entry *a, const Entry *b) {
  u32 length = a->length < b->length ? a->length : b->length;
  for (u32 at = 0; at < length; at++)
    if (a->word[at] != b->word[at]) return a->word[at] < b->word[at] ? -1 : 1;
  return a->length < b->length ? -1 : a->length > b->length;
}

static void put(Table *table, Entry entry) {
  if (2 * table->used >= table->slots) {
    Table larger = new_table(2 * table->slots);
    for (u32 slot = 0; slot < table->slots; slot++)
      if (table->entries[slot].count > 0) put(&larger, table->entries[slot]);
    *table = larger;
  }
  u32 slot = entry.hash & (table->slots - 1);
  for (; table->entries[slot].count > 0; slot = (slot + 1) & (table->slots - 1)) {
    Entry *old = &table->entries[slot];
    if (old->hash != entry.hash || compare(old, &entry) != 0) continue;
    old->count += entry.count;
    return;
  }
  table->entries[slot] = entry;
  table->used++;
}

/* The word that ends before `end`, or before the given byte. */
static Entry next_word(const u8 *word, const u8 *end, u8 stop) {
  Entry entry = {word, 0, 2166136261u, 1};
  for (; word < end && *word != stop; word++) entry.hash = (entry.hash ^ *word) * 16777619u;
  entry.length = (u32)(word - entry.word);
  return entry;
}

/* Merges two sorted halves, again and again. */
static Entry *sort(Entry *from, u32 count) {
  Entry *to = allocate(count * (u64)sizeof(Entry));
  for (u32 width = 1; width < count; width *= 2) {
    for (u32 start = 0; start < count; start += 2 * width) {
      u32 middle = start + width < count ? start + width : count;
      u32 end = middle + width < count ? middle + width : count;
      for (u32 at = start, left = start, right = middle; at < end; at++) {
        int takes_left = left < middle && (right == end || compare(&from[left], &from[right]) <= 0);
        to[at] = takes_left ? from[left++] : from[right++];
      }
    }
    Entry *swapped = from;
    from = to;
    to = swapped;
  }
  return from;
}

static u64 value_of(Table *table) {
  Entry *entries = allocate(table->used * (u64)sizeof(Entry));
  u32 count = 0, length = 2;
  for (u32 slot = 0; slot < table->slots; slot++)
    if (table->entries[slot].count > 0) {
      entries[count++] = table->entries[slot];
      length += table->entries[slot].length + 24;
    }
  entries = sort(entries, count);
  Text text = open_text(length);
  for (u32 at = 0; at < count; at++) {
    put_text(&text, at == 0 ? "{\"" : ",\"");
    __builtin_memcpy(text.end, entries[at].word, entries[at].length);
    text.end += entries[at].length;
    put_text(&text, "\":");
    put_number(&text, entries[at].count, 1);
  }
  put_text(&text, count == 0 ? "{}" : "}");
  return text_result(&text);
}

EXPORT(anw_abi_v1) void anw_abi_v1(void) {}

EXPORT(anw_alloc) void *anw_alloc(u32 bytes) { return allocate(bytes); }

EXPORT(anw_map) u64 anw_map(const u8 *text, u32 length, const u8 *item, u32 item_length) {
  (void)text, (void)length;
  Table table = new_table(1024);
  const u8 *end = item + item_length;
  while (item <= end) {
    Entry entry = next_word(item, end, ' ');
    put(&table, entry);
    item += entry.length + 1;
  }
  return value_of(&table);
}

static void put_all(Table *table, const u8 *value, u32 length) {
  const u8 *end = value + length;
  while (value + 2 < end) {
    Entry entry = next_word(value + 2, end, '"');
    entry.count = 0;
    for (value += entry.length + 4; value < end && *value >= '0' && *value <= '9'; value++)
      entry.count = entry.count * 10 + (*value - '0');
    put(table, entry);
  }
}

EXPORT(anw_combine) u64 anw_combine(const u8 *a, u32 a_length, const u8 *b, u32 b_length) {
  Table table = new_table(1024);
  put_all(&table, a, a_length);
  put_all(&table, b, b_length);
  return value_of(&table);
}
