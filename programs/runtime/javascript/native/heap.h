/*
 * Creates strings, arrays and objects directly in the engine's heap. The engine would add an object's fields one
 * by one, and reallocate it several times. This gives it all of them at once, in a shape of its own.
 *
 * The types complete those of `quickjs.h`. After an upgrade of the engine, compare them too.
 */

/* JSGCObjectHeader. All objects and shapes are in one list. */
typedef struct Collected {
  int32_t references;
  uint32_t kindAndClass;
  struct Link {
    struct Link *previous, *next;
  } link;
} Collected;

/* JSShape. The buckets of its hash table lie before it, in reverse order. */
typedef struct {
  Collected header;
  uint32_t isShared, hash, bucketMask, capacity, propertyCount, deletedCount, next;
  const Object *prototype;
  struct {
    uint32_t nextAndFlags, atom;
  } properties[];
} WholeShape;
/* Configurable, writable and enumerable. */
#define PLAIN_PROPERTY (7u << 26)
#define NEXT_PROPERTY ((1u << 26) - 1)

/* JSObject */
typedef struct {
  Collected header;
  uint32_t weakReferences;
  WholeShape *shape;
  Value *values;
  uint32_t padding, capacity;
  Value *items;
  uint32_t itemCount, unused;
} WholeObject;

/* JSRuntime. In WebAssembly, the engine counts each allocation as 8 bytes. */
typedef struct {
  uint32_t functions[4], allocationCount, allocatedBytes, unused[3], bucketCount, alsoUnused[3];
  const uint32_t *buckets;
  String **atoms;
} WholeRuntime;
#define COUNTED_BYTES 8

/* New values get their class and their prototype from the two samples. */
typedef struct {
  Context *context;
  WholeRuntime *runtime;
  WholeObject *array, *object;
} Heap;

/* An item of an array, or a field with the atom of its name. */
typedef struct {
  Value value;
  uint32_t atom;
} Part;
/* The parts of a value and of the values around it. More are declined. */
#define PART_COUNT_MAX 1100

#define INLINE static inline __attribute__((always_inline))
#define TAGGED(tag, content) ((Value){.bits = (uint64_t)(uint32_t)(tag) << 32 | (uint32_t)(content)})
#define DECLINED TAGGED(TAG_UNDEFINED, 0)

void QTS_FreeValuePointer(Context *context, Value *value);

/* `samples` is `[{}]`. */
INLINE Heap heapOf(Context *context, Value samples) {
  return (Heap){context, (WholeRuntime *)context->runtime, (WholeObject *)samples.object,
                (WholeObject *)samples.object->items[0].object};
}

INLINE void *allocate(const Heap *heap, size_t bytes) {
  void *start = malloc(bytes);
  if (start == NULL) __builtin_trap();
  heap->runtime->allocationCount++;
  heap->runtime->allocatedBytes += COUNTED_BYTES;
  return start;
}

/* The engine takes and returns values in blocks of their own, which the receiver frees. */
INLINE Value *boxed(Value value) {
  Value *box = malloc(sizeof(Value));
  if (box == NULL) __builtin_trap();
  *box = value;
  return box;
}

static void release(const Heap *heap, Value value) { QTS_FreeValuePointer(heap->context, boxed(value)); }

INLINE bool isFloat(Value value) { return value.tag < TAG_FIRST || value.tag > TAG_LAST; }

INLINE double numberOf(Value value) {
  return value.tag == TAG_INTEGER ? value.integer : __builtin_bit_cast(double, value.bits + FLOAT_SHIFT);
}

INLINE Value newFloat(double number) {
  return (Value){.bits = __builtin_bit_cast(uint64_t, number) - FLOAT_SHIFT};
}

/* Copies characters of Latin-1 in whole words, so it reads up to 8 bytes past their end. */
INLINE Value newString(const Heap *heap, const char *from, uint32_t length) {
  String *string = allocate(heap, sizeof(String) + (length & ~7) + sizeof(Word));
  ((Word *)string)[0] = (uint64_t)length << 32 | 1;
  ((Word *)string)[1] = 0;
  for (uint32_t at = 0; at < length; at += sizeof(Word))
    *(Word *)(string->characters + at) = *(const Word *)(from + at);
  string->characters[length] = 0;
  return TAGGED(TAG_STRING, string);
}

/* Replaces a new string whose characters are the bytes of UTF-8, none of them zero. */
static Value fromUtf8(const Heap *heap, Value bytes) {
  Value *box = QTS_NewString(heap->context, (const char *)bytes.string->characters);
  Value text = *box;
  if (text.tag != TAG_STRING) __builtin_trap();
  *box = bytes;
  QTS_FreeValuePointer(heap->context, box);
  return text;
}

INLINE void collectLike(Collected *made, Collected *sample) {
  *made = (Collected){1, sample->kindAndClass, {&sample->link, sample->link.next}};
  sample->link.next->previous = &made->link;
  sample->link.next = &made->link;
}

INLINE WholeObject *newLike(const Heap *heap, WholeObject *sample, WholeShape *shape) {
  WholeObject *object = allocate(heap, sizeof(WholeObject));
  collectLike(&object->header, &sample->header);
  object->weakReferences = 0;
  object->shape = shape;
  object->values = allocate(heap, shape->capacity * sizeof(Value));
  object->capacity = object->itemCount = 0;
  object->items = NULL;
  return object;
}

/* This and `newObject` take over the references of their parts. */
static Value newArray(const Heap *heap, const Part *items, uint32_t count) {
  heap->array->shape->header.references++;
  WholeObject *array = newLike(heap, heap->array, heap->array->shape);
  array->values[0] = TAGGED(TAG_INTEGER, count);
  array->capacity = array->itemCount = count;
  if (count > 0) array->items = allocate(heap, count * sizeof(Value));
  for (uint32_t at = 0; at < count; at++) array->items[at] = items[at].value;
  return TAGGED(TAG_OBJECT, array);
}

INLINE uint32_t *bucketOf(const WholeShape *shape, uint32_t atom) {
  return (uint32_t *)shape - 1 - (atom & shape->bucketMask);
}

/* The position of a property, counted from 1, or 0 if there is none. */
INLINE uint32_t positionOf(const WholeShape *shape, uint32_t atom) {
  uint32_t position = *bucketOf(shape, atom);
  while (position != 0 && shape->properties[position - 1].atom != atom)
    position = shape->properties[position - 1].nextAndFlags & NEXT_PROPERTY;
  return position;
}

/* The names must differ, and none may be an index. */
static Value newObject(const Heap *heap, const Part *fields, uint32_t count) {
  uint32_t capacity = count < 2 ? 2 : count, bucketCount = 4;
  while (bucketCount < capacity) bucketCount *= 2;
  uint32_t *buckets = allocate(heap, 4 * bucketCount + sizeof(WholeShape) + 8 * capacity);
  for (uint32_t at = 0; at < bucketCount; at += 2) *(Word *)(buckets + at) = 0;
  WholeShape *shape = (WholeShape *)(buckets + bucketCount), *sample = heap->object->shape;
  collectLike(&shape->header, &sample->header);
  shape->isShared = shape->hash = shape->deletedCount = shape->next = 0;
  shape->bucketMask = bucketCount - 1;
  shape->capacity = capacity;
  shape->propertyCount = count;
  shape->prototype = sample->prototype;
  ((Collected *)shape->prototype)->references++;
  WholeObject *object = newLike(heap, heap->object, shape);
  String **atoms = heap->runtime->atoms;
  for (uint32_t at = 0; at < count; at++) {
    uint32_t atom = fields[at].atom, *bucket = bucketOf(shape, atom);
    atoms[atom]->references++;
    shape->properties[at].atom = atom;
    shape->properties[at].nextAndFlags = PLAIN_PROPERTY | *bucket;
    *bucket = at + 1;
    object->values[at] = fields[at].value;
  }
  return TAGGED(TAG_OBJECT, object);
}

/* Compares whole words, so it reads up to 8 bytes past the ends. */
INLINE bool isSame(const char *a, const char *b, uint32_t length) {
  for (; length >= sizeof(Word); length -= sizeof(Word), a += sizeof(Word), b += sizeof(Word))
    if (*(const Word *)a != *(const Word *)b) return false;
  return ((*(const Word *)a ^ *(const Word *)b) & ((1ull << 8 * length) - 1)) == 0;
}
