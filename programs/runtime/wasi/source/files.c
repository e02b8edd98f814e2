/* The calls of WASI for files and folders, over a tree in memory. There are no links and no sockets. */
#include "shim.h"

enum { FD_COUNT = 1024, NAME_MAX = 255, FILE_MAX = 1 << 28, APPEND = 1 };
enum { CREATE = 1, DIRECTORY = 2, EXCLUSIVE = 4, TRUNCATE = 8 };
/* Rights. Only these three are enforced; the others are reported, since libraries ask. */
enum { READ = 1 << 1, WRITE = 1 << 6, TRUNCATE_PATH = 1 << 19 };
enum { FILE_RIGHTS = 0x8e001ff, FOLDER_RIGHTS = 0x7bffe19, SEEK_RIGHTS = 1 << 2 | 1 << 5 };

typedef struct { Node *node; u64 offset; u32 rights, inherited; u16 flags; u8 isPreopen; } Open;
typedef struct { u32 at, length; } Part;
typedef struct { u64 device, inode, type, links, size, accessed, modified, changed; } Status;

Node root;
static Node standardInput, standardOutput, standardError, nowhere;
/* /tmp and /dev. They are found, but not listed, and so no part of a result. */
static Node temporary, devices;
static Open *fds;
/* Places 0 and 1 of a folder are . and .. */
static u32 places;

#define TRY(call) do { u32 error = call; if (error) return error; } while (0)
#define OPEN(open, fd) Open *open = &fds[fd % FD_COUNT]; if (fd >= FD_COUNT || !open->node) return BADF

static void attach(Node *node, Node *folder, Bytes name) {
  node->name.length = 0;
  put(&node->name, name);
  node->parent = folder, node->next = 0, node->place = 2 + places++;
  *(folder->last ? &folder->last->next : &folder->first) = node;
  folder->last = node;
}

static void detach(Node *node) {
  Node *folder = node->parent, *before = 0;
  for (Node *at = folder->first; at != node; at = at->next) before = at;
  *(before ? &before->next : &folder->first) = node->next;
  if (folder->last == node) folder->last = before;
  node->parent = 0;
}

static void releaseUnused(Node *node) {
  if (!node->parent && !node->opened && node->type == REGULAR) release(&node->data);
}

static void removeNode(Node *node) { detach(node), releaseUnused(node); }

static Node *create(Node *folder, Bytes name, u8 type) {
  Node *node = (Node *)take(sizeof(Node));
  *node = (Node){.type = type, .isWritten = 1, .accessed = now(), .modified = now()};
  attach(node, folder, name);
  return node;
}

static Node *childOf(Node *folder, Bytes name) {
  for (Node *node = folder->first; node; node = node->next)
    if (node->name.length == name.length && compare(node->name, name) == 0) return node;
  return 0;
}

void addFile(Bytes path, Bytes content) {
  Node *node = &root;
  for (u8 *at = path.at, *end = at + path.length; at < end; at++) {
    u8 *from = at;
    while (at < end && *at != '/') at++;
    Node *child = childOf(node, span(from, at));
    if (child && (at == end || child->type != FOLDER))
      sayQuoted(path), fail(TEXT(" is in the way of a file of --file"));
    node = child ? child : create(node, span(from, at), at == end ? REGULAR : FOLDER);
  }
  node->data = content, node->isWritten = 0;
}

Bytes writtenOutput(void) {
  return span(standardOutput.data.at + OUTPUT_HEAD, standardOutput.data.at + standardOutput.data.length);
}

void openStandardFiles(Bytes input) {
  /* The arena gives zeros. */
  fds = (Open *)take(FD_COUNT * sizeof(Open));
  standardInput.type = REGULAR, standardInput.data = input;
  root.type = FOLDER, root.parent = &root;
  reserve(&standardOutput.data, OUTPUT_HEAD), standardOutput.data.length = OUTPUT_HEAD;
  temporary = devices = root;
  attach(&nowhere, &devices, TEXT("null")), attach(&standardInput, &devices, TEXT("stdin"));
  attach(&standardOutput, &devices, TEXT("stdout")), attach(&standardError, &devices, TEXT("stderr"));
  fds[0] = (Open){&standardInput, .rights = FILE_RIGHTS & ~WRITE};
  fds[1] = (Open){&standardOutput, .rights = FILE_RIGHTS & ~(READ | SEEK_RIGHTS)};
  fds[2] = (Open){&standardError, .rights = fds[1].rights};
  fds[3] = (Open){&root, 0, FOLDER_RIGHTS, FOLDER_RIGHTS | FILE_RIGHTS, .isPreopen = 1};
}

static Node *entryOf(Node *folder, Bytes name) {
  Node *node = childOf(folder, name);
  if (node || folder != &root) return node;
  return compare(name, TEXT("tmp")) == 0 ? &temporary : compare(name, TEXT("dev")) == 0 ? &devices : 0;
}

static int isFixed(Node *node) { return node == &temporary || node == &devices || node->parent == &devices; }

/* Where a path leads. `node` is null if only its last name is missing; `name` is empty for . and .. */
typedef struct { Node *folder, *node; Bytes name; u8 endsInSlash; } Found;

static u32 find(Found *found, u32 fd, u8 *at, u32 length) {
  OPEN(open, fd);
  u8 *end = at + length;
  if (open->node->type != FOLDER) return NOTDIR;
  if (length == 0) return NOENT;
  if (*at == '/') return NOTCAPABLE;
  for (u32 i = 0; i < length; i++)
    if (at[i] == 0) return INVAL;
  *found = (Found){.node = open->node, .endsInSlash = end[-1] == '/'};
  while (at < end) {
    u8 *from = at;
    while (at < end && *at != '/') at++;
    Bytes name = span(from, at);
    while (at < end && *at == '/') at++;
    Node *folder = found->folder = found->node;
    if (!folder) return NOENT;
    if (folder->type != FOLDER) return NOTDIR;
    if (!folder->parent) return NOENT;
    if (name.length > NAME_MAX) return NAMETOOLONG;
    found->name = (Bytes){0};
    if (compare(name, TEXT("..")) == 0) {
      if (folder == open->node) return NOTCAPABLE;
      found->node = folder->parent;
    } else if (compare(name, TEXT(".")) != 0) found->name = name, found->node = entryOf(folder, name);
  }
  return found->node && found->endsInSlash && found->node->type != FOLDER ? NOTDIR : 0;
}

static u32 findExisting(Found *found, u32 fd, u8 *path, u32 length) {
  TRY(find(found, fd, path, length));
  return found->node ? 0 : NOENT;
}

static u32 resize(Node *node, u64 length) {
  if (length > FILE_MAX) return FBIG;
  Bytes *data = &node->data;
  if (length > data->length) reserve(data, length), clear(data->at + data->length, length - data->length);
  data->length = length;
  node->isWritten = 1, node->modified = now();
  return 0;
}

EXPORT(u32, path_open)(u32 base, u32 lookup, u8 *path, u32 length, u32 how, u64 rights,
                       u64 inherited, u32 flags, u32 *to) {
  Found found;
  TRY(find(&found, base, path, length));
  Node *node = found.node;
  u32 fd = 0;
  while (fd < FD_COUNT && fds[fd].node) fd++;
  if (fd == FD_COUNT) return MFILE;
  if (how & CREATE && how & DIRECTORY) return INVAL;
  if (how & TRUNCATE && !(fds[base].rights & TRUNCATE_PATH)) return NOTCAPABLE;
  if (node && how & CREATE && how & EXCLUSIVE) return EXIST;
  if (!node && !(how & CREATE)) return NOENT;
  if (!node && found.endsInSlash) return ISDIR;
  if (!node && found.folder == &devices) return NOTCAPABLE;
  if (!node) node = create(found.folder, found.name, REGULAR);
  if (node->type == FOLDER) {
    if (how & (CREATE | TRUNCATE) || rights & WRITE) return ISDIR;
    fds[fd] = (Open){node, 0, FOLDER_RIGHTS, FOLDER_RIGHTS | FILE_RIGHTS, flags};
  } else {
    if (how & DIRECTORY) return NOTDIR;
    if (how & TRUNCATE && node->type == REGULAR) resize(node, 0);
    fds[fd] = (Open){node, 0, FILE_RIGHTS & (rights | ~(READ | WRITE)), 0, flags};
  }
  node->opened++;
  *to = fd;
  return 0;
}

EXPORT(u32, fd_close)(u32 fd) {
  OPEN(open, fd);
  open->node->opened--;
  releaseUnused(open->node);
  open->node = 0;
  return 0;
}

EXPORT(u32, fd_renumber)(u32 from, u32 to) {
  OPEN(open, from);
  if (from == to) return 0;
  TRY(fd_close(to));
  fds[to] = *open;
  open->node = 0;
  return 0;
}

static u32 readAt(Open *open, Part *parts, u32 count, u64 offset, u32 *done) {
  if (open->node->type == FOLDER) return ISDIR;
  if (!(open->rights & READ)) return BADF;
  Bytes data = open->node->type == PIPE ? (Bytes){0} : open->node->data;
  u32 total = 0;
  for (; count-- && offset < data.length; parts++) {
    u32 left = data.length - offset, length = parts->length < left ? parts->length : left;
    copy(inner(parts->at), data.at + offset, length);
    offset += length, total += length;
  }
  *done = total;
  return 0;
}

static u32 writeAt(Open *open, Part *parts, u32 count, u64 offset, u32 *done) {
  if (!(open->rights & WRITE)) return BADF;
  Node *node = open->node;
  Bytes *data = &node->data;
  u32 total = 0;
  for (; count--; parts++) {
    Bytes part = {inner(parts->at), parts->length, 0};
    if (part.length == 0) continue;
    if (node == &standardError) keepError(part);
    else if (node == &standardOutput) {
      if ((u64)data->length + part.length > VALUE_MAX) failTooLarge();
      /* A long output is mostly about as long as the input. */
      if (data->length + part.length > PAGE) reserve(data, standardInput.data.length * 5 / 4);
      put(data, part);
    } else if (node != &nowhere) {
      if (offset > FILE_MAX || offset + part.length > FILE_MAX) return FBIG;
      if (offset > data->length) resize(node, offset);
      reserve(data, offset + part.length);
      copy(data->at + offset, part.at, part.length);
      offset += part.length;
      if (offset > data->length) data->length = offset;
      node->isWritten = 1, node->modified = now();
    }
    total += part.length;
  }
  *done = total;
  return 0;
}

EXPORT(u32, fd_read)(u32 fd, Part *parts, u32 count, u32 *done) {
  OPEN(open, fd);
  TRY(readAt(open, parts, count, open->offset, done));
  open->offset += *done;
  return 0;
}

EXPORT(u32, fd_write)(u32 fd, Part *parts, u32 count, u32 *done) {
  OPEN(open, fd);
  u64 offset = open->flags & APPEND ? open->node->data.length : open->offset;
  TRY(writeAt(open, parts, count, offset, done));
  open->offset = offset + *done;
  return 0;
}

EXPORT(u32, fd_pread)(u32 fd, Part *parts, u32 count, u64 offset, u32 *done) {
  OPEN(open, fd);
  return open->node->type == PIPE ? SPIPE : readAt(open, parts, count, offset, done);
}

EXPORT(u32, fd_pwrite)(u32 fd, Part *parts, u32 count, u64 offset, u32 *done) {
  OPEN(open, fd);
  return open->node->type == PIPE ? SPIPE : writeAt(open, parts, count, offset, done);
}

EXPORT(u32, fd_seek)(u32 fd, i64 by, u32 whence, u64 *to) {
  OPEN(open, fd);
  if (open->node->type != REGULAR) return open->node->type == PIPE ? SPIPE : BADF;
  i64 offset = (u64)by + (whence == 0 ? 0 : whence == 1 ? open->offset : open->node->data.length);
  if (whence > 2 || offset < 0) return INVAL;
  *to = open->offset = offset;
  return 0;
}

EXPORT(u32, fd_tell)(u32 fd, u64 *to) { return fd_seek(fd, 0, 1, to); }

u32 readableBytes(u32 fd, u64 *count) {
  OPEN(open, fd);
  u32 length = open->node->type == PIPE ? 0 : open->node->data.length;
  *count = open->offset < length ? length - open->offset : 0;
  return 0;
}

EXPORT(u32, fd_filestat_set_size)(u32 fd, u64 length) {
  OPEN(open, fd);
  return open->node->type == REGULAR && open->rights & WRITE ? resize(open->node, length) : INVAL;
}

EXPORT(u32, fd_allocate)(u32 fd, u64 offset, u64 length) {
  OPEN(open, fd);
  if (open->node->type != REGULAR || !(open->rights & WRITE)) return BADF;
  if (offset > FILE_MAX || length > FILE_MAX) return FBIG;
  return offset + length > open->node->data.length ? resize(open->node, offset + length) : 0;
}

EXPORT(u32, fd_sync)(u32 fd) {
  OPEN(open, fd);
  return 0;
}

EXPORT(u32, fd_datasync)(u32 fd) { return fd_sync(fd); }
EXPORT(u32, fd_advise)(u32 fd, u64 offset, u64 length, u32 advice) { return advice > 5 ? INVAL : fd_sync(fd); }

EXPORT(u32, fd_fdstat_get)(u32 fd, u64 *to) {
  OPEN(open, fd);
  to[0] = open->node->type | (u32)open->flags << 16, to[1] = open->rights, to[2] = open->inherited;
  return 0;
}

EXPORT(u32, fd_fdstat_set_flags)(u32 fd, u32 flags) {
  OPEN(open, fd);
  open->flags = flags;
  return 0;
}

EXPORT(u32, fd_fdstat_set_rights)(u32 fd, u64 rights, u64 inherited) {
  OPEN(open, fd);
  if (rights & ~(u64)open->rights || inherited & ~(u64)open->inherited) return NOTCAPABLE;
  open->rights = rights, open->inherited = inherited;
  return 0;
}

static u32 describe(Node *node, Status *to) {
  u32 size = node->type == REGULAR ? node->data.length : 0;
  *to = (Status){1, (u32)node, node->type, 1, size, node->accessed, node->modified, node->modified};
  return 0;
}

EXPORT(u32, fd_filestat_get)(u32 fd, Status *to) {
  OPEN(open, fd);
  return describe(open->node, to);
}

EXPORT(u32, path_filestat_get)(u32 fd, u32 lookup, u8 *path, u32 length, Status *to) {
  Found found;
  TRY(findExisting(&found, fd, path, length));
  return describe(found.node, to);
}

/* Two bits for each time: set it as given, or to the present. */
static u32 setTimes(Node *node, u64 accessed, u64 modified, u32 which) {
  if ((which & 3) == 3 || (which & 12) == 12) return INVAL;
  if (which & 3) node->accessed = which & 1 ? accessed : now();
  if (which & 12) node->modified = which & 4 ? modified : now();
  return 0;
}

EXPORT(u32, fd_filestat_set_times)(u32 fd, u64 accessed, u64 modified, u32 which) {
  OPEN(open, fd);
  return setTimes(open->node, accessed, modified, which);
}

EXPORT(u32, path_filestat_set_times)(u32 fd, u32 lookup, u8 *path, u32 length, u64 accessed,
                                     u64 modified, u32 which) {
  Found found;
  TRY(findExisting(&found, fd, path, length));
  return setTimes(found.node, accessed, modified, which);
}

EXPORT(u32, fd_prestat_get)(u32 fd, u32 *to) {
  OPEN(open, fd);
  if (!open->isPreopen) return BADF;
  to[0] = 0, to[1] = 1;
  return 0;
}

EXPORT(u32, fd_prestat_dir_name)(u32 fd, u8 *to, u32 length) {
  OPEN(open, fd);
  if (!open->isPreopen) return BADF;
  if (length == 0) return NAMETOOLONG;
  *to = '/';
  return 0;
}

/* As much of an entry as fits: a full buffer tells the caller that there is more. */
static void listEntry(Bytes *left, Node *node, Bytes name, u32 place) {
  struct { u64 next, inode; u32 length, type; } entry = {place + 1, (u32)node, name.length, node->type};
  Bytes pieces[] = {{(u8 *)&entry, sizeof entry, 0}, name};
  for (u32 i = 0; i < 2; i++) {
    u32 length = pieces[i].length < left->length ? pieces[i].length : left->length;
    copy(left->at, pieces[i].at, length);
    left->at += length, left->length -= length;
  }
}

EXPORT(u32, fd_readdir)(u32 fd, u8 *to, u32 length, u64 from, u32 *done) {
  OPEN(open, fd);
  Node *folder = open->node;
  if (folder->type != FOLDER) return NOTDIR;
  Bytes left = {to, length, 0};
  if (from == 0) listEntry(&left, folder, TEXT("."), 0);
  if (from <= 1) listEntry(&left, folder->parent ? folder->parent : folder, TEXT(".."), 1);
  for (Node *node = folder->first; node && left.length; node = node->next)
    if (node->place >= from) listEntry(&left, node, node->name, node->place);
  *done = length - left.length;
  return 0;
}

EXPORT(u32, path_create_directory)(u32 fd, u8 *path, u32 length) {
  Found found;
  TRY(find(&found, fd, path, length));
  if (found.node) return EXIST;
  if (found.folder == &devices) return NOTCAPABLE;
  create(found.folder, found.name, FOLDER);
  return 0;
}

EXPORT(u32, path_remove_directory)(u32 fd, u8 *path, u32 length) {
  Found found;
  TRY(findExisting(&found, fd, path, length));
  if (found.node->type != FOLDER) return NOTDIR;
  if (found.name.length == 0) return INVAL;
  if (isFixed(found.node)) return NOTCAPABLE;
  if (found.node->first) return NOTEMPTY;
  removeNode(found.node);
  return 0;
}

EXPORT(u32, path_unlink_file)(u32 fd, u8 *path, u32 length) {
  Found found;
  TRY(findExisting(&found, fd, path, length));
  if (found.node->type == FOLDER) return ISDIR;
  if (isFixed(found.node)) return NOTCAPABLE;
  removeNode(found.node);
  return 0;
}

/* What has moved is a result at its new path. */
static void markWritten(Node *node) {
  node->isWritten = 1;
  for (Node *child = node->first; child; child = child->next) markWritten(child);
}

EXPORT(u32, path_rename)(u32 fromFd, u8 *fromPath, u32 fromLength, u32 toFd, u8 *toPath, u32 toLength) {
  Found from, to;
  TRY(find(&from, fromFd, fromPath, fromLength));
  TRY(find(&to, toFd, toPath, toLength));
  if (!from.node) return NOENT;
  if (from.name.length == 0 || to.name.length == 0) return INVAL;
  if (from.node == to.node) return 0;
  if (isFixed(from.node) || to.folder == &devices || (to.node && isFixed(to.node))) return NOTCAPABLE;
  u8 isFolder = from.node->type == FOLDER;
  if (!isFolder && to.endsInSlash) return NOTDIR;
  for (Node *above = to.folder; above != &root; above = above->parent)
    if (above == from.node) return INVAL;
  for (Node *above = from.folder; above != &root; above = above->parent)
    if (above == to.node) return NOTEMPTY;
  if (to.node) {
    if (isFolder != (to.node->type == FOLDER)) return isFolder ? NOTDIR : ISDIR;
    if (to.node->first) return NOTEMPTY;
    removeNode(to.node);
  }
  detach(from.node);
  attach(from.node, to.folder, to.name);
  markWritten(from.node);
  return 0;
}

EXPORT(u32, path_readlink)(u32 fd, u8 *path, u32 length, u8 *to, u32 room, u32 *done) {
  Found found;
  TRY(findExisting(&found, fd, path, length));
  return INVAL;
}

EXPORT(u32, path_link)(u32 a, u32 lookup, u8 *from, u32 fromLength, u32 b, u8 *to, u32 toLength) { return NOTSUP; }
EXPORT(u32, path_symlink)(u8 *from, u32 fromLength, u32 fd, u8 *to, u32 toLength) { return NOTSUP; }

EXPORT(u32, sock_shutdown)(u32 fd, u32 how) {
  OPEN(open, fd);
  return NOTSOCK;
}
