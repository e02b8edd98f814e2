/* Emscripten's file system calls. Two read-only zip archives come from data segments; WASI has the rest. */
#include "system.h"

WASI(u32, fd_read)(u32, Part *, u32, u32 *);
WASI(u32, fd_pread)(u32, Part *, u32, u64, u32 *);
WASI(u32, fd_pwrite)(u32, Part *, u32, u64, u32 *);
WASI(u32, fd_seek)(u32, i64, u32, u64 *);
WASI(u32, fd_close)(u32);
WASI(u32, fd_fdstat_get)(u32, u64 *);
WASI(u32, fd_filestat_get)(u32, u64 *);
WASI(u32, fd_filestat_set_size)(u32, u64);
WASI(u32, fd_readdir)(u32, u8 *, u32, u64, u32 *);
WASI(u32, path_open)(u32, u32, char *, u32, u32, u64, u64, u32, u32 *);
WASI(u32, path_filestat_get)(u32, u32, char *, u32, u64 *);
WASI(u32, path_filestat_set_times)(u32, u32, char *, u32, u64, u64, u32);
WASI(u32, path_create_directory)(u32, char *, u32);
WASI(u32, path_remove_directory)(u32, char *, u32);
WASI(u32, path_unlink_file)(u32, char *, u32);
WASI(u32, path_rename)(u32, char *, u32, u32, char *, u32);
SEGMENT(read_library);
SEGMENT(read_archive);

#define TRY(call) do { int error = call; if (error) return -error; } while (0)

enum { BADF = 8, INVAL = 28, MFILE = 33, NAMETOOLONG = 37, NOENT = 44, NOSYS = 52, NOTDIR = 54, NOTTY = 59, RANGE = 68, ROFS = 69, SPIPE = 70 };
enum { ROOT = 3, FD_COUNT = 1024, ZIP_FD_COUNT = 32, CWD = -100, PATH_MAX = 1024, FOLDER = 3, REGULAR = 4 };
enum { O_WRONLY = 1, O_ACCMODE = 3, O_CREAT = 0100, O_EXCL = 0200, O_TRUNC = 01000, O_APPEND = 02000, O_DIRECTORY = 0200000 };
enum { F_DUPFD = 0, F_GETFL = 3, F_GETLK = 12, F_DUPFD_CLOEXEC = 1030, F_UNLCK = 2, FIONCLEX = 0x5450, FIOCLEX = 0x5451 };

static char cwd[PATH_MAX];
/* By descriptor: the position in a folder's listing, and the flags it was opened with. */
static u32 cookies[FD_COUNT], modes[FD_COUNT];

/* An open archive has a descriptor from FD_COUNT on. */
typedef enum { NO_ZIP, LIBRARY, ARCHIVE } Zip;
static struct { Zip zip; u32 offset; } openZips[ZIP_FD_COUNT];

static Zip zipOf(u32 fd) { return fd - FD_COUNT < ZIP_FD_COUNT ? openZips[fd - FD_COUNT].zip : NO_ZIP; }
static Zip zipAt(const char *path) {
  if (!strcmp(path, "lib/python314.zip")) return LIBRARY;
  return !hasWasi && !strcmp(path, "lib/program.zip") ? ARCHIVE : NO_ZIP;
}
static void readSegment(Zip zip, void *to, u32 from, u32 length) {
  if (zip == LIBRARY) read_library(to, from, length);
  else read_archive(to, from, length);
}
/* A segment starts with the length of its archive. */
static u32 zipBytes(Zip zip) {
  u32 bytes = 0;
  if (zip) readSegment(zip, &bytes, 0, 4);
  return bytes;
}

EXPORT(u32, wasi_fd_read)(u32 fd, Part *parts, u32 count, u32 *done) {
  if (!zipOf(fd)) return hasWasi ? w_fd_read(fd, parts, count, done) : (*done = 0);
  u32 *at = &openZips[fd - FD_COUNT].offset, bytes = zipBytes(zipOf(fd));
  for (*done = 0; count-- && *at < bytes; parts++) {
    u32 length = parts->length < bytes - *at ? parts->length : bytes - *at;
    readSegment(zipOf(fd), parts->at, 4 + *at, length);
    *at += length, *done += length;
  }
  return 0;
}
EXPORT(u32, wasi_fd_write)(u32 fd, Part *parts, u32 count, u32 *done) {
  if (hasWasi) return w_fd_write(fd, parts, count, done);
  for (*done = 0; count--; parts++) say(parts->at, parts->length), *done += parts->length;
  return 0;
}
EXPORT(u32, wasi_fd_seek)(u32 fd, i64 by, u32 whence, u64 *to) {
  if (!zipOf(fd)) {
    if (fd < FD_COUNT) cookies[fd] = 0;
    return hasWasi ? w_fd_seek(fd, by, whence, to) : SPIPE;
  }
  u32 *at = &openZips[fd - FD_COUNT].offset;
  by += whence == 0 ? 0 : whence == 1 ? *at : zipBytes(zipOf(fd));
  return by < 0 ? INVAL : (*to = *at = by, 0);
}
EXPORT(u32, wasi_fd_close)(u32 fd) { return zipOf(fd) ? (openZips[fd - FD_COUNT].zip = NO_ZIP) : hasWasi ? w_fd_close(fd) : 0; }
EXPORT(u32, wasi_fd_pread)(u32 fd, Part *p, u32 count, u64 at, u32 *done) { return w_fd_pread(fd, p, count, at, done); }
EXPORT(u32, wasi_fd_pwrite)(u32 fd, Part *p, u32 count, u64 at, u32 *done) { return w_fd_pwrite(fd, p, count, at, done); }
EXPORT(u32, wasi_fd_sync)(u32 fd) { return 0; }
EXPORT(u32, wasi_fd_fdstat_get)(u32 fd, u64 *to) {
  if (zipOf(fd) || (!hasWasi && fd < ROOT)) return *to = REGULAR, 0;
  return hasWasi ? w_fd_fdstat_get(fd, to) : BADF;
}

/* A normalized path, relative to a WASI descriptor. */
typedef struct { u32 fd, length; char at[PATH_MAX]; } Path;
static int locate(Path *to, int base, const char *path) {
  if (!*path) return NOENT;
  if (strlen(path) + strlen(cwd) + 2 > PATH_MAX) return NAMETOOLONG;
  to->fd = base == CWD || *path == '/' ? ROOT : base;
  to->length = base == CWD && *path != '/' ? strlen(cwd) : 0;
  copy(to->at, cwd, to->length);
  for (const char *end; *path; path = end + (*end != 0)) {
    for (end = path; *end && *end != '/';) end++;
    u32 length = end - path;
    if (length == 2 && path[0] == '.' && path[1] == '.') while (to->length && to->at[--to->length] != '/') {}
    else if (length > 1 || (length == 1 && *path != '.')) {
      if (to->length) to->at[to->length++] = '/';
      copy(to->at + to->length, path, length), to->length += length;
    }
  }
  if (!to->length) to->at[to->length++] = '.';
  to->at[to->length] = 0;
  return hasWasi || zipAt(to->at) ? 0 : NOENT;
}
#define PATH(name, base, path) Path name; TRY(locate(&name, base, path))
#define OF(p) p.fd, p.at, p.length

EXPORT(int, __syscall_openat)(int base, char *path, u32 flags, u32 *more) {
  PATH(p, base, path);
  u32 fd, access = flags & O_ACCMODE;
  if (zipAt(p.at)) {
    if (access) return -ROFS;
    for (u32 at = 0; at < ZIP_FD_COUNT; at++)
      if (!openZips[at].zip) return openZips[at].zip = zipAt(p.at), openZips[at].offset = 0, FD_COUNT + at;
    return -MFILE;
  }
  u32 how = !!(flags & O_CREAT) | !!(flags & O_DIRECTORY) << 1 | !!(flags & O_EXCL) << 2 | !!(flags & O_TRUNC) << 3;
  /* Seek, tell, list and stat; read; write and truncate. */
  u64 rights = 0x204024 | (access != O_WRONLY) * 2 | (access != 0) * 0x400040;
  TRY(w_path_open(p.fd, 1, p.at, p.length, how, rights, 0, !!(flags & O_APPEND), &fd));
  return cookies[fd] = 0, modes[fd] = flags & (O_ACCMODE | O_APPEND), fd;
}
/* WASI cannot duplicate a descriptor. A folder can be opened again, which is what shutil.rmtree needs. */
EXPORT(int, __syscall_dup)(u32 fd) {
  int other = __syscall_openat(fd, ".", O_DIRECTORY, 0);
  return other == -NOTDIR ? -NOSYS : other;
}

/* struct stat. */
typedef struct { u32 device, mode, links, user, group, special; u64 size; u32 block, blocks; struct { u64 s; u32 ns; } times[3]; u64 inode; } Status;
static int described(u64 *from, Status *to) {
  u8 type = from[2];
  *to = (Status){1, type == FOLDER ? 040755 : type == REGULAR ? 0100644 : 010644, 1, 0, 0, 0, from[4], 4096, (from[4] + 511) / 512, .inode = from[1]};
  for (u32 i = 0; i < 3; i++) to->times[i].s = from[5 + i] / 1000000000, to->times[i].ns = from[5 + i] % 1000000000;
  return 0;
}
EXPORT(int, __syscall_fstat64)(u32 fd, Status *to) {
  u64 found[8] = {1, 1, zipOf(fd) ? REGULAR : 0, 1, zipBytes(zipOf(fd))};
  if (!zipOf(fd)) TRY(hasWasi ? w_fd_filestat_get(fd, found) : fd < ROOT ? 0 : BADF);
  return described(found, to);
}
EXPORT(int, __syscall_newfstatat)(int base, char *path, Status *to, u32 flags) {
  PATH(p, base, path);
  u64 found[8] = {1, 1, REGULAR, 1, zipBytes(zipAt(p.at))};
  if (!zipAt(p.at)) TRY(w_path_filestat_get(p.fd, 0, p.at, p.length, found));
  return described(found, to);
}
EXPORT(int, __syscall_stat64)(char *path, Status *to) { return __syscall_newfstatat(CWD, path, to, 0); }
EXPORT(int, __syscall_lstat64)(char *path, Status *to) { return __syscall_newfstatat(CWD, path, to, 0); }
EXPORT(int, __syscall_faccessat)(int base, char *path, u32 mode, u32 flags) { Status s; return __syscall_newfstatat(base, path, &s, 0); }
EXPORT(int, __syscall_chmod)(char *path, u32 mode) { return __syscall_faccessat(CWD, path, 0, 0); }
EXPORT(int, __syscall_fchmodat2)(int base, char *path, u32 mode, u32 flags) { return __syscall_faccessat(base, path, 0, 0); }
EXPORT(int, __syscall_fchmod)(u32 fd, u32 mode) { return 0; }
EXPORT(int, __syscall_fchown32)(u32 fd, u32 user, u32 group) { return 0; }
EXPORT(int, __syscall_readlinkat)(int base, char *path, char *to, u32 room) { return __syscall_faccessat(base, path, 0, 0) ?: -INVAL; }
EXPORT(int, __syscall_utimensat)(int base, char *path, u64 *times, u32 flags) {
  PATH(p, base, path);
  if (!times) return -w_path_filestat_set_times(p.fd, 0, p.at, p.length, 0, 0, 10);
  return -w_path_filestat_set_times(p.fd, 0, p.at, p.length, times[0] * 1000000000 + (u32)times[1], times[2] * 1000000000 + (u32)times[3], 5);
}
EXPORT(int, __syscall_mkdirat)(int base, char *path, u32 mode) { PATH(p, base, path); return -w_path_create_directory(OF(p)); }
EXPORT(int, __syscall_unlinkat)(int base, char *path, u32 flags) {
  PATH(p, base, path);
  return -(flags ? w_path_remove_directory(OF(p)) : w_path_unlink_file(OF(p)));
}
EXPORT(int, __syscall_rmdir)(char *path) { return __syscall_unlinkat(CWD, path, 512); }
EXPORT(int, __syscall_renameat)(int a, char *from, int b, char *to) { PATH(p, a, from); PATH(q, b, to); return -w_path_rename(OF(p), OF(q)); }
EXPORT(int, __syscall_ftruncate64)(u32 fd, u64 length) { return -w_fd_filestat_set_size(fd, length); }
EXPORT(int, __syscall_truncate64)(char *path, u64 length) {
  int fd = __syscall_openat(CWD, path, O_WRONLY, 0);
  if (fd < 0) return fd;
  int result = __syscall_ftruncate64(fd, length);
  return w_fd_close(fd), result;
}
EXPORT(int, __syscall_fdatasync)(u32 fd) { return 0; }
EXPORT(int, __syscall_ioctl)(u32 fd, u32 request, u32 *more) { return request == FIONCLEX || request == FIOCLEX ? 0 : -NOTTY; }
EXPORT(int, __syscall_fcntl64)(u32 fd, u32 command, u32 **more) {
  u64 status[3];
  TRY(wasi_fd_fdstat_get(fd, status));
  if (command == F_DUPFD || command == F_DUPFD_CLOEXEC) return __syscall_dup(fd);
  if (command == F_GETLK) *(short *)*more = F_UNLCK;
  return command != F_GETFL || fd >= FD_COUNT ? 0 : fd < ROOT ? fd > 0 : modes[fd];
}
EXPORT(int, __syscall_getcwd)(char *to, u32 room) {
  u32 length = strlen(cwd) + 2;
  return length > room ? -RANGE : (*to = '/', copy(to + 1, cwd, length - 1), length);
}
EXPORT(int, __syscall_chdir)(char *path) {
  Status s;
  PATH(p, CWD, path);
  TRY(-__syscall_stat64(path, &s));
  if (!(s.mode & 040000)) return -NOTDIR;
  return copy(cwd, strcmp(p.at, ".") ? p.at : "\0", p.length + 1), 0;
}
EXPORT(int, __syscall_getdents64)(u32 fd, void *to, u32 room) {
  struct { u64 next, inode; u32 length, type; char name[256]; } from;
  struct { u64 inode, next; unsigned short bytes; u8 type; char name[256]; } *entry = to;
  u32 done;
  TRY(w_fd_readdir(fd, (u8 *)&from, sizeof from, cookies[fd % FD_COUNT], &done));
  if (!done) return 0;
  entry->inode = from.inode, entry->next = cookies[fd] = from.next, entry->bytes = sizeof *entry;
  entry->type = (u8)from.type == FOLDER ? 4 : 8;
  copy(entry->name, from.name, from.length), entry->name[from.length] = 0;
  return sizeof *entry;
}
