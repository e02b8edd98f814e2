/** Finds mistakes in the use of the library. */

/** A mistake in the code that uses the library. */
export class DefinitionMistake extends TypeError {
  readonly code = 'USAGE';
}

export function demand(isMet: boolean, message: string): asserts isMet {
  if (!isMet) throw new DefinitionMistake(message);
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export const isPlain = (value: unknown): value is Record<string, unknown> =>
  isRecord(value) && [Object.prototype, null].includes(Object.getPrototypeOf(value));

export function hasOnly(
  value: unknown,
  names: readonly string[],
): value is Record<string, unknown> {
  if (!isRecord(value)) return false;
  for (const name in value) if (!names.includes(name)) return false;
  return true;
}

/** A misspelled field could be a safeguard, so none is ignored. */
export function checkFields(owner: string, given: unknown, names: readonly string[]): void {
  if (hasOnly(given, names)) return;
  const other = Object.keys(isRecord(given) ? given : {}).find((name) => !names.includes(name));
  const found = other === undefined ? '' : `, but not "${other}"`;
  throw new DefinitionMistake(`${owner} takes { ${names.join(', ')} }${found}`);
}

export function checkSchema(owner: string, schema: unknown): void {
  const isSchema = Object(schema)['~standard']?.version === 1;
  demand(isSchema, `${owner} needs a Standard Schema, such as one of Valibot or Zod`);
}

/** An argument such as `{ merge: true }` must not be ignored. Null and undefined count as absent. */
export function checkSurplus(count: number, name: string, given: readonly unknown[]): void {
  // As in `ids.map(db.accounts.get)`, which also passes an index and the array.
  const [item, index, array] = given;
  const isCallback = given.length === 3 && Array.isArray(array) && array[index as number] === item;
  if ((count === 1 && isCallback) || given.slice(count).every((one) => one == null)) return;
  const expected = count === 1 ? '1 argument' : `${count} arguments`;
  throw new DefinitionMistake(`${name} takes ${expected}, but got ${given.length}`);
}

/** Wraps a function, so that it throws for more than `count` arguments. */
export function taking<First, Second, Result>(
  count: 0 | 1 | 2,
  name: string,
  call: (first: First, second: Second) => Result,
): (first?: First, second?: Second) => Result {
  return (...given) => {
    if (given.length > count) checkSurplus(count, name, given);
    return call(given[0] as First, given[1] as Second);
  };
}
