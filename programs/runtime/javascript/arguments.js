// Rejects arguments and options that have no meaning. Null and undefined count as absent.

/** Wraps a function so that it throws for more than `count` arguments. */
export function taking(count, name, call) {
  return (...given) => {
    if (given.length > count) checkSurplus(count, name, given);
    return call.apply(undefined, given);
  };
}

/** The check of `taking`, for functions that are called too often to pay for a wrapper. */
export function checkSurplus(count, name, given) {
  // As in `keys.map(db.get)`, which also passes an index and the array.
  const { 0: item, 1: index, 2: array } = given;
  const isCallback = given.length === 3 && Array.isArray(array) && array[index] === item;
  if ((count === 1 && isCallback) || given.slice(count).every((one) => one == null)) return;
  const expected = count === 1 ? '1 argument' : `${count} arguments`;
  throw new TypeError(`${name} takes ${expected}, but got ${given.length}`);
}

/** The options of a function, which must be among `names`. */
export function optionsOf(owner, given, names) {
  const options = given ?? {};
  if (typeof options !== 'object' || Symbol.iterator in options)
    throw new TypeError(`${owner} takes its options as { ${names.join(', ')} }`);
  for (const name in options)
    if (!names.includes(name)) throw new TypeError(`${owner} has no option "${name}"`);
  return options;
}
