/** Assertions for our own bugs, exhaustiveness checks, and marks that link code to lines of spec/. */
/** Thrown for a bug in our own code; never caused by a peer, a program or a disk. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

/** Throws if `condition` is false, which is a bug. */
export function assert(condition: boolean, promise: string): asserts condition {
  if (!condition) throw new AssertionError(promise);
}

/** Returns the result of a lookup that cannot fail unless there is a bug. `what` names it for the error. */
export function present<T>(value: T | null | undefined, what: string): T {
  if (value === null || value === undefined) throw new AssertionError(`${what} is missing`);
  return value;
}

/** Proves at compile time that all cases of a union are handled; throws if one was not. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${String(value)}`);
}

let observer: ((line: string) => void) | null = null;

/** Names the line of `spec/protocol/` that a branch implements. Has no effect outside of tests. */
export function mark(line: string): void {
  // biome-ignore lint/correctness/noUnusedLabels lint/suspicious/noConfusingLabels: see packaging/bundle.ts
  IN_TESTS: if (observer !== null) observer(line);
}

/** Reports to a test which lines are reached; `null` stops that. */
export function observeMarks(next: ((line: string) => void) | null): void {
  observer = next;
}

/** Marks a line of spec/ that rejects something, and returns the code of that rejection. */
export function code<Code extends string>(line: string, name: Code): Code {
  mark(line);
  return name;
}
