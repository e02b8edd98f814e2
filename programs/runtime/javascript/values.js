// Checks the keys and values of a table, and writes them as JSON with sorted fields. Each part of a value is
// read once, so what is checked is what is stored. `encoder/encoder.c` takes the usual cases, and leaves the
// others, and all flaws, to the code here.
import { classOf } from './show.js';

const { parse, stringify } = JSON;
const { getPrototypeOf, keys, prototype: objectPrototype } = Object;
const { isArray, prototype: arrayPrototype } = Array;
const { ownKeys } = Reflect;

// As in protocol/table/row.ts.
export const keyBytesMax = 200;
const valueBytesMax = 16_384;
const depthMax = 32;
const numberMax = 2 ** 53 - 1;
/** The names of a path that a message shows. */
const pathLengthMax = 8;

/** Returns the JSON of a value, or undefined if it declines. */
let encode;

export function setEncoder(compiled) {
  encode = compiled;
}

/** Those of `shortcuts.js`, which only a program with transactions has. */
let decode = () => undefined;
let jsonWithin = decode;

export function setShortcuts(shortcuts) {
  ({ decode, jsonWithin } = shortcuts);
}

/** Parses JSON that the host or `textOf` has written. */
export const parseStored = (text) => decode(text) ?? parse(text);

/** A part of a value that would not be read back as it is. It is not an Error, which would record a stack. */
export class Flaw {
  constructor(what, advice) {
    this.what = what;
    this.advice = advice;
    this.path = [];
  }

  toString() {
    const place =
      this.path.length === 0 ? '' : ` at ${this.path.slice(0, pathLengthMax).join('.')}`;
    return `${this.what}${place}${this.advice ? `: ${this.advice}` : ''}`;
  }
}

const adviceByClass = {
  __proto__: null,
  Date: 'use its getTime() or toISOString()',
  Map: 'use Object.fromEntries(it)',
  Set: 'use [...it]',
};

/** `encodeURI` writes three characters for each byte outside ASCII. */
function isLonger(text, bytes) {
  if (text.length > bytes) return true;
  const wide = text.match(/[\u0080-\uffff]+/g)?.join('') ?? '';
  return text.length - wide.length + encodeURI(wide).length / 3 > bytes;
}

/** The JSON of a key, or null if it is not a valid key. */
export function keyText(key) {
  if (typeof key !== 'string' || key === '') return null;
  return (
    jsonWithin(key, keyBytesMax) ??
    encode(key, keyBytesMax, 0, null, null) ??
    (key.isWellFormed() && !isLonger(key, keyBytesMax) ? stringify(key) : null)
  );
}

function scalarText(value) {
  if (typeof value === 'string') {
    if (value.isWellFormed()) return stringify(value);
    throw new Flaw('half a character');
  }
  if (typeof value === 'number') {
    if (value <= numberMax && value >= -numberMax) return `${value}`;
    throw new Flaw(Number.isFinite(value) ? `${value}, a number beyond 2^53 - 1` : `${value}`);
  }
  if (typeof value === 'boolean' || value === null) return `${value}`;
  throw new Flaw(value === undefined ? 'undefined' : `a ${typeof value}`);
}

/** The names of fields as JSON, with their colons. Rows have few different names. */
const labels = { __proto__: null };

function written(value, depth) {
  if (typeof value !== 'object' || value === null) return scalarText(value);
  if (depth === depthMax) throw new Flaw(`more than ${depthMax} levels`);
  const prototype = getPrototypeOf(value);
  const isList = isArray(value);
  const isPlain = isList
    ? prototype === arrayPrototype
    : prototype === objectPrototype || prototype === null;
  if (!isPlain) {
    const name = value.constructor?.name || classOf(value);
    throw new Flaw(`an instance of ${name}`, adviceByClass[name] ?? 'convert it to plain data');
  }
  const all = ownKeys(value);
  let text = '';
  let name;
  try {
    if (isList) {
      const { length } = value;
      for (name = 0; name < length; name++)
        text += (name === 0 ? '' : ',') + written(value[name], depth + 1);
      // An array's own keys are its indexes, `length`, and then any others.
      name = all[length + 1];
      if (name !== undefined) throw new Flaw('a named field of an array', 'use [...it]');
      return '[' + text + ']';
    }
    const names = keys(value).sort();
    if (all.length !== names.length) {
      name = firstMissing(all, names);
      throw new Flaw('a field that is not enumerable or is named by a symbol');
    }
    for (let at = 0; at < names.length; at++) {
      name = names[at];
      const part = value[name];
      if (part === undefined) continue;
      const label = (labels[name] ??= scalarText(name) + ':');
      const isSmall = typeof part === 'number' && (part | 0) === part;
      text += (text === '' ? '{' : ',') + label + (isSmall ? part : written(part, depth + 1));
    }
    return text === '' ? '{}' : text + '}';
  } catch (thrown) {
    if (thrown instanceof Flaw) thrown.path.unshift(String(name).toWellFormed());
    throw thrown;
  }
}

const firstMissing = (all, names) => all.find((name) => !names.includes(name));

const rowLimits = { bytesMax: valueBytesMax, depth: 0 };

/**
 * @param limits - Its `depth` counts the levels that will be around the value.
 * @throws Flaw
 */
export function textOf(value, limits) {
  const quick = limits === undefined ? jsonWithin(value, valueBytesMax) : undefined;
  if (quick !== undefined) return quick;
  const { bytesMax, depth } = limits ?? rowLimits;
  const compiled = encode(value, bytesMax, depthMax - depth, objectPrototype, arrayPrototype);
  if (compiled !== undefined) return compiled;
  const text = written(value, depth);
  if (3 * text.length > bytesMax && isLonger(text, bytesMax))
    throw new Flaw(`more than ${bytesMax} bytes`);
  return text;
}

/** Like `textOf`, but throws an error that has the author's source line. */
export function checkedText(value, what, limits) {
  try {
    return textOf(value, limits);
  } catch (thrown) {
    throw thrown instanceof Flaw ? new TypeError(`${what} cannot have ${thrown}`) : thrown;
  }
}
