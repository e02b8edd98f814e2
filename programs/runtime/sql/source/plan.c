/* Reads the parameters: JSON as `JSON.stringify` writes it, with fields in a fixed order. */
#include "plan.h"
#include "number.h"

Plan plan;
Shape shape;
Stage stage;

static const u8 *at, *end;

static void require(bool condition) {
  if (!condition) fail("the parameters are not a plan of this engine; use `anwansi sql`");
}

static bool takes(u8 byte) { return at < end && *at == byte && ++at; }

static void expect(const char *text) {
  while (*text) require(takes(*text++));
}

static bool takesText(const char *text) {
  const u8 *start = at;
  while (*text && takes(*text)) text++;
  if (*text) at = start;
  return !*text;
}

static int integer(const char *before) {
  expect(before);
  const u8 *start = at;
  while (at < end && (*at == '-' || (*at >= '0' && *at <= '9'))) at++;
  Cell number = parseNumber(start, at);
  require(number.type == INTEGER && number.integer >= -1 && number.integer <= 1 << 30);
  return number.integer;
}

static u8 escaped(void) {
  require(at < end);
  u8 letter = *at++;
  for (const char *pair = "\"\"\\\\b\bf\fn\nr\rt\t"; *pair; pair += 2)
    if (*pair == letter) return pair[1];
  // Only control characters are written with their number.
  require(letter == 'u' && end - at >= 4);
  at += 4;
  return (at[-2] - '0') * 16 + (at[-1] <= '9' ? at[-1] - '0' : at[-1] - 'a' + 10);
}

static const char *text(const char *before) {
  expect(before);
  expect("\"");
  const u8 *close = at;
  while (close < end && *close != '"') close += *close == '\\' ? 2 : 1;
  require(close < end);
  char *start = lasting(close - at + 1), *to = start;
  while (at < close) *to++ = takes('\\') ? escaped() : *at++;
  expect("\"");
  return start;
}

/* Reads a list, each element by `read` into `size` bytes. */
static void *list(const char *before, u32 *count, u32 size, void (*read)(void *)) {
  Bytes all = {0};
  expect(before);
  expect("[");
  for (*count = 0; !takes(']'); ++*count, all.length += size) {
    if (*count > 0) expect(",");
    read(memset(roomFor(&all, size), 0, size));
  }
  return all.at;
}

static void readName(void *to) { *(const char **)to = text(""); }

static void readConstant(void *to) {
  const char *constant = text("");
  *(Cell *)to = (Cell){TEXT, lengthOf(constant), .bytes = (const u8 *)constant};
}

static void readKept(void *to) {
  KeptMarker *kept = to;
  kept->column = integer("[");
  expect(",");
  readConstant(&kept->cell);
  expect("]");
}

static void chooseStorage(Table *table) {
  table->storage = lasting(table->columnCount);
  table->shortcuts = lasting(table->columnCount);
  for (u32 column = 0; column < table->columnCount; column++) {
    char type = table->types[column], notation = table->notations[column];
    char storage = type == 'I' || notation == '1' ? 'I' : type == 'R' || type == 'N' ? 'R' : 'T';
    bool isPlain = storage == 'T' ? type == 'T' || notation == 'l' : notation != ',';
    table->storage[column] = storage;
    table->shortcuts[column] = isPlain ? storage : 0;
  }
}

static void readTable(void *to) {
  Table *table = to;
  text("{\"name\":");
  table->types = text(",\"types\":");
  table->names = list(",\"columns\":", &table->columnCount, sizeof(char *), readName);
  table->notations = text(",\"notations\":");
  table->nulls = list(",\"nulls\":", &table->nullCount, sizeof(Cell), readConstant);
  table->kept = list(",\"kept\":", &table->keptCount, sizeof(KeptMarker), readKept);
  table->showsIso = takesText(",\"iso\":true");
  expect("}");
  require(lengthOf(table->types) == table->columnCount && lengthOf(table->notations) == table->columnCount);
  chooseStorage(table);
  table->startsNull = lasting(256);
  for (u32 index = 0; index < table->nullCount; index++) table->startsNull[*table->nulls[index].bytes] = true;
  table->read = lasting(table->columnCount * sizeof(u32));
  for (u32 column = 0; column < table->columnCount; column++)
    if (table->types[column] < 'a') table->read[table->readCount++] = column;
}

/* A column of the input that the query reads, or -1. */
static int inputColumn(const char *before) {
  int column = integer(before);
  const Table *input = plan.tables;
  require(column < 0 || ((u32)column < input->columnCount && input->types[column] < 'a'));
  return column;
}

static void readSource(void *to) { *(int *)to = inputColumn(""); }

static void readFilter(void *to) {
  Filter *filter = to;
  filter->column = inputColumn("[");
  require((int)filter->column >= 0);
  filter->accepted = integer(",");
  filter->constants = list(",", &filter->count, sizeof(Cell), readConstant);
  expect("]");
  char type = plan.tables->storage[filter->column];
  for (Cell *one = filter->constants; type != 'T' && one < filter->constants + filter->count; one++)
    *one = parseNumber(one->bytes, one->bytes + one->length);
}

static void readSortKey(void *to) {
  SortKey *key = to;
  key->column = integer("[");
  key->isDescending = integer(",");
  key->areNullsLast = integer(",");
  expect("]");
}

static void shapeFields(void) {
  shape.text = at;
  shape.mode = *text("{\"mode\":");
  shape.keyCount = integer(",\"keys\":");
  shape.states = text(",\"states\":");
  shape.stateCount = lengthOf(shape.states);
  shape.width = integer(",\"width\":");
  shape.shown = integer(",\"shown\":");
  shape.sort = list(",\"sort\":", &shape.sortCount, sizeof(SortKey), readSortKey);
  for (u32 key = 0; key < shape.sortCount; key++) require(shape.sort[key].column < shape.width);
  shape.isDistinct = integer(",\"distinct\":");
  shape.offset = integer(",\"offset\":");
  shape.limit = integer(",\"limit\":");
  expect("}");
  shape.textLength = at - shape.text;
  require(shape.shown <= shape.width && shape.width < 1 << 15 && shape.keyCount < 1 << 15);
}

static void readId(void *to) {
  const char *digits = text("");
  require(lengthOf(digits) == 2 * ID_BYTES);
  for (u32 digit = 0; digit < 2 * ID_BYTES; digit++)
    ((u8 *)to)[digit / 2] |= (digits[digit] - (isDigit(digits[digit]) ? '0' : 'a' - 10)) << (digit % 2 ? 0 : 4);
}

static void readIndex(void *to) { *(u32 *)to = integer(""); }

static void readInput(void *to) {
  StageInput *input = to;
  input->isBroadcast = integer("{\"broadcast\":");
  input->sources = list(",\"sources\":", &input->sourceCount, ID_BYTES, readId);
  input->order = *text(",\"order\":");
  input->sort = list(",\"sort\":", &input->sortCount, sizeof(SortKey), readSortKey);
  input->keyCount = integer(",\"keys\":");
  input->states = text(",\"states\":");
  expect("}");
}

static void readStage(void) {
  stage.kind = *text("{\"kind\":");
  stage.inputs = list(",\"inputs\":", &stage.inputCount, sizeof(StageInput), readInput);
  stage.partitionsRead = integer(",\"partitionsRead\":");
  stage.partitions = integer(",\"partitions\":");
  stage.keys = list(",\"keys\":", &stage.keyCount, sizeof(u32), readIndex);
  stage.scattersNulls = integer(",\"scattersNulls\":");
  stage.names = list(",\"names\":", &stage.nameCount, sizeof(char *), readName);
  expect("},\"id\":");
  readId(stage.id);
  expect(",\"broadcast\":");
  readId(stage.broadcastDigest);
  require(stage.inputCount <= plan.tableCount && stage.partitions - 1 < PARTITIONS_MAX);
}

void readPlan(const u8 *parameters, u32 length) {
  at = parameters;
  end = at + length;
  plan.tables = list("{\"version\":3,\"tables\":", &plan.tableCount, sizeof(Table), readTable);
  require(plan.tableCount > 0);
  Table *input = plan.tables;
  input->filters = list(",\"filters\":", &input->filterCount, sizeof(Filter), readFilter);
  plan.sources = list(",\"sources\":", &plan.sourceCount, sizeof(int), readSource);
  plan.bound = inputColumn(",\"bound\":");
  plan.partial = text(",\"partial\":");
  expect(",\"shape\":");
  shapeFields();
  plan.final = text(",\"final\":");
  plan.finishes = takesText(",\"finishes\":true");
  if (takesText(",\"resultTypes\":")) plan.resultTypes = text("");
  if (takesText(",\"stage\":")) readStage();
  require(shape.mode != GROUPS || plan.sourceCount == shape.keyCount + shape.stateCount);
}

const u8 *readShape(const u8 *value, u32 length) {
  at = value;
  end = at + length;
  shapeFields();
  return at;
}
