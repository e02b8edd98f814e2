/*
 * Matches values against the patterns of node/definition/patterns.ts, which stand for simple schemas. It runs no
 * JavaScript, and says no to whatever is not plain data.
 */

/* A pattern is an array with these items. */
enum { KIND_AT, IS_OPTIONAL_AT, MIN_AT, MAX_AT, INNER_AT };
enum { KIND_STRING, KIND_NUMBER, KIND_INTEGER, KIND_CONSTANT, KIND_ARRAY, KIND_OBJECT, KIND_UNION };

INLINE bool isWithin(const Value *pattern, double least, double most) {
  return least >= numberOf(pattern[MIN_AT]) && most <= numberOf(pattern[MAX_AT]);
}

INLINE bool isConstant(Value value, Value constant) {
  if (value.bits == constant.bits) return true;
  if (value.tag != TAG_STRING || constant.tag != TAG_STRING) return false;
  const String *a = value.string, *b = constant.string;
  return a->length == b->length && a->isWide == b->isWide &&
         isSame((const char *)a->characters, (const char *)b->characters, a->length << a->isWide);
}

static bool matchesParts(const Heap *heap, Value value, const Object *pattern);

INLINE bool matches(const Heap *heap, Value value, const Object *whole) {
  const Value *pattern = whole->items;
  int32_t kind = pattern[KIND_AT].integer;
  if (kind == KIND_STRING) {
    if (value.tag != TAG_STRING) return false;
    // This holds whether a library counts code units or characters.
    int32_t length = value.string->length;
    return isWithin(pattern, length >> value.string->isWide, length);
  }
  if (kind > KIND_INTEGER) return matchesParts(heap, value, whole);
  if (value.tag == TAG_INTEGER) return isWithin(pattern, value.integer, value.integer);
  double number = numberOf(value);
  return isFloat(value) && isWithin(pattern, number, number) &&
         (kind == KIND_NUMBER || number == __builtin_trunc(number));
}

INLINE bool matchesArray(const Heap *heap, const Object *array, const Value *pattern) {
  bool isPlain = array->class == CLASS_ARRAY && array->shape == (const Shape *)heap->array->shape &&
                 array->values[0].bits == TAGGED(TAG_INTEGER, array->itemCount).bits;
  if (!isPlain || !isWithin(pattern, array->itemCount, array->itemCount)) return false;
  for (uint32_t at = 0; at < array->itemCount; at++)
    if (!matches(heap, array->items[at], pattern[INNER_AT].object)) return false;
  return true;
}

/* `fields` has the pattern of each field. */
INLINE bool matchesObject(const Heap *heap, const Object *object, const Object *fields) {
  const WholeShape *shape = (const WholeShape *)object->shape;
  if (object->class != CLASS_OBJECT || shape->prototype != heap->object->shape->prototype) return false;
  uint32_t foundCount = 0;
  for (uint32_t at = 0; at < fields->shape->propertyCount; at++) {
    const Object *pattern = fields->values[at].object;
    uint32_t position = positionOf(shape, fields->shape->properties[at].atom);
    if (position == 0) {
      if (pattern->items[IS_OPTIONAL_AT].integer) continue;
      return false;
    }
    bool isPlain = (shape->properties[position - 1].nextAndFlags & ~NEXT_PROPERTY) == PLAIN_PROPERTY;
    if (!isPlain || !matches(heap, object->values[position - 1], pattern)) return false;
    foundCount++;
  }
  return foundCount == shape->propertyCount - shape->deletedCount;
}

static bool matchesParts(const Heap *heap, Value value, const Object *whole) {
  const Value *pattern = whole->items;
  int32_t kind = pattern[KIND_AT].integer;
  if (kind == KIND_OBJECT)
    return value.tag == TAG_OBJECT && matchesObject(heap, value.object, pattern[INNER_AT].object);
  if (kind == KIND_ARRAY) return value.tag == TAG_OBJECT && matchesArray(heap, value.object, pattern);
  for (uint32_t at = INNER_AT; at < whole->itemCount; at++)
    if (kind == KIND_CONSTANT ? isConstant(value, pattern[at]) : matches(heap, value, pattern[at].object))
      return true;
  return false;
}

static Value copyParts(const Heap *heap, const Object *object, const Object *pattern);

/* Copies a value that matches, with its fields in the order of the pattern. */
INLINE Value copy(const Heap *heap, Value value, const Object *pattern) {
  if (value.tag == TAG_OBJECT) return copyParts(heap, value.object, pattern);
  if (value.tag == TAG_STRING) ((String *)value.string)->references++;
  return value;
}

static Value copyParts(const Heap *heap, const Object *object, const Object *pattern) {
  // Only the last option of a union can be an array or an object.
  while (pattern->items[KIND_AT].integer == KIND_UNION) pattern = pattern->items[pattern->itemCount - 1].object;
  const Object *inner = pattern->items[INNER_AT].object;
  bool isArray = object->class == CLASS_ARRAY;
  uint32_t countMax = isArray ? object->itemCount : inner->shape->propertyCount, count = 0;
  Part *parts = (Part *)malloc(countMax * sizeof(Part));
  if (parts == NULL) __builtin_trap();
  for (uint32_t at = 0; at < countMax; at++) {
    if (isArray) {
      parts[count++].value = copy(heap, object->items[at], inner);
      continue;
    }
    uint32_t atom = inner->shape->properties[at].atom;
    uint32_t position = positionOf((const WholeShape *)object->shape, atom);
    if (position != 0)
      parts[count++] = (Part){copy(heap, object->values[position - 1], inner->values[at].object), atom};
  }
  Value made = isArray ? newArray(heap, parts, count) : newObject(heap, parts, count);
  free(parts);
  return made;
}
