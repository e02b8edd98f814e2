/**
 * Converts between a `bigint` and its *stored form*, `{"$bigint":"-123"}`, which is plain JSON.
 *
 * Such an object means a number only at a *place* where the value's schema has a `bigint`, so other data keeps its
 * meaning. A reply has no schema. It says with `hasBigints` that all of it is such a place.
 */
import { demand, isPlain } from './checks.ts';

/**
 * Each call pays for the memory of its program. A build therefore defines `omitsBigints` if the author's code cannot
 * make one, and the bundler drops what only the other branches use. It needs that test written out in each place.
 */
export type BuildFlags = { readonly omitsBigints?: boolean };

export type StoredBigint = { readonly $bigint: string };

/** Where a value can have a `bigint`. `placesOf` in `shapes.ts` finds them, and returns null if there are none. */
export type BigintPlaces = {
  /** `mixed` if the value can also be a string, a number or of an unknown type. */
  readonly here: 'alone' | 'mixed' | null;
  readonly fields: ReadonlyMap<string, BigintPlaces | null>;
  /** For the items of an array, and for all other fields. */
  readonly rest: BigintPlaces | null;
};

export const everywhere: BigintPlaces = {
  here: 'mixed',
  fields: new Map(),
  get rest() {
    return everywhere;
  },
};

/** The cost of parsing grows with the square of the length. */
const digitCountMax = 999;
const digitsPattern = /^(?:0|-?[1-9]\d{0,998})$/;
/** As in protocol/table/row.ts. It also ends the walk of a circular value. */
const depthMax = 32;

export function digitsOf(value: bigint): string {
  const text = `${value}`;
  const count = value < 0 ? text.length - 1 : text.length;
  demand(count <= digitCountMax, 'a bigint can have at most 999 digits');
  return text;
}

const isDigits = (text: unknown): text is string =>
  typeof text === 'string' && digitsPattern.test(text);

/** The name of an object's only field, as JSON sees it. */
function soleName(value: unknown): string {
  const names = isPlain(value) ? Object.keys(value).filter((one) => value[one] !== undefined) : [];
  return names.length === 1 ? names[0]! : '';
}

export const isStoredBigint = (value: unknown): value is StoredBigint =>
  isDigits((value as StoredBigint | null)?.$bigint) && soleName(value) === '$bigint';

type PlaceChange = (part: unknown, places: BigintPlaces) => unknown;

/** Copies only the arrays and objects that change. */
function changed(value: unknown, places: BigintPlaces, change: PlaceChange, depth = 0): unknown {
  const own = places.here === null ? value : change(value, places);
  if (own !== value || typeof value !== 'object') return own;
  const isList = Array.isArray(value);
  if (!isList && !isPlain(value)) return value;
  demand(depth < depthMax, 'a value can have at most 32 levels');
  const { fields, rest } = places;
  const parts = value as Record<string, unknown>;
  let copy = parts;
  for (const name of rest === null ? fields.keys() : Object.keys(parts)) {
    const inner = fields.has(name) ? fields.get(name) : rest;
    if (!inner) continue;
    const part = parts[name];
    const next = changed(part, inner, change, depth + 1);
    if (next === part) continue;
    if (copy === parts) copy = (isList ? value.slice() : { ...parts }) as typeof parts;
    copy[name] = next;
  }
  return copy;
}

function storedPart(part: unknown): unknown {
  if (typeof part === 'bigint') return { $bigint: digitsOf(part) };
  demand(!isStoredBigint(part), 'an object { $bigint } would be read back as a bigint');
  return part;
}

const revivedPart = (part: unknown): unknown =>
  isStoredBigint(part) ? BigInt(part.$bigint) : part;

/** Leaves a `bigint` at any other place to the checks of JSON, which reject it. */
export const toStored = (value: unknown, places: BigintPlaces | null): unknown =>
  (globalThis as BuildFlags).omitsBigints || places === null
    ? value
    : changed(value, places, storedPart);

export const fromStored = (value: unknown, places: BigintPlaces | null): unknown =>
  (globalThis as BuildFlags).omitsBigints || places === null
    ? value
    : changed(value, places, revivedPart);

/** For files and command lines. Returns the stored form, taking digits and whole numbers where only a `bigint` fits. */
export function fromDigits(value: unknown, places: BigintPlaces | null): unknown {
  const change: PlaceChange = (part, { here }) => {
    const isWhole = here === 'alone' && (isDigits(part) || Number.isSafeInteger(part));
    return isWhole || typeof part === 'bigint' ? { $bigint: `${part}` } : part;
  };
  return places === null ? value : changed(value, places, change);
}

/** Like `JSON.stringify`, for a value that is only shown or compared. */
export const storedJson = (value: unknown): string =>
  JSON.stringify(value, (_, part) => (typeof part === 'bigint' ? { $bigint: `${part}` } : part));

/** What a program returns for a call. */
export type StoredReply = { readonly reply: unknown; readonly hasBigints?: true | undefined };

/** Renames the field of an object that looks like the stored form, with any number of `$`. */
function renamed(part: unknown, rename: (name: string) => string): unknown {
  const name = soleName(part);
  const digits = /^\$+bigint$/.test(name) && Object(part)[name];
  return isDigits(digits) ? { [rename(name)]: digits } : part;
}

/** Any user can have stored such an object, so it gets one more `$` instead of failing the reply. */
const escapedPart = (part: unknown): unknown =>
  typeof part === 'bigint' ? storedPart(part) : renamed(part, (name) => `$${name}`);
const unescapedPart = (part: unknown): unknown =>
  isStoredBigint(part) ? revivedPart(part) : renamed(part, (name) => name.slice(1));

/** The `reply` to put beside `hasBigints`. */
export const storedReply = (reply: unknown): unknown =>
  (globalThis as BuildFlags).omitsBigints ? reply : changed(reply, everywhere, escapedPart);

export const replyIn = ({ reply, hasBigints }: StoredReply): unknown =>
  hasBigints === true ? changed(reply, everywhere, unescapedPart) : reply;
