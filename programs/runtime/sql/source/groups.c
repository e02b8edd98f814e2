/* Gathers, stores, merges and finishes groups.
 *
 * A stored state is a count, a sum, a cell, or a set: sorted cells that are not NULL, then a NULL.
 * Of equal cells, such as 1 and 1.0, `compareForms` chooses the one that is kept. */
#include "groups.h"
#include "database.h"
#include "sum.h"
#include "tables.h"

typedef struct { Cell cell; Bytes text; } Extreme;
typedef struct Member { Cell cell; struct Member *next; const void *set; } Member;

INLINE bool isSet(char kind) { return kind < 'a'; }
INLINE bool isCount(char kind) { return kind == COUNT_ROWS || kind == COUNT; }
INLINE bool isExtreme(char kind) { return kind == LEAST || kind == GREATEST; }

/* Open addressing; at most half of the slots are used. */
typedef struct { u32 hash; void *thing; } Slot;
typedef struct { Slot *slots; u32 mask, count; } Hashed;

static Hashed groups, members;
/* A group in memory is its keys, then its states at these offsets. */
static u32 *offsets, groupBytes;
static Cell *keys;
/* Pointers to the groups, in the order in which they were found. */
static Bytes found;

static void resize(Hashed *table, u32 size) {
  Slot *slots = zeroed((u64)size * sizeof(Slot));
  for (u32 from = 0; table->slots && from <= table->mask; from++) {
    if (!table->slots[from].thing) continue;
    u32 to = table->slots[from].hash & (size - 1);
    while (slots[to].thing) to = (to + 1) & (size - 1);
    slots[to] = table->slots[from];
  }
  free(table->slots);
  table->slots = slots;
  table->mask = size - 1;
}

static void insert(Hashed *table, Slot *slot, u32 hash, void *thing) {
  *slot = (Slot){hash, thing};
  if (++table->count > table->mask / 2) resize(table, 4 * (table->mask + 1));
}

static Cell *newGroup(Slot *slot, u32 hash) {
  Cell *group = lasting(groupBytes);
  for (u32 at = 0; at < shape.keyCount; at++) group[at] = keptCell(keys + at);
  insert(&groups, slot, hash, group);
  put(&found, &group, sizeof group);
  return group;
}

INLINE Cell *findGroup(u32 hash, u32 keyCount) {
  for (u32 place = hash;; place++) {
    Slot *slot = groups.slots + (place & groups.mask);
    Cell *group = slot->thing;
    if (RARE(!group)) return newGroup(slot, hash);
    if (slot->hash != hash) continue;
    u32 at = 0, isMixed = false;
    for (; at < keyCount && !compareCells(group + at, keys + at); at++)
      isMixed |= compareForms(keys + at, group + at) < 0;
    if (at < keyCount) continue;
    for (at = 0; RARE(isMixed) && at < keyCount; at++)
      if (compareForms(keys + at, group + at) < 0) group[at] = keptCell(keys + at);
    return group;
  }
}

void openGroups(void) {
  free(groups.slots);
  free(members.slots);
  groups = members = (Hashed){0};
  found.length = 0;
  keys = lasting(shape.keyCount * sizeof(Cell));
  offsets = lasting(shape.stateCount * sizeof(u32));
  groupBytes = shape.keyCount * sizeof(Cell);
  for (u32 at = 0; at < shape.stateCount; at++) {
    char kind = shape.states[at];
    offsets[at] = groupBytes;
    groupBytes += isSet(kind) || isCount(kind) ? 8 : isExtreme(kind) ? sizeof(Extreme) : sizeof(Sum);
  }
  resize(&groups, 512);
  resize(&members, 512);
  // Without GROUP BY there is one group, even of no rows.
  if (shape.keyCount == 0) findGroup(finishHash(0), 0);
}

static void addMember(Member **set, const Cell *cell) {
  u32 hash = finishHash(hashCell(mix(0, (u32)set), cell));
  for (u32 place = hash;; place++) {
    Slot *slot = members.slots + (place & members.mask);
    Member *member = slot->thing;
    if (!member) {
      member = lasting(sizeof(Member));
      *member = (Member){keptCell(cell), *set, set};
      insert(&members, slot, hash, *set = member);
      return;
    }
    if (slot->hash != hash || member->set != set || compareCells(&member->cell, cell)) continue;
    if (compareForms(cell, &member->cell) < 0) member->cell = keptCell(cell);
    return;
  }
}

INLINE bool replaces(char kind, const Cell *cell, const Cell *best) {
  if (best->type == NONE || cell->type == NONE) return best->type == NONE;
  int order = compareCells(cell, best);
  return order == 0 ? compareForms(cell, best) < 0 : (order < 0) == (kind == LEAST);
}

static void setExtreme(Extreme *extreme, const Cell *cell) {
  extreme->cell = *cell;
  if (cell->type < TEXT) return;
  extreme->text.length = 0;
  put(&extreme->text, cell->bytes, bytesOf(cell));
  extreme->cell.bytes = extreme->text.at;
}

/* Adds a row. Each key and state has a column of `scan` as its source, or else the next value. */
INLINE void gatherRow(Scan *scan, sqlite3_value **values, bool hasValues) {
  const int *source = plan.sources;
  u32 keyCount = shape.keyCount;
  u64 hash = 0;
  for (u32 at = 0; at < keyCount; at++, source++) {
    keys[at] = hasValues && *source < 0 ? cellOf(*values++) : readCell(scan, *source);
    hash = hashCell(hash, keys + at);
  }
  u8 *group = (u8 *)findGroup(finishHash(hash), keyCount);
  for (u32 at = 0; at < shape.stateCount; at++, source++) {
    char kind = shape.states[at];
    void *state = group + offsets[at];
    if (kind == COUNT_ROWS) {
      ++*(i64 *)state;
      continue;
    }
    bool isSum = kind == SUM || kind == AVERAGE || kind == TOTAL;
    Cell cell = !hasValues || *source >= 0 ? readCell(scan, *source)
                : isSum                    ? numberOf(*values++)
                                           : cellOf(*values++);
    if (cell.type == NONE) continue;
    if (isSum) addNumber(state, &cell, 1);
    else if (isDecimalSum(kind)) addDecimal(state, &cell, 1);
    else if (kind == COUNT) ++*(i64 *)state;
    else if (isSet(kind)) addMember(state, &cell);
    else if (replaces(kind, &cell, state)) setExtreme(state, &cell);
  }
}

static u32 valuesNeeded(void) {
  u32 count = 0;
  for (u32 at = 0; at < plan.sourceCount; at++)
    count += plan.sources[at] < 0 &&
             (at < shape.keyCount || shape.states[at - shape.keyCount] != COUNT_ROWS);
  return count;
}

static void gatherInput(void) {
  if (valuesNeeded() > 0) fail("the plan lacks a statement");
  Scan scan;
  openScan(&scan, plan.tables);
  for (const u8 *end = scan.table->end; scan.next < end;) {
    splitRow(&scan);
    if (passesFilters(&scan)) gatherRow(&scan, 0, false);
  }
}

static void gather(sqlite3_context *context, int count, sqlite3_value **values) {
  gatherRow(inputScan, values, true);
}

static void endGather(sqlite3_context *context) {}

void gatherGroups(void) {
  openGroups();
  if (!*plan.partial) return gatherInput();
  if (sqlite3_create_window_function(db, "gather", valuesNeeded(), SQLITE_UTF8, 0, gather,
                                     endGather, 0, 0, 0))
    failForMemory();
  step(prepare(plan.partial));
}

void absorbGroups(const u8 *from, const u8 *end) {
  while (from < end) {
    u64 hash = 0;
    for (u32 at = 0; at < shape.keyCount; at++) takeCell(&from, keys + at), hash = hashCell(hash, keys + at);
    u8 *group = (u8 *)findGroup(finishHash(hash), shape.keyCount);
    for (u32 at = 0; at < shape.stateCount; at++) {
      char kind = shape.states[at];
      void *state = group + offsets[at];
      Cell cell;
      if (isSet(kind))
        while (takeCell(&from, &cell), cell.type != NONE) addMember(state, &cell);
      else if (isCount(kind)) *(i64 *)state += takeCount(&from);
      else if (!isExtreme(kind)) absorbSum(state, &from);
      else if (takeCell(&from, &cell), replaces(kind, &cell, state)) setExtreme(state, &cell);
    }
  }
}

void eachGroup(void (*visit)(Cell *group)) {
  for (u32 at = 0; at < groups.count; at++) visit(((Cell **)found.at)[at]);
}

INLINE int compareKeys(const Cell *a, const Cell *b) {
  int order = 0;
  for (u32 at = 0; !order && at < shape.keyCount; at++) order = compareCells(a + at, b + at);
  return order;
}

static int compareGroups(const void *a, const void *b) { return compareKeys(a, b); }
static int compareMembers(const void *a, const void *b) { return compareCells(a, b); }

static void putSet(Bytes *out, Member *member) {
  static Bytes list;
  u32 count = 0;
  for (list.length = 0; member; member = member->next, count++, list.length += sizeof(Ranked))
    *(Ranked *)roomFor(&list, sizeof(Ranked)) = (Ranked){rankOf(&member->cell), member};
  sortRanked((Ranked *)list.at, count, compareMembers);
  for (u32 at = 0; at < count; at++) putCell(out, ((Ranked *)list.at)[at].thing);
  putByte(out, NONE);
}

void putGroup(Bytes *out, Cell *group) {
  for (u32 at = 0; at < shape.keyCount; at++) putCell(out, group + at);
  for (u32 at = 0; at < shape.stateCount; at++) {
    char kind = shape.states[at];
    void *state = (u8 *)group + offsets[at];
    if (isSet(kind)) putSet(out, *(Member **)state);
    else if (isCount(kind)) putCount(out, *(i64 *)state);
    else if (isExtreme(kind)) putCell(out, state);
    else putSum(out, state, kind);
  }
}

void putGroups(Bytes *out) {
  Ranked *list = allocate((u64)groups.count * sizeof(Ranked));
  for (u32 at = 0; at < groups.count; at++) {
    Cell *group = ((Cell **)found.at)[at];
    list[at] = (Ranked){shape.keyCount ? rankOf(group) : 0, group};
  }
  sortRanked(list, groups.count, compareGroups);
  for (u32 at = 0; at < groups.count; at++) putGroup(out, list[at].thing);
}

static void mergeSets(Bytes *out, const u8 **fromA, const u8 **fromB) {
  Cell a, b;
  takeCell(fromA, &a);
  takeCell(fromB, &b);
  while (a.type != NONE || b.type != NONE) {
    int order = a.type == NONE ? 1 : b.type == NONE ? -1 : compareCells(&a, &b);
    putCell(out, order < 0 || (order == 0 && compareForms(&a, &b) <= 0) ? &a : &b);
    if (order <= 0) takeCell(fromA, &a);
    if (order >= 0) takeCell(fromB, &b);
  }
  putByte(out, NONE);
}

INLINE void mergeStates(Bytes *out, const u8 **fromA, const u8 **fromB) {
  for (const char *kind = shape.states; *kind; kind++) {
    if (isSet(*kind)) mergeSets(out, fromA, fromB);
    else if (isCount(*kind)) putCount(out, takeCount(fromA) + takeCount(fromB));
    else if (isExtreme(*kind)) {
      Cell a, b;
      takeCell(fromA, &a);
      takeCell(fromB, &b);
      putCell(out, replaces(*kind, &b, &a) ? &b : &a);
    } else mergeSums(out, fromA, fromB);
  }
}

INLINE void skipStates(const u8 **from) {
  Cell cell;
  for (const char *kind = shape.states; *kind; kind++) {
    if (isCount(*kind)) takeCount(from);
    else if (!isSet(*kind) && !isExtreme(*kind)) skipSum(from);
    else
      do takeCell(from, &cell);
      while (isSet(*kind) && cell.type != NONE);
  }
}

/* Reads the keys of the group at `start`, if there is one; returns where its states begin. */
INLINE const u8 *takeKeys(const u8 *start, const u8 *end, Cell *cells) {
  if (start >= end) return start;
  for (u32 at = 0; at < shape.keyCount; at++) takeCell(&start, cells + at);
  return start;
}

void mergeGroups(Bytes *out, const u8 *a, const u8 *aEnd, const u8 *b, const u8 *bEnd) {
  Cell *aKeys = lasting(2 * shape.keyCount * sizeof(Cell)), *bKeys = aKeys + shape.keyCount;
  const u8 *aNext = takeKeys(a, aEnd, aKeys), *bNext = takeKeys(b, bEnd, bKeys);
  while (a < aEnd && b < bEnd) {
    int order = compareKeys(aKeys, bKeys);
    if (order < 0) {
      skipStates(&aNext);
      put(out, a, aNext - a);
    } else if (order > 0) {
      skipStates(&bNext);
      put(out, b, bNext - b);
    } else {
      for (u32 at = 0; at < shape.keyCount; at++)
        putCell(out, compareForms(aKeys + at, bKeys + at) <= 0 ? aKeys + at : bKeys + at);
      mergeStates(out, &aNext, &bNext);
    }
    if (order <= 0) aNext = takeKeys(a = aNext, aEnd, aKeys);
    if (order >= 0) bNext = takeKeys(b = bNext, bEnd, bKeys);
  }
  if (a < aEnd) put(out, a, aEnd - a);
  if (b < bEnd) put(out, b, bEnd - b);
}

static Cell finishSet(const u8 **from, char kind, Bytes *buffer) {
  static Bytes stored;
  i64 digits[SUM_DIGITS];
  Sum sum = {.digits = digits, .width = SUM_DIGITS - 2};
  if (kind != COUNT) memset(digits, 0, sizeof digits);
  for (Cell cell; takeCell(from, &cell), cell.type != NONE;)
    if (kind == COUNT) sum.count++;
    else if (isDecimalSum(kind)) addDecimal(&sum, &cell, 1);
    else {
      if (cell.type >= TEXT) cell = numberOf(valueOf(&cell));
      addNumber(&sum, &cell, 1);
    }
  if (kind == COUNT) return integerCell(sum.count);
  stored.length = 0;
  putSum(&stored, &sum, kind);
  const u8 *at = stored.at;
  return finishSum(&at, kind, buffer);
}

void finishGroup(const u8 **from, Cell *cells) {
  static Bytes *buffers;
  static u32 bufferCount;
  if (bufferCount < shape.stateCount) buffers = lasting((bufferCount = shape.stateCount) * sizeof(Bytes));
  for (u32 at = 0; at < shape.keyCount; at++) takeCell(from, cells++);
  for (const char *kind = shape.states; *kind; kind++, cells++) {
    Bytes *buffer = buffers + (kind - shape.states);
    if (isSet(*kind)) *cells = finishSet(from, *kind + ('a' - 'A'), buffer);
    else if (isCount(*kind)) *cells = integerCell(takeCount(from));
    else if (isExtreme(*kind)) takeCell(from, cells);
    else *cells = finishSum(from, *kind, buffer);
  }
}
