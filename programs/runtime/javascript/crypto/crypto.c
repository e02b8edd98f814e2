/*
 * The compiled half of `anwansi:crypto`: one host function of QuickJS, which passes its arguments to
 * libsodium and BearSSL. `crypto.js` is the other half, and checks the types of all arguments.
 */
#include <stddef.h>
#include <stdint.h>

#include "bearssl.h"
#include "crypto_hash_sha256.h"
#include "crypto_sign_ed25519.h"
#include "utils.h"

/* The engine's functions, as in quickjs-emscripten. Its buffers and values are on the heap. */
typedef struct Context Context;
typedef struct Value Value;
void *malloc(size_t length);
void free(void *start);
Value *QTS_ArgvGetJSValueConstPointer(Value *arguments, int index);
double QTS_GetFloat64(Context *context, Value *value);
Value *QTS_NewFloat64(Context *context, double number);
const char *QTS_GetString(Context *context, Value *value);
void QTS_FreeCString(Context *context, const char *text);
Value *QTS_NewString(Context *context, const char *text);
uint8_t *QTS_GetArrayBuffer(Context *context, Value *value);
size_t QTS_GetArrayBufferLength(Context *context, Value *value);
Value *QTS_NewArrayBuffer(Context *context, uint8_t *start, size_t length);

/* In the same order as in `crypto.js`. */
enum Operation { VERIFY_ED25519, VERIFY_P256, SHA256, BYTES_TO_HEX, HEX_TO_BYTES, UTF8_TO_BYTES };

typedef struct {
  uint8_t *start;
  size_t length;
} Bytes;

/* Without memory, a call traps. It must not report a valid signature as invalid. */
static void *present(const void *pointer) {
  if (pointer == NULL) __builtin_trap();
  return (void *)pointer;
}

static Bytes allocate(size_t length) { return (Bytes){present(malloc(length + 1)), length}; }

/* A copy, which the caller frees. */
static Bytes bytesOf(Context *context, Value *buffer) {
  size_t length = QTS_GetArrayBufferLength(context, buffer);
  return length == 0 ? allocate(0) : (Bytes){present(QTS_GetArrayBuffer(context, buffer)), length};
}

static int isValidEd25519(Bytes signature, Bytes message, Bytes key) {
  return signature.length == 64 && key.length == 32 &&
         crypto_sign_ed25519_verify_detached(signature.start, message.start, message.length,
                                             key.start) == 0;
}

static int isValidP256(Bytes signature, Bytes message, Bytes key) {
  if (signature.length != 64 || key.length != 65) return 0;
  /* FIPS 186 rejects r = 0. BearSSL 0.6 tests only s. */
  if (sodium_is_zero(signature.start, 32)) return 0;
  uint8_t digest[32];
  crypto_hash_sha256(digest, message.start, message.length);
  const br_ec_public_key point = {BR_EC_secp256r1, key.start, key.length};
  return br_ecdsa_i31_vrfy_raw(&br_ec_p256_m31, digest, sizeof digest, &point, signature.start,
                               signature.length) == 1;
}

static Value *verify(Context *context, enum Operation operation, Value *arguments) {
  Bytes signature = bytesOf(context, QTS_ArgvGetJSValueConstPointer(arguments, 1));
  Bytes message = bytesOf(context, QTS_ArgvGetJSValueConstPointer(arguments, 2));
  Bytes key = bytesOf(context, QTS_ArgvGetJSValueConstPointer(arguments, 3));
  int isValid = operation == VERIFY_ED25519 ? isValidEd25519(signature, message, key)
                                            : isValidP256(signature, message, key);
  free(signature.start);
  free(message.start);
  free(key.start);
  return QTS_NewFloat64(context, isValid);
}

static Value *sha256(Context *context, Value *buffer) {
  Bytes data = bytesOf(context, buffer);
  Bytes digest = allocate(32);
  crypto_hash_sha256(digest.start, data.start, data.length);
  free(data.start);
  return QTS_NewArrayBuffer(context, digest.start, digest.length);
}

static Value *bytesToHex(Context *context, Value *buffer) {
  Bytes data = bytesOf(context, buffer);
  Bytes digits = allocate(2 * data.length);
  for (size_t at = 0; at < data.length; at++) {
    digits.start[2 * at] = "0123456789abcdef"[data.start[at] >> 4];
    digits.start[2 * at + 1] = "0123456789abcdef"[data.start[at] & 15];
  }
  digits.start[digits.length] = 0;
  Value *text = QTS_NewString(context, (const char *)digits.start);
  free(data.start);
  free(digits.start);
  return text;
}

static int valueOfDigit(char digit) {
  if (digit >= '0' && digit <= '9') return digit - '0';
  char letter = digit | 0x20;
  return letter >= 'a' && letter <= 'f' ? letter - 'a' + 10 : -1;
}

/* Converts a string up to its first NUL. As hexadecimal, it also ends before the first invalid pair. */
static Value *textToBytes(Context *context, enum Operation operation, Value *string) {
  const char *text = present(QTS_GetString(context, string));
  size_t length = 0;
  while (text[length] != 0) length++;
  Bytes bytes = allocate(length);
  if (operation == UTF8_TO_BYTES) __builtin_memcpy(bytes.start, text, length);
  else
    for (bytes.length = 0; 2 * bytes.length + 1 < length; bytes.length++) {
      int high = valueOfDigit(text[2 * bytes.length]);
      int low = valueOfDigit(text[2 * bytes.length + 1]);
      if (high < 0 || low < 0) break;
      bytes.start[bytes.length] = high << 4 | low;
    }
  QTS_FreeCString(context, text);
  return QTS_NewArrayBuffer(context, bytes.start, bytes.length);
}

__attribute__((visibility("default"))) Value *anwansi_crypto(Context *context, int argumentCount,
                                                             Value *arguments) {
  if (argumentCount != 4) __builtin_trap();
  enum Operation operation = QTS_GetFloat64(context, QTS_ArgvGetJSValueConstPointer(arguments, 0));
  Value *first = QTS_ArgvGetJSValueConstPointer(arguments, 1);
  switch (operation) {
    case VERIFY_ED25519:
    case VERIFY_P256: return verify(context, operation, arguments);
    case SHA256: return sha256(context, first);
    case BYTES_TO_HEX: return bytesToHex(context, first);
    case HEX_TO_BYTES:
    case UTF8_TO_BYTES: return textToBytes(context, operation, first);
  }
  __builtin_trap();
}

/* These replace libsodium's utils.c, which needs an operating system. A program has no secrets. */
void sodium_memzero(void *start, size_t length) {}

int sodium_memcmp(const void *a, const void *b, size_t length) {
  for (size_t at = 0; at < length; at++)
    if (((const uint8_t *)a)[at] != ((const uint8_t *)b)[at]) return -1;
  return 0;
}

int sodium_is_zero(const uint8_t *start, size_t length) {
  for (size_t at = 0; at < length; at++)
    if (start[at] != 0) return 0;
  return 1;
}
