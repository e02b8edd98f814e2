/* Declarations of what the engine uses of SQLite, whose npm package has no header. */
#pragma once
#include <stddef.h>

typedef struct sqlite3 sqlite3;
typedef struct sqlite3_stmt sqlite3_stmt;
typedef struct sqlite3_value sqlite3_value;
typedef struct sqlite3_context sqlite3_context;
typedef void (*Release)(void *);
typedef void (*Step)(sqlite3_context *, int, sqlite3_value **);
typedef void (*Finish)(sqlite3_context *);

enum { SQLITE_INTEGER = 1, SQLITE_FLOAT, SQLITE_TEXT, SQLITE_BLOB, SQLITE_NULL };
enum { SQLITE_NOMEM = 7, SQLITE_CANTOPEN = 14, SQLITE_CONSTRAINT = 19, SQLITE_ROW = 100, SQLITE_DONE };
enum { SQLITE_UTF8 = 1, SQLITE_DETERMINISTIC = 2048, SQLITE_INDEX_CONSTRAINT_EQ = 2 };
#define SQLITE_STATIC ((Release)0)
#define SQLITE_TRANSIENT ((Release)-1)

/* The first versions of the structures, which SQLite keeps as they are. */
typedef struct { void *reserved[3]; } sqlite3_vtab;
typedef struct { sqlite3_vtab *table; } sqlite3_vtab_cursor;
typedef struct {
  int version;
  void *create, *connect, *bestIndex, *disconnect, *destroy, *open, *close, *filter, *next, *eof;
  void *column, *rowid, *unused[12];
} sqlite3_module;
typedef struct {
  int constraintCount;
  struct { int column; unsigned char op, usable; int reserved; } *constraints;
  int orderCount;
  void *order;
  struct { int argument; unsigned char omit; } *usage;
  int number;
  char *text;
  int freesText, isOrdered;
  double cost;
  long long rows;
} sqlite3_index_info;
typedef struct {
  int version, fileBytes, pathBytes;
  void *next;
  const char *name;
  void *data, *open, *unused[7], *randomness, *sleep, *currentTime, *later[5];
} sqlite3_vfs;

void *malloc(size_t), *realloc(void *, size_t), free(void *);

int sqlite3_initialize(void);
int sqlite3_vfs_register(sqlite3_vfs *, int);
int sqlite3_open(const char *, sqlite3 **);
int sqlite3_errcode(sqlite3 *);
const char *sqlite3_errmsg(sqlite3 *);
int sqlite3_stricmp(const char *, const char *);
int sqlite3_create_module(sqlite3 *, const char *, const sqlite3_module *, void *);
int sqlite3_declare_vtab(sqlite3 *, const char *);
int sqlite3_vtab_in(sqlite3_index_info *, int, int);
const char *sqlite3_vtab_collation(sqlite3_index_info *, int);
int sqlite3_create_window_function(sqlite3 *, const char *, int, int, void *, Step, Finish, Finish,
                                   Step, Release);
int sqlite3_create_function(sqlite3 *, const char *, int, int, void *, Step, Step, Finish);
int sqlite3_create_collation(sqlite3 *, const char *, int, void *,
                             int (*)(void *, int, const void *, int, const void *));
int sqlite3_prepare_v2(sqlite3 *, const char *, int, sqlite3_stmt **, const char **);
int sqlite3_step(sqlite3_stmt *), sqlite3_reset(sqlite3_stmt *);
int sqlite3_bind_null(sqlite3_stmt *, int);
int sqlite3_bind_int64(sqlite3_stmt *, int, long long);
int sqlite3_bind_double(sqlite3_stmt *, int, double);
int sqlite3_bind_text(sqlite3_stmt *, int, const void *, int, Release);
int sqlite3_bind_blob(sqlite3_stmt *, int, const void *, int, Release);
int sqlite3_column_count(sqlite3_stmt *);
const char *sqlite3_column_name(sqlite3_stmt *, int);
const char *sqlite3_value_text(sqlite3_value *);
sqlite3_value *sqlite3_column_value(sqlite3_stmt *, int);
int sqlite3_value_type(sqlite3_value *), sqlite3_value_numeric_type(sqlite3_value *);
int sqlite3_value_bytes(sqlite3_value *);
const void *sqlite3_value_blob(sqlite3_value *);
double sqlite3_value_double(sqlite3_value *);
long long sqlite3_value_int64(sqlite3_value *);
void *sqlite3_aggregate_context(sqlite3_context *, int), *sqlite3_user_data(sqlite3_context *);
void sqlite3_result_null(sqlite3_context *);
void sqlite3_result_int64(sqlite3_context *, long long);
void sqlite3_result_double(sqlite3_context *, double);
void sqlite3_result_blob(sqlite3_context *, const void *, int, Release);
void sqlite3_result_text(sqlite3_context *, const void *, int, Release);
