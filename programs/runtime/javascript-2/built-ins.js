// The engine creates a built-in function at its first use, and every message would pay for that again. A
// function in the snapshot also costs each message a little fuel, so these are only the common ones.

const common = [
  [Object, 'entries hasOwn values'],
  [Number, 'isInteger isSafeInteger'],
  [Math, 'floor max min'],
  [Function.prototype, 'apply'],
  [Array.prototype, 'every filter includes join map push slice some'],
  [Map.prototype, 'forEach get has set'],
  [RegExp.prototype, 'exec test'],
  [
    String.prototype,
    'concat includes isWellFormed padStart slice split startsWith toLowerCase toWellFormed',
  ],
];

export function createBuiltIns() {
  for (const [owner, names] of common)
    for (const name of names.split(' ')) Reflect.get(owner, name);
}
