/* The calls of WASI that concern no file: arguments, environment, clock, randomness, exit. */
#include "shim.h"

/* Texts, each ended by a zero. */
typedef struct { Bytes bytes; u32 count; } Texts;

static Texts arguments, environment;
static Bytes seeds[2];
static u64 elapsed, random;
static u8 isSeeded;

Bytes withoutExtension(Bytes path) {
  for (u32 i = path.length; i-- > 1 && path.at[i] != '/';)
    if (path.at[i] == '.' && path.at[i - 1] != '/') return (Bytes){path.at, i, 0};
  return path;
}

static u8 hexDigit(u8 sign) { return sign <= '9' ? sign - '0' : (sign | 32) - 'a' + 10; }

/* Reads the next array of strings as JSON.stringify writes it: only control characters have \u. */
static u8 *readTexts(Texts *texts, u8 *at, u8 *end, Bytes path) {
  while (at < end && *at != '[') at++;
  for (; at < end && *at != ']'; at++) {
    if (*at != '"') continue;
    for (at++; at < end && *at != '"'; at++) {
      u8 byte = *at;
      if (path.length && byte == '{' && (at[1] == '}' || (at[1] == '.' && at[2] == '}'))) {
        /* So that the name of a file is never taken for an option. */
        if (*path.at == '-' && at[-1] == '"') put(&texts->bytes, TEXT("./"));
        put(&texts->bytes, at[1] == '}' ? path : withoutExtension(path));
        at += at[1] == '}' ? 1 : 2;
        continue;
      }
      if (byte == '\\') switch (byte = *++at) {
        case 'b': byte = '\b'; break;
        case 'f': byte = '\f'; break;
        case 'n': byte = '\n'; break;
        case 'r': byte = '\r'; break;
        case 't': byte = '\t'; break;
        case 'u': byte = hexDigit(at[3]) << 4 | hexDigit(at[4]), at += 4;
      }
      putByte(&texts->bytes, byte);
    }
    putByte(&texts->bytes, 0);
    texts->count++;
  }
  return at;
}

EXPORT(void, proc_exit)(u32 status) {
  if (status > 255 || !(setting()->okStatuses[status / 8] >> status % 8 & 1)) {
    say(TEXT("exit status "));
    sayNumber(status);
    __builtin_trap();
  }
  guest_leave();
}

/* The parameters are {"args":[...],"env":[...]}. */
void runCommand(Bytes parameters, Bytes item, Bytes path) {
  u8 *end = parameters.at + parameters.length;
  readTexts(&environment, readTexts(&arguments, parameters.at, end, path), end, (Bytes){0});
  seeds[0] = parameters, seeds[1] = item;
  guest_start();
}

static u32 measureTexts(Texts *texts, u32 *count, u32 *bytes) {
  *count = texts->count, *bytes = texts->bytes.length;
  return 0;
}

static u32 giveTexts(Texts *texts, u32 *list, u8 *to) {
  copy(to, texts->bytes.at, texts->bytes.length);
  for (u32 i = 0; i < texts->count; i++)
    for (list[i] = outer(to); *to++;) {}
  return 0;
}

EXPORT(u32, args_sizes_get)(u32 *count, u32 *bytes) { return measureTexts(&arguments, count, bytes); }
EXPORT(u32, args_get)(u32 *list, u8 *to) { return giveTexts(&arguments, list, to); }
EXPORT(u32, environ_sizes_get)(u32 *count, u32 *bytes) { return measureTexts(&environment, count, bytes); }
EXPORT(u32, environ_get)(u32 *list, u8 *to) { return giveTexts(&environment, list, to); }
EXPORT(u32, sched_yield)(void) { return 0; }

enum { CLOCK_COUNT = 4, TICK = 1000 };

/* Nanoseconds. Programs take a time of 0 for an error, so it begins one second later. */
u64 now(void) { return 1000000000 + elapsed; }

EXPORT(u32, clock_res_get)(u32 clock, u64 *to) {
  if (clock >= CLOCK_COUNT) return INVAL;
  *to = TICK;
  return 0;
}

EXPORT(u32, clock_time_get)(u32 clock, u64 precision, u64 *to) {
  if (clock >= CLOCK_COUNT) return INVAL;
  elapsed += TICK;
  *to = now();
  return 0;
}

typedef struct { u64 tag; u8 type; _Alignas(8) u32 id; u64 timeout, precision; u16 isAbsolute; } Subscription;
typedef struct { u64 tag; u16 error; u8 type; u64 bytes, flags; } Event;

static u64 waitOf(Subscription *one) {
  if (one->type != 0) return 0;
  if (!(one->isAbsolute & 1)) return one->timeout;
  return one->timeout > now() ? one->timeout - now() : 0;
}

/* Files are always ready. Otherwise the clock jumps to the first timeout. */
EXPORT(u32, poll_oneoff)(Subscription *in, Event *out, u32 count, u32 *done) {
  if (count == 0) return INVAL;
  u64 least = -1;
  for (u32 i = 0; i < count; i++)
    if (waitOf(&in[i]) < least) least = waitOf(&in[i]);
  u32 ready = 0;
  for (u32 i = 0; i < count; i++) {
    if (waitOf(&in[i]) != least) continue;
    Event event = {in[i].tag, 0, in[i].type, 0, 0};
    if (event.type != 0) event.error = readableBytes(in[i].id, &event.bytes);
    out[ready++] = event;
  }
  elapsed += least;
  *done = ready;
  return 0;
}

/* The finalizer of SplitMix64. */
static u64 mix(u64 z) {
  z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
  z = (z ^ z >> 27) * 0x94d049bb133111eb;
  return z ^ z >> 31;
}

static void absorb(Bytes bytes) {
  u64 state = random, word;
  u32 i = 0;
  for (; i + 8 <= bytes.length; i += 8) __builtin_memcpy(&word, bytes.at + i, 8), state = mix(state ^ word);
  for (; i < bytes.length; i++) state = mix(state ^ bytes.at[i]);
  random = mix(state + bytes.length);
}

EXPORT(u32, random_get)(u8 *to, u32 length) {
  if (!isSeeded) absorb(seeds[0]), absorb(seeds[1]), isSeeded = 1;
  u64 word = 0;
  for (u32 i = 0; i < length; i++, word >>= 8) {
    if (i % 8 == 0) word = mix(random += 0x9e3779b97f4a7c15);
    to[i] = word;
  }
  return 0;
}
