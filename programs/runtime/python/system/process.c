/* The remaining services of Emscripten's runtime: the process, signals and function pointers. */
#include "system.h"

EXPORT(char *, _Py_emscripten_runtime)(void) { return 0; }
EXPORT(int, __syscall_getuid32_js)(void) { return 0; }
EXPORT(int, __syscall_umask_js)(int mask) { return 022; }
EXPORT(void, _emscripten_get_progname)(char *to, u32 room) { copy(to, "python", 7); }
EXPORT(void, _Py_CheckEmscriptenSignalsPeriodically)(void) {}
EXPORT(void, __call_sighandler)(void (*handler)(int), int signal) { handler(signal); }

/* The C library reads the environment during the build. The runner adds the job's variables later. */
EXPORT(u32, wasi_environ_sizes_get)(u32 *count, u32 *bytes) { return *count = *bytes = 0; }
EXPORT(u32, wasi_environ_get)(char **list, char *to) { return 0; }

/* Many packages import ctypes without calling through it. These two make the import work. */
EXPORT(void *, ffi_closure_alloc_js)(u32 size, void **code) { return *code = 0, malloc(size); }
EXPORT(void, ffi_closure_free_js)(void *closure) { free(closure); }

/* CPython calls some functions with more arguments than they take, which would trap in WebAssembly. */
EXPORT(u32, _PyEM_TrampolineCall)(void *f, u32 a, u32 b, u32 c) {
  u8 arity = arities[(u32)f];
  if (arity == 2) return ((u32 (*)(u32, u32))f)(a, b);
  if (arity == 3) return ((u32 (*)(u32, u32, u32))f)(a, b, c);
  return arity == 1 ? ((u32 (*)(u32))f)(a) : ((u32 (*)(void))f)();
}
