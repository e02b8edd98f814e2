/** Converts between a stored key, and the key as users write it: `COLLECTION:ID`, with JSON for an id with parts. */
import { DefinitionMistake } from './checks.ts';
import { escaped, separator, unescaped } from './keys.ts';
import type { DefinitionOutline } from './outline.ts';
import { type IdRules, idRules, prefixKey } from './row-ids.ts';

export type KeyedNames = Pick<DefinitionOutline, 'indexes' | 'counters' | 'idParts' | 'migrations'>;
type DeclaredKey = { readonly id: string; readonly hasParts: boolean; readonly rules: IdRules };

/** Null unless the key begins with the name of a collection or a counter. */
function declaredKey(
  { indexes, counters = [], idParts = {} }: KeyedNames,
  key: string,
): DeclaredKey | null {
  const [, name = '', id = ''] = /^([^:]*):(.+)$/s.exec(key) ?? [];
  if (!Object.hasOwn(indexes, name) && !counters.includes(name)) return null;
  const parts = Object.hasOwn(idParts, name) ? idParts[name] : undefined;
  return { id, hasParts: parts !== undefined, rules: idRules(name, parts) };
}

function unlessMalformed(convert: () => string): string | null {
  try {
    return convert();
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof DefinitionMistake) return null;
    throw error;
  }
}

/** The stored key if the text after the colon is an id as the user knows it. Null if it cannot be one. */
export function keyOfId(outline: KeyedNames, key: string): string | null {
  const declared = declaredKey(outline, key);
  if (declared === null) return null;
  const { id, hasParts, rules } = declared;
  return unlessMalformed(() => rules.keyOf(rules.textOf(hasParts ? JSON.parse(id) : id)));
}

export function isRowKey(outline: KeyedNames, key: string): boolean {
  return declaredKey(outline, key)?.rules.textOfKey(key) != null;
}

/**
 * `accounts:INV/2027/1` becomes `accounts:INV%2F2027%2F1`. A stored key stays as it is, so `accounts:a%2Fb`
 * means the id `a/b`. If that has no row, look at {@link keyOfId} before you report it as absent.
 */
export function storedKey(outline: KeyedNames, key: string): string {
  const isJson = /^[^:]*:\[.*\]$/s.test(key) && declaredKey(outline, key)?.hasParts;
  return isRowKey(outline, key) && !isJson ? key : (keyOfId(outline, key) ?? key);
}

/** The reverse of {@link storedKey}. It keeps a key whose plain form would mean another row. */
export function userKey(outline: KeyedNames, key: string): string {
  const declared = declaredKey(outline, key);
  const text = declared?.rules.textOfKey(key);
  if (declared === null || text == null) return key;
  const id = declared.hasParts ? JSON.stringify(declared.rules.idOf(text)) : text;
  const plain = key.slice(0, -declared.id.length) + id;
  return storedKey(outline, plain) === key ? plain : key;
}

/** The stored form of `NAME:TEXT/`, where TEXT is a group or a first part, and of `NAME:` with parts in JSON. */
export function storedPrefix({ idParts = {} }: KeyedNames, prefix: string): string {
  const [, name = '', text = ''] = /^([^:]*):(.*)$/s.exec(prefix) ?? [];
  const ofParts =
    Object.hasOwn(idParts, name) &&
    unlessMalformed(() => prefixKey(name, idParts[name]!, JSON.parse(text)));
  if (ofParts) return ofParts;
  const first = text.slice(0, -1);
  const isStored = !text.endsWith(separator) || escaped(unescaped(first)) === first;
  return isStored ? prefix : `${name}:${escaped(first)}${separator}`;
}
