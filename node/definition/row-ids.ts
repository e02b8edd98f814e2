/**
 * The ids of a collection's rows. An id is a string, or a list of *parts* if the collection declares `idParts`.
 *
 * The library works with an id's *text*, which for a string is the string itself. The text of a list has a
 * separator after its first part, so rows with the same first part lie in one partition, in the order of the others.
 */
import { demand } from './checks.ts';
import { escaped, idOfKey, rowKey, separator, sortText, unescaped } from './keys.ts';
import type { IdPartType, RowId } from './types.ts';

export type IdParts = readonly (string | number)[];

export type IdRules = {
  /** Throws for an id of another form. */
  readonly textOf: (id: unknown) => string;
  readonly idOf: (text: string) => RowId;
  readonly keyOf: (text: string) => string;
  /** Null unless `keyOf` gives this key for an id. */
  readonly textOfKey: (key: string) => string | null;
};

const idPartCountMax = 8;

export function checkIdParts(collection: string, types: readonly IdPartType[]): void {
  const isValid =
    Array.isArray(types) &&
    types.length >= 2 &&
    types.length <= idPartCountMax &&
    types.every((type) => type === 'string' || type === 'number');
  demand(
    isValid,
    `the idParts of ${collection} must list 2 to ${idPartCountMax} times 'string' or 'number'`,
  );
}

function beginsLike(types: readonly IdPartType[], parts: unknown): parts is IdParts {
  const hasType = (part: unknown, at: number): boolean =>
    types[at] === 'number' ? Number.isSafeInteger(part) : typeof part === types[at];
  return Array.isArray(parts) && [...parts].every(hasType);
}

function partsText([first, ...rest]: IdParts): string {
  return escaped(`${first}`) + separator + rest.map(sortText).join(' ');
}

function partOf(text: string, type: IdPartType): string | number {
  if (type === 'number') return text[0] === '-' ? Number(text.slice(1)) - 2 ** 53 : Number(text);
  if (!text.includes('!')) return text;
  return text.replace(/!(..)/g, (_, digits) => String.fromCharCode(Number.parseInt(digits, 16)));
}

function partsOf([firstType, ...types]: readonly IdPartType[], text: string): IdParts {
  const end = text.indexOf(separator);
  const first = unescaped(text.slice(0, end));
  const rest = text.slice(end + 1).split(' ');
  return [
    firstType === 'number' ? Number(first) : first,
    ...types.map((type, at) => partOf(rest[at] ?? '', type)),
  ];
}

/** The start of the keys of all rows whose ids begin with some parts. */
export function prefixKey(name: string, types: readonly IdPartType[], prefix: unknown): string {
  const isPrefix = beginsLike(types, prefix) && prefix.length > 0 && prefix.length < types.length;
  demand(isPrefix, `a prefix of ${name} has some, but not all, of the parts [${types.join(', ')}]`);
  return `${name}:${partsText(prefix)}${prefix.length > 1 ? ' ' : ''}`;
}

/** Returns the id of the key that continues `prefixKey` with a text, or null. A list cannot afford to parse whole keys. */
export function idAfter(types: readonly IdPartType[], prefix: IdParts, text: string): RowId | null {
  const id = [...prefix];
  for (const one of text.split(' ')) {
    const type = types[id.length];
    const part = partOf(one, type!);
    const isPlain = type === 'string' && !/[^"-\uffff]/.test(one);
    const isPart = type === 'string' || Number.isSafeInteger(part);
    if (!isPlain && !(isPart && sortText(part) === one)) return null;
    id.push(part);
  }
  return id.length === types.length ? id : null;
}

export function idRules(name: string, types?: readonly IdPartType[]): IdRules {
  if (types === undefined)
    return {
      textOf: (id) => id as string,
      idOf: (text) => text,
      keyOf: (text) => rowKey(name, text),
      textOfKey: (key) => idOfKey(name, key),
    };
  return {
    textOf: (id) => {
      const isId = beginsLike(types, id) && id.length === types.length;
      demand(isId, `the id of a row of ${name} must be [${types.join(', ')}], with whole numbers`);
      return partsText(id);
    },
    idOf: (text) => partsOf(types, text),
    keyOf: (text) => `${name}:${text}`,
    textOfKey: (key) => {
      if (!key.startsWith(`${name}:`)) return null;
      const text = key.slice(name.length + 1);
      const parts = partsOf(types, text);
      return beginsLike(types, parts) && partsText(parts) === text ? text : null;
    },
  };
}
