// The engine creates a built-in function at its first use, and every message would pay for that again. A
// function in the snapshot also costs each message a little fuel, so these are only the common ones.

const common = [
  [Object, 'entries hasOwn values'],
  [Number, 'isInteger isSafeInteger isFinite'],
  [Math, 'floor max min ceil round'],
  [Function.prototype, 'apply'],
  [Array.prototype, 'every filter includes join map push slice some concat flatMap'],
  [Array, 'from isArray'],
  [Map.prototype, 'forEach get has set keys values'],
  [Object.getPrototypeOf(new Map().keys()), 'next'],
  [Object.getPrototypeOf([].values()), 'next'],
  [RegExp.prototype, 'exec test'],
  [
    String.prototype,
    'concat includes isWellFormed padStart slice split startsWith toLowerCase toWellFormed',
  ],
];

export function createBuiltIns() {
  for (const [owner, names] of common)
    for (const name of names.split(' ')) Reflect.get(owner, name);
  Reflect.get(new Map().keys(), Symbol.iterator);
}
