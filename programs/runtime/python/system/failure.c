/* Standard error, and failures that Python code cannot catch. */
#include "system.h"

/* Without WASI, the end of the output is kept for explain_trap. */
static u8 said[1000];
static u32 saidLength;

void say(const void *text, u32 length) {
  u32 done;
  if (hasWasi) return (void)w_fd_write(2, &(Part){(u8 *)text, length}, 1, &done);
  for (u32 i = 0; i < length; i++) {
    if (saidLength == sizeof said) copy(said, said + 100, saidLength -= 100);
    said[saidLength++] = ((u8 *)text)[i];
  }
}

void stop(const char *message) {
  say(message, strlen(message));
  __builtin_trap();
}

EXPORT(u64, explain_trap)(void) { return (u64)(u32)said << 32 | saidLength; }

EXPORT(void, stack_overflow)(void) { stop("RecursionError: maximum recursion depth exceeded in a built-in function"); }
EXPORT(void, no_exceptions)(void) { stop("C++ exceptions and longjmp are not supported"); }
EXPORT(void, no_javascript)(void) { stop("calls to JavaScript or to the operating system are not supported"); }
EXPORT(void, ffi_call_js)(void *cif, void *function, void *result, void *values) { stop("calls through ctypes are not supported"); }
EXPORT(void, exit)(int status) { stop("the Python interpreter was terminated"); }
EXPORT(void, wasi_proc_exit)(int status) { exit(status); }
EXPORT(void, _abort_js)(void) { stop("the Python interpreter aborted"); }
EXPORT(void, _emscripten_runtime_keepalive_clear)(void) {}

/* CPython turns these into an ImportError or OSError. */
void __dl_seterr(const char *format, ...);
EXPORT(int, _dlopen_js)(void *library) { return __dl_seterr("native extensions are not supported"), 0; }
EXPORT(int, _dlsym_js)(void *library, char *name, int *index) { return _dlopen_js(library); }
