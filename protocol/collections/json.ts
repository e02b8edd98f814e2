/** Serializes values as JSON that parses back to the same value, and rejects all other values. */
import { lostInJson } from '../json.ts';
import { CollectionError } from './error.ts';

/**
 * Like `JSON.stringify`, but preserves -0 and rejects anything that it would empty, replace or omit.
 * @param isSorted - Whether fields are sorted by name, so that equal values give equal strings.
 * @throws CollectionError COLLECTION_ENTRY_INVALID
 */
export function exactJson(value: unknown, depthMax: number, isSorted = false): string {
  const write = (one: unknown, path: string, depth: number): string => {
    const lost = lostInJson(one);
    if (lost !== null) refuse(`${path} is ${lost}, which JSON cannot represent`);
    if (typeof one !== 'object' || one === null)
      return Object.is(one, -0) ? '-0' : JSON.stringify(one);
    if (depth === depthMax)
      refuse(`the value contains itself, or has more than ${depthMax} levels`);
    if (Array.isArray(one)) {
      const item = (_: unknown, at: number) => write(one[at], `${path}[${at}]`, depth + 1);
      return `[${Array.from({ length: one.length }, item).join()}]`;
    }
    const fields = Object.entries(one);
    if (isSorted) fields.sort(([a], [b]) => (a < b ? -1 : 1));
    const written = fields.map(
      ([name, field]) => `${JSON.stringify(name)}:${write(field, `${path}.${name}`, depth + 1)}`,
    );
    return `{${written.join()}}`;
  };
  return write(value, 'value', 0);
}

function refuse(message: string): never {
  throw new CollectionError('COLLECTION_ENTRY_INVALID', message);
}
