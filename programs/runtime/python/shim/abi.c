/* The shim of version 2 of the Python engine: that of commands, but input never lies where Python imports from. */
#define runCommand runScript
#include "../../wasi/source-2/abi.c"
#undef runCommand

__attribute__((visibility("hidden"))) void runCommand(Bytes parameters, Bytes item, Bytes path);

static Node *childNamed(Node *folder, Bytes name) {
  Node *node = folder ? folder->first : 0;
  while (node && compare(node->name, name)) node = node->next;
  return node;
}

static int startsWith(Bytes text, Bytes start) {
  return text.length >= start.length && compare(span(text.at, text.at + start.length), start) == 0;
}

/* addFile does not resolve ".", ".." or empty names, so no other spelling of a path reaches a folder. */
void runScript(Bytes parameters, Bytes item, Bytes path) {
  if (path.length && !setting()->isEach) fail(TEXT("the item has a path, but the job does not use --each"));
  if (startsWith(path, TEXT(".python/")))
    sayQuoted(path), fail(TEXT(" cannot be an input: .python is reserved for added modules"));
  /* The archive is not in this tree. Python would look for the modules of its packages in such a folder. */
  if (childNamed(childNamed(&root, TEXT("lib")), TEXT("python314.zip")))
    fail(TEXT("the path lib/python314.zip is reserved for the standard library"));
  runCommand(parameters, item, path);
}
