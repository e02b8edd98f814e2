/* Starts a script in version 2 of the engine: at the job's time, and through start.py. */
#include "../../wasi/source/process.c"

/* The bytecode of start.py. build.ts generates this function. */
Bytes startBytecode(void);

enum { TIME_DIGITS = 10 };

/* Sets the clock if the first variable is ANWANSI_TIME. Returns the parameters without that variable,
 * because they seed the random numbers. Inside a string, the quotes of the mark would be escaped. */
static Bytes takeTime(Bytes parameters) {
  Bytes mark, rest = {0};
  /* An initializer would put a pointer into the data, which the linker does not relocate. */
  mark = TEXT("\"env\":[\"ANWANSI_TIME=");
  u8 *at = parameters.at, *end = at + parameters.length, *last = end - mark.length - TIME_DIGITS - 2;
  while (at <= last && compare(span(at, at + mark.length), mark)) at++;
  u8 *digit = at + mark.length, *after = digit + TIME_DIGITS;
  if (at > last || compare(span(after, after + 2), TEXT("\","))) return parameters;
  u64 seconds = 0;
  for (; digit < after; digit++) {
    if ((u8)(*digit - '0') > 9) return parameters;
    seconds = seconds * 10 + *digit - '0';
  }
  elapsed += seconds * 1000000000 - now();
  put(&rest, span(parameters.at, at)), put(&rest, TEXT("\"env\":[")), put(&rest, span(after + 2, end));
  return rest;
}

static void touch(Node *node) {
  node->accessed = node->modified = now();
  for (Node *child = node->first; child; child = child->next) touch(child);
}

void startScript(Bytes parameters, Bytes item, Bytes path) {
  parameters = takeTime(parameters);
  addFile(TEXT(".python/.start"), startBytecode());
  touch(&root);
  u8 *end = parameters.at + parameters.length;
  readTexts(&environment, readTexts(&arguments, parameters.at, end, path), end, (Bytes){0});
  /* runner.py runs the last value of this variable. */
  put(&environment.bytes, TEXT("ANWANSI_SCRIPT=exec(__import__('marshal').loads(open('/.python/.start','rb',0).read()))\0"));
  environment.count++;
  seeds[0] = parameters, seeds[1] = item;
  guest_start();
}
