/* Version 2 of the functions that a network calls. They wrap those of version 1, whose source is frozen. */
#include "header.h"

#pragma push_macro("EXPORT")
#undef EXPORT
#define EXPORT(type, name) static type v1_##name
#include "../source/abi.c"
#pragma pop_macro("EXPORT")

EXPORT(void, anw_abi_v1)(void) { v1_anw_abi_v1(); }
EXPORT(u32, anw_alloc)(u32 length) { return v1_anw_alloc(length); }
EXPORT(u64, anw_combine)(u32 aAt, u32 aLength, u32 bAt, u32 bLength) {
  return v1_anw_combine(aAt, aLength, bAt, bLength);
}

/* The linker exports these only for a command without input, which has one empty item. */
EXPORT(u64, anw_count)(u32 parametersAt, u32 parametersLength) { return 1; }
EXPORT(u64, anw_item)(u32 parametersAt, u32 parametersLength, u64 index) { return result(TEXT("0\n")); }

static int joinsTables(void) {
  return has_header() && (setting()->combiner == CONCAT || setting()->combiner == FILES);
}

static int hasWritten(Node *folder) {
  for (Node *node = folder->first; node; node = node->next)
    if (node->type == FOLDER ? hasWritten(node) : node->isWritten) return 1;
  return 0;
}

/* Whether a command has left its file alone. An empty output file could replace a good one. */
static int leftAlone(Bytes input) {
  u8 *rest = setting()->rest;
  Bytes extension = nextSized(&rest);
  if (setting()->combiner != FILES || !setting()->isEach || extension.length) return 0;
  return input.length && !writtenOutput().length && !hasWritten(&root);
}

/* Appends the tag of each output to its key. */
static Bytes tagged(Bytes value, Bytes input, u32 isHeaderItem) {
  Bytes out = {0};
  for (u8 *at = value.at; at < value.at + value.length;) {
    Bytes key = nextSized(&at), output = nextSized(&at);
    putByte(&key, outputTag(input, output, isHeaderItem));
    putSized(&out, key), putSized(&out, output);
    release(&key);
  }
  return out;
}

EXPORT(u64, anw_map)(u32 parametersAt, u32 parametersLength, u32 itemAt, u32 itemLength) {
  u8 *at = inner(itemAt), *end = at + itemLength;
  u32 isHeaderItem = has_header() && itemLength && *at == '0';
  while (at < end && *at++ != '\n') {}
  Bytes input = span(at, end);
  if (isHeaderItem) {
    if (!joinsTables()) return 0;
    /* Many commands treat a table without rows as an error. */
    __builtin_memset(setting()->okStatuses, 0xff, sizeof setting()->okStatuses);
  }
  u64 value = v1_anw_map(parametersAt, parametersLength, itemAt, itemLength);
  if (value == 0 || leftAlone(input)) return 0;
  if (!joinsTables()) return value;
  return fitting(tagged((Bytes){inner(value >> 32), (u32)value, 0}, input, isHeaderItem));
}

static Bytes untaggedKey(u8 *entry) {
  Bytes key = nextSized(&entry);
  key.length--;
  return key;
}

/* Makes one entry of all the outputs for a path. A file that only the header item wrote is left out. */
static Bytes joinedFiles(u8 *at, u8 *end) {
  Bytes value = {0}, content = {0};
  while (at < end) {
    u8 *from = at;
    Bytes key = untaggedKey(at);
    u32 length = 0;
    while (at < end && compare(pathOf(untaggedKey(at)), pathOf(key)) == 0)
      nextSized(&at), length += nextSized(&at).length;
    content.length = 0;
    joinOutputs(&content, from, at);
    if (content.length || !length) putSized(&value, key), putSized(&value, content);
  }
  return value;
}

EXPORT(u64, anw_render)(u32 parametersAt, u32 parametersLength, u32 valueAt, u32 length) {
  if (!joinsTables()) return v1_anw_render(parametersAt, parametersLength, valueAt, length);
  u8 *at = inner(valueAt);
  Bytes out = {0};
  reserve(&out, length);
  if (setting()->combiner == CONCAT) joinOutputs(&out, at, at + length);
  else renderFiles(&out, joinedFiles(at, at + length));
  return fitting(out);
}
