/** Serializes values as JSON that parses back to the same value, and rejects all other values. */
import { CollectionError } from './error.ts';

/**
 * Like `JSON.stringify`, but preserves -0 and rejects anything that it would empty, replace or omit.
 * @param isSorted - Whether fields are sorted by name, so that equal values give equal strings.
 * @throws CollectionError COLLECTION_ENTRY_INVALID
 */
export function exactJson(value: unknown, depthMax: number, isSorted = false): string {
  const path: (string | number)[] = [];
  const refuse = (what: string): never => {
    const steps = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`));
    throw new CollectionError(
      'COLLECTION_ENTRY_INVALID',
      `value${steps.join('')} is ${what}, which JSON cannot represent`,
    );
  };
  const part = (step: string | number, one: unknown): string => {
    path.push(step);
    const text = write(one);
    path.pop();
    return text;
  };
  const write = (one: unknown): string => {
    if (typeof one === 'number' && !Number.isFinite(one)) refuse(String(one));
    if (Object.is(one, -0)) return '-0';
    if (one === null || ['string', 'number', 'boolean'].includes(typeof one))
      return JSON.stringify(one);
    if (typeof one !== 'object') return refuse(one === undefined ? 'undefined' : `a ${typeof one}`);
    if (path.length === depthMax)
      throw new CollectionError(
        'COLLECTION_ENTRY_INVALID',
        `the value contains itself, or has more than ${depthMax} levels`,
      );
    if (!isPlain(one)) refuse(`an instance of ${one.constructor?.name || 'a class'}`);
    const symbols = Object.getOwnPropertySymbols(one);
    if (symbols.some((symbol) => Object.prototype.propertyIsEnumerable.call(one, symbol)))
      refuse('an object with a symbol as a key');
    const fields = Object.entries(one);
    if (Array.isArray(one)) {
      if (fields.length !== one.length || fields.some(([name], at) => name !== String(at)))
        refuse('a list with holes or named fields');
      return `[${fields.map(([, element], at) => part(at, element)).join()}]`;
    }
    if (isSorted) fields.sort(([a], [b]) => (a < b ? -1 : 1));
    return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${part(name, field)}`).join()}}`;
  };
  return write(value);
}

/** Also accepts plain objects from another realm, such as an iframe, which has its own prototypes. */
function isPlain(one: object): boolean {
  const prototype = Object.getPrototypeOf(one);
  if (Array.isArray(one)) return Array.isArray(prototype);
  return prototype === null || Object.hasOwn(prototype, 'isPrototypeOf');
}
