/*
 * The fast path of `JSON.parse`, for the JSON that a table stores: it is valid, and has neither whitespace nor a
 * name twice. It declines `\u` escapes, exponents, long fractions, and names that the engine has never seen.
 */

#define LEVELS_MAX 40
/* A number with this many digits, and a power of ten with as many, are exact as floats. */
#define EXACT_DIGITS_MAX 15
#define ATOM_HASH_MASK ((1u << 30) - 1)

/* After `isDeclined` is set, each function still returns a value that can be released. */
typedef struct {
  Heap heap;
  const char *at;
  /* Otherwise, the text is Latin-1. */
  bool isUtf8;
  bool isDeclined;
  Part parts[PART_COUNT_MAX];
} Decoder;

static Value decline(Decoder *decoder) {
  decoder->isDeclined = true;
  return DECLINED;
}

/* The first character that is a quote, a backslash, a control character or not ASCII. */
INLINE const char *afterVerbatim(const char *at) {
  for (;; at += sizeof(Word)) {
    uint64_t word = *(const Word *)at;
    uint64_t quotes = (word ^ EACH_BYTE('"')) - EACH_BYTE(1);
    uint64_t backslashes = (word ^ EACH_BYTE('\\')) - EACH_BYTE(1);
    uint64_t found = (word | (word - EACH_BYTE(' ')) | quotes | backslashes) & EACH_BYTE(0x80);
    if (found != 0) return at + __builtin_ctzll(found) / 8;
  }
}

/* Zero if the escape is declined. */
INLINE char unescaped(char letter) {
  if (letter == '"' || letter == '\\') return letter;
  return letter == 'n' ? '\n' : letter == 't' ? '\t' : letter == 'r' ? '\r' : 0;
}

static Value decodeUnusualString(Decoder *decoder, const char *start) {
  const char *end = start;
  for (; *end != '"'; end++)
    if (*end == '\\' && unescaped(*++end) == 0) return decline(decoder);
  decoder->at = end + 1;
  Value value = newString(&decoder->heap, start, end - start);
  String *string = (String *)value.string;
  uint8_t *to = string->characters, allBits = 0;
  for (const char *from = start; from < end; from++)
    allBits |= *to++ = *from == '\\' ? unescaped(*++from) : *from;
  *to = 0;
  string->length = to - string->characters;
  return decoder->isUtf8 && allBits >= 0x80 ? fromUtf8(&decoder->heap, value) : value;
}

INLINE Value decodeString(Decoder *decoder) {
  const char *start = decoder->at + 1, *end = afterVerbatim(start);
  if (*end != '"') return decodeUnusualString(decoder, start);
  decoder->at = end + 1;
  return newString(&decoder->heap, start, end - start);
}

INLINE bool isDigit(char character) { return (uint32_t)(character - '0') <= 9; }

INLINE Value decodeNumber(Decoder *decoder) {
  bool isNegative = *decoder->at == '-';
  const char *start = decoder->at + isNegative, *at = start;
  uint64_t digits = 0, divisor = 1;
  for (; isDigit(*at); at++) digits = 10 * digits + (*at - '0');
  if (*at == '.')
    for (at++; isDigit(*at); at++, divisor *= 10) digits = 10 * digits + (*at - '0');
  // One more character is either the point, or a digit of an integer, whose conversion rounds correctly.
  bool isExact = at > start && at - start <= EXACT_DIGITS_MAX + 1 && (*at | ' ') != 'e';
  if (!isExact) return decline(decoder);
  decoder->at = at;
  if (divisor == 1 && digits <= INT32_MAX && (digits != 0 || !isNegative))
    return TAGGED(TAG_INTEGER, isNegative ? -digits : digits);
  double number = (double)digits / (double)divisor;
  return newFloat(isNegative ? -number : number);
}

/* Passes a name and its colon, and returns its atom or 0. The hash is that of `__JS_FindAtom`. */
INLINE uint32_t decodeName(Decoder *decoder) {
  const char *start = decoder->at + 1, *end = afterVerbatim(start);
  if (*end != '"' || isDigit(*start)) return 0;
  decoder->at = end + 2;
  uint32_t length = end - start, hash = ATOM_STRING;
  for (const char *at = start; at < end; at++) hash = 263 * hash + *(const uint8_t *)at;
  hash &= ATOM_HASH_MASK;
  const WholeRuntime *runtime = decoder->heap.runtime;
  uint32_t atom = runtime->buckets[hash & (runtime->bucketCount - 1)];
  for (const String *name; atom != 0; atom = name->next) {
    name = runtime->atoms[atom];
    if (name->hash != hash || name->atomKind != ATOM_STRING) continue;
    if (!name->isWide && name->length == length && isSame((const char *)name->characters, start, length)) break;
  }
  return atom;
}

static Value decodeParts(Decoder *decoder, Part *first, int levels);

/* `free` is the first unused one of the decoder's parts. */
INLINE Value decodeValue(Decoder *decoder, Part *free, int levels) {
  char start = *decoder->at;
  if (start == '"') return decodeString(decoder);
  if (start <= '9') return decodeNumber(decoder);
  if (start == '[' || start == '{') return levels == 0 ? decline(decoder) : decodeParts(decoder, free, levels);
  decoder->at += start == 'f' ? 5 : 4;
  return start == 'n' ? TAGGED(TAG_NULL, 0) : TAGGED(TAG_BOOLEAN, start == 't');
}

static Value decodeParts(Decoder *decoder, Part *first, int levels) {
  bool isObject = *decoder->at++ == '{';
  Part *part = first;
  bool hasMore = *decoder->at != (isObject ? '}' : ']');
  if (!hasMore) decoder->at++;
  while (hasMore) {
    uint32_t atom = isObject ? decodeName(decoder) : 1;
    if (atom == 0 || part == decoder->parts + PART_COUNT_MAX) {
      decline(decoder);
      break;
    }
    Value value = decodeValue(decoder, part, levels - 1);
    *part++ = (Part){value, atom};
    hasMore = !decoder->isDeclined && *decoder->at++ == ',';
  }
  if (isObject) return newObject(&decoder->heap, first, part - first);
  return newArray(&decoder->heap, first, part - first);
}

static Value decode(const Heap *heap, const char *text, bool isUtf8) {
  Decoder decoder;
  decoder.heap = *heap;
  decoder.at = text;
  decoder.isUtf8 = isUtf8;
  decoder.isDeclined = false;
  Value value = decodeValue(&decoder, decoder.parts, LEVELS_MAX);
  if (!decoder.isDeclined) return value;
  release(heap, value);
  return DECLINED;
}
