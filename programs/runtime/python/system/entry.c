/* The entry points of the engine: for its build, for scripts and for programs. */
#include "system.h"

WASI(u32, args_sizes_get)(u32 *, u32 *);
WASI(u32, args_get)(char **, u8 *);
WASI(u32, environ_sizes_get)(u32 *, u32 *);
WASI(u32, environ_get)(char **, u8 *);
WASI(void, proc_exit)(u32);
SEGMENT(read_snapshot);

int setenv(const char *, const char *, int);
void emscripten_stack_set_limits(u32 high, u32 low);
void Py_InitializeEx(int);
u32 *PyThreadState_Get(void);
int PyUnstable_ThreadState_SetStackProtection(u32 *thread, u32 low, u32 bytes);
Object *Py_CompileString(const char *source, const char *file, int kind);
Object *PyImport_ExecCodeModule(const char *, Object *);
Object *PyImport_ImportModule(const char *);
Object *PyObject_CallMethod(Object *, const char *, const char *, ...);
int PyBytes_AsStringAndSize(Object *, char **, u32 *);
long PyLong_AsLong(Object *);
void PyErr_Print(void);

enum { PY_FILE_INPUT = 257 };

u8 hasWasi, *arities;
static u8 isRestored;

/* Fills the memory, which starts empty. The snapshot is a list of pieces, each after its address and length. */
EXPORT(void, restore)(void) {
  if (isRestored) return;
  Part piece;
  for (u32 at = 0; read_snapshot(&piece, at, 8), piece.length; at += 8 + piece.length)
    read_snapshot(piece.at, at + 8, piece.length);
  isRestored = 1;
}

static Object *checked(Object *result) {
  if (!result) PyErr_Print(), __builtin_trap();
  return result;
}

/* Traps unless the value is bytes. The runner returns None after it has reported an exception. */
static u64 packedBytes(Object *value) {
  char *at;
  u32 length;
  if (PyBytes_AsStringAndSize(value, &at, &length)) __builtin_trap();
  return length ? (u64)(u32)at << 32 | length : 0;
}

/* CPython raises RecursionError at its soft limit and aborts a few KB later, which one of our enlarged
 * frames can skip. It has no function to set the soft limit alone. That field follows the stack's top. */
static u32 *limitStack(u32 low, u32 softLimit, u32 high) {
  u32 *field = PyThreadState_Get();
  PyUnstable_ThreadState_SetStackProtection(field, low, high - low);
  while (*field != high) field++;
  *++field = softLimit;
  return field;
}

/* Returns the address of the soft limit. */
EXPORT(u32 *, start_python)(u8 *allArities, u32 low, u32 softLimit, u32 high) {
  arities = allArities;
  reserve = malloc(1 << 20);
  emscripten_stack_set_limits(high, low);
  setenv("PYTHONHOME", "/", 1);
  setenv("PYTHONHASHSEED", "0", 1);
  setenv("PYTHONDONTWRITEBYTECODE", "1", 1);
  setenv("PYTHONUTF8", "1", 1);
  setenv("LC_ALL", "C.UTF-8", 1);
  Py_InitializeEx(0);
  return limitStack(low, softLimit, high);
}

EXPORT(void, run_source)(char *name, char *source) {
  checked(PyImport_ExecCodeModule(name, checked(Py_CompileString(source, name, PY_FILE_INPUT))));
  free(source);
}

EXPORT(u64, call_python)(char *module, char *name) {
  return packedBytes(checked(PyObject_CallMethod(PyImport_ImportModule(module), name, "")));
}

static Object *run(const char *name, Part a, Part b) {
  Object *runner = checked(PyImport_ImportModule("_anwansi_runner"));
  return checked(PyObject_CallMethod(runner, name, "y#y#", (char *)a.at ?: "", a.length, (char *)b.at ?: "", b.length));
}

EXPORT(void, _start)(void) {
  restore();
  hasWasi = 1;
  u32 count;
  Part arguments, environment;
  w_args_sizes_get(&count, &arguments.length);
  w_args_get(malloc(4 * count + 4), arguments.at = malloc(arguments.length + 1));
  w_environ_sizes_get(&count, &environment.length);
  w_environ_get(malloc(4 * count + 4), environment.at = malloc(environment.length + 1));
  w_proc_exit(PyLong_AsLong(run("run_script", arguments, environment)));
}

static u64 runProgram(const char *name, Part a, Part b) {
  restore();
  seedRandom(a, b);
  return packedBytes(run(name, a, b));
}

EXPORT(void, program_abi)(void) {}
EXPORT(void *, program_alloc)(u32 length) {
  restore();
  void *block = malloc(length);
  if (!block) stop("the memory was full");
  return block;
}
EXPORT(u64, program_map)(u8 *a, u32 m, u8 *b, u32 n) { return runProgram("anw_map", (Part){a, m}, (Part){b, n}); }
EXPORT(u64, program_combine)(u8 *a, u32 m, u8 *b, u32 n) { return runProgram("anw_combine", (Part){a, m}, (Part){b, n}); }
EXPORT(u64, program_render)(u8 *a, u32 m, u8 *b, u32 n) { return runProgram("anw_render", (Part){a, m}, (Part){b, n}); }
