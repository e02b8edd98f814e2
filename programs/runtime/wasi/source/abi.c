/* The functions that a network calls: run the command on an item, merge values, render the result. */
#include "shim.h"

enum { PATH_MAX = 1024 };

EXPORT(void, anw_abi_v1)(void) {}
EXPORT(u32, anw_alloc)(u32 length) { return outer(take(length)); }

static u64 fitting(Bytes bytes) {
  if (bytes.length > VALUE_MAX) failTooLarge();
  return result(bytes);
}

/* The host has put b behind a, so the value grows in place: a left fold does not copy it again. */
EXPORT(u64, anw_combine)(u32 aAt, u32 aLength, u32 bAt, u32 bLength) {
  Bytes a = {inner(aAt), aLength, 0}, b = {inner(bAt), bLength, 0};
  Bytes out = {a.at, 0, bAt + bLength - aAt};
  merge(&out, a, b);
  return fitting(out);
}

/* The key of a word is its line and its place in the line. */
static void addWords(Bytes text) {
  Bytes key = {0}, payload = {0};
  u32 line = 0, place = 0;
  for (u8 *at = text.at, *end = at + text.length; at < end;) {
    if (*at <= ' ') {
      if (*at++ == '\n') line++, place = 0;
      continue;
    }
    u8 *from = at;
    while (at < end && *at > ' ') at++;
    key.length = payload.length = 0;
    putIndex(&key, line), putIndex(&key, place++), putByte(&payload, NUMBER);
    if (!putDecimal(&payload, span(from, at))) *payload.at = WORD, put(&payload, span(from, at));
    addEntry(key, payload);
  }
}

static void renderWords(Bytes *out, Bytes value) {
  Bytes line = {0};
  for (u8 *at = value.at; at < value.at + value.length;) {
    Bytes key = nextSized(&at), word = nextSized(&at);
    key.length /= 2;
    if (out->length) putByte(out, compare(key, line) == 0 ? ' ' : '\n');
    put(out, span(word.at + 1, word.at + word.length));
    line = key;
  }
  if (out->length) putByte(out, '\n');
}

/* The key of a file is its path and a zero. Where several items may write to it, their index follows. */
static void addResult(Bytes path, Bytes content, u32 index) {
  Bytes key = {0};
  for (u32 i = 0; i < path.length; i++)
    if (path.at[i] < ' ') sayQuoted(path), fail(TEXT(" has a control character in its name"));
  put(&key, path), putByte(&key, 0);
  if (!setting()->isEach) putIndex(&key, index);
  addEntry(key, content);
  release(&key);
}

/* Returns how many files below a folder were written. */
static u32 addWritten(Node *folder, Bytes *path, u32 index) {
  u32 count = 0, length = path->length;
  for (Node *node = folder->first; node; node = node->next, path->length = length) {
    put(path, node->name);
    if (path->length > PATH_MAX) sayQuoted(*path), fail(TEXT(" is a path of more than 1024 bytes"));
    if (node->type == FOLDER) putByte(path, '/'), count += addWritten(node, path, index);
    else if (node->isWritten) addResult(*path, node->data, index), count++;
  }
  return count;
}

static void addFiles(Bytes inputPath, Bytes extension, u32 index) {
  Bytes path = {0}, output = writtenOutput();
  u32 written = addWritten(&root, &path, index);
  if (output.length == 0 && (written || !setting()->isEach)) return;
  if (!setting()->isEach) put(&path, TEXT("stdout"));
  else if (extension.length) put(&path, withoutExtension(inputPath)), putByte(&path, '.'), put(&path, extension);
  else put(&path, inputPath), put(&path, written ? TEXT(".stdout") : TEXT(""));
  addResult(path, output, index);
}

static Bytes pathOf(Bytes key) {
  key.length -= setting()->isEach ? 1 : 9;
  return key;
}

/* The listing that node/program/output.ts reads. */
static void renderFiles(Bytes *out, Bytes value) {
  for (u8 *at = value.at, *end = at + value.length; at < end;) {
    u8 *next = at, *last = at;
    Bytes path = pathOf(nextSized(&next));
    u32 length = 0;
    for (next = at; next < end && compare(pathOf(nextSized(&next)), path) == 0; last = next)
      length += nextSized(&next).length;
    put(out, TEXT("==> ")), put(out, path), put(out, TEXT(" ("));
    putNumber(out, length), put(out, TEXT(" bytes) <==\n"));
    while (at < last) nextSized(&at), put(out, nextSized(&at));
    putByte(out, '\n');
  }
}

static Bytes entryAround(Bytes output, u32 index) {
  Bytes key = {0}, entry = {output.at - OUTPUT_HEAD, 0, OUTPUT_HEAD};
  putIndex(&key, index), putSized(&entry, key);
  put(&entry, (Bytes){(u8 *)&output.length, 4, 0});
  return span(entry.at, output.at + output.length);
}

/* An item begins with a line: its index, and for the form `files` a space and its path. */
EXPORT(u64, anw_map)(u32 parametersAt, u32 parametersLength, u32 itemAt, u32 itemLength) {
  u8 *parameters = inner(parametersAt), *item = inner(itemAt);
  if (parametersLength == 0) fail(TEXT("this is a linked command: run its module with `anwansi exec`"));
  u8 *at = item, *end = item + itemLength, *rest = setting()->rest;
  u32 index = 0;
  while (at < end && (u8)(*at - '0') < 10) index = index * 10 + *at++ - '0';
  u8 *from = at + (at < end && *at == ' ');
  while (at < end && *at != '\n') at++;
  if (at == end) fail(TEXT("the item has no index"));
  Bytes path = span(from, at), input = span(at + 1, end), extension = nextSized(&rest);

  openStandardFiles(input);
  u8 *contents = rest;
  for (u32 i = 0; i < setting()->fileCount; i++) nextSized(&contents);
  for (u32 i = 0; i < setting()->fileCount; i++) {
    Bytes name = nextSized(&rest);
    addFile(name, nextSized(&contents));
  }
  if (path.length) addFile(path, input);
  runCommand((Bytes){parameters, parametersLength, 0}, span(item, end), path);

  Bytes output = writtenOutput();
  switch (setting()->combiner) {
    case CONCAT: return output.length ? fitting(entryAround(output, index)) : 0;
    case SUM: addWords(output); break;
    case JSON: addJson(output, index); break;
    case FILES: addFiles(path, extension, index);
  }
  return fitting(sortedEntries());
}

EXPORT(u64, anw_render)(u32 parametersAt, u32 parametersLength, u32 valueAt, u32 length) {
  u8 *at = inner(valueAt);
  Bytes out = {0}, value = {at, length, 0};
  reserve(&out, length);
  switch (setting()->combiner) {
    case CONCAT: while (at < value.at + length) nextSized(&at), put(&out, nextSized(&at)); break;
    case SUM: renderWords(&out, value); break;
    case JSON: renderJson(&out, value); break;
    case FILES: renderFiles(&out, value);
  }
  return fitting(out);
}
