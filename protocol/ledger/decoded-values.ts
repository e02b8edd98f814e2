/**
 * Remembers the decoded form of the state's values that are in use.
 *
 * Decoding is pure, and the map returns the same bytes object for as long as a value is unchanged. A decoded value
 * is many times larger than its bytes, and the state has thousands of records that nobody reads again. So there are
 * two generations, and a value is forgotten if it is not used during a whole one.
 */

export const generationValueCount = 4_096;

let younger = new WeakMap<Uint8Array, unknown>();
let older = new WeakMap<Uint8Array, unknown>();
let youngerCount = 0;

export function rememberDecoded(bytes: Uint8Array, value: unknown): void {
  if (youngerCount === generationValueCount) {
    older = younger;
    younger = new WeakMap();
    youngerCount = 0;
  }
  younger.set(bytes, value);
  youngerCount++;
}

export function decodedValue<T>(bytes: Uint8Array, decode: (bytes: Uint8Array) => T): T {
  let value = younger.get(bytes);
  if (value === undefined) {
    value = older.get(bytes) ?? decode(bytes);
    rememberDecoded(bytes, value);
  }
  return value as T;
}
