// The shortcuts of `native/shortcuts.h`. Each returns undefined if it declines, and its caller then does the same
// work in JavaScript.

/** Gives new values their classes and prototypes. */
const samples = [{}];

/** A *pattern* is one of node/definition/patterns.ts, or null. */
export function shortcutsOf(native) {
  const numbered = (number) => native.bind(null, number, samples);
  return {
    /** `(text)` parses JSON that the host has written. */
    decode: numbered(0),
    /** `(key, pattern, line)` reads a row, from `line` if the message has written it. It must match. */
    read: numbered(1),
    /** `(key, pattern, row)` returns the line of output that writes a row. That must match. */
    lineOf: numbered(2),
    /** The others are in node/definition/runtime.ts. */
    matches: numbered(3),
    copy: numbered(4),
    jsonWithin: numbered(5),
    isId: numbered(6),
  };
}
