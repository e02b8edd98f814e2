/* The shim of version 2 of the Python engine: that of commands, but input never lies where Python imports from. */
#define runCommand runScript
#include "../../wasi/source-2/abi.c"
#undef runCommand

__attribute__((visibility("hidden"))) void startScript(Bytes parameters, Bytes item, Bytes path);

static Node *childNamed(Node *folder, Bytes name) {
  Node *node = folder ? folder->first : 0;
  while (node && compare(node->name, name)) node = node->next;
  return node;
}

static int startsWith(Bytes text, Bytes start) {
  return text.length >= start.length && compare(span(text.at, text.at + start.length), start) == 0;
}

enum { LISTED_MAX = 5 };

/* Lists the first written files below a folder. Returns `count` plus their number. */
static u32 sayWritten(Node *folder, u32 count) {
  for (Node *node = folder->first; node; node = node->next)
    if (node->type == FOLDER) count = sayWritten(node, count);
    else if (node->isWritten && count++ <= LISTED_MAX) {
      if (count > 1) say(TEXT(", "));
      count > LISTED_MAX ? say(TEXT("...")) : sayQuoted(node->name);
    }
  return count;
}

/* addFile does not resolve ".", ".." or empty names, so no other spelling of a path reaches a folder. */
void runScript(Bytes parameters, Bytes item, Bytes path) {
  if (path.length && !setting()->isEach) fail(TEXT("the item has a path, but the job does not use --each"));
  if (startsWith(path, TEXT(".python/")))
    sayQuoted(path), fail(TEXT(" cannot be an input: .python is reserved for added modules"));
  /* The archive is not in this tree. Python would look for the modules of its packages in such a folder. */
  if (childNamed(childNamed(&root, TEXT("lib")), TEXT("python314.zip")))
    fail(TEXT("the path lib/python314.zip is reserved for the standard library"));
  /* A trial on the submitter's computer ends in a trap, whose message also has standard error. */
  u32 isTrial = parameters.at[parameters.length - 1] == '?';
  parameters.length -= isTrial;
  startScript(parameters, item, path);
  /* Unpacked wheels are not output. */
  Node *modules = childNamed(&root, TEXT(".python"));
  if (modules) modules->first = 0;
  if (!isTrial) return;
  say(TEXT("discarded files: ["));
  if (setting()->combiner != FILES) sayWritten(&root, 0);
  fail(TEXT("]"));
}
