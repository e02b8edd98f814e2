/** Parses JSON identically in every process, and recognizes the values that JSON cannot represent. */

/**
 * Like `JSON.parse`. In Node 24, that function can mistake a key that contains an escape for another key
 * that the process has seen: after `{"a\\":1}`, it parses `{"a\n":1}` as the same object. A restarted
 * node would then reach a different state than its peers.
 * @throws SyntaxError
 */
export function parseJson(text: string): unknown {
  const value = JSON.parse(text);
  if (!text.includes('\\')) return value;
  const spans = nameSpans(text);
  const names = spans.map(([start, end]) => text.slice(start, end));
  if (!names.some((name) => name.includes('\\'))) return value;
  const pieces = spans.map(([start], at) => `${text.slice(spans[at - 1]?.[1], start)}"n${at}"`);
  const numbered = JSON.parse(pieces.join('') + text.slice(spans.at(-1)![1]));
  return withNames(
    numbered,
    names.map((name) => JSON.parse(name)),
  );
}

/**
 * The start and end offsets of the object keys in valid JSON. It uses no regular expression, because
 * compiling one on a nearly full stack throws a SyntaxError, as if the text were not JSON.
 */
function nameSpans(text: string): readonly (readonly [number, number])[] {
  const spans: [number, number][] = [];
  for (let quote = text.indexOf('"'); quote >= 0; ) {
    const end = textEnd(text, quote);
    let next = end;
    while (next < text.length && ' \t\n\r'.includes(text[next]!)) next++;
    if (text[next] === ':') spans.push([quote, end]);
    quote = text.indexOf('"', end);
  }
  return spans;
}

/** The offset just after the closing quote of the string that starts at `quote`. */
export function textEnd(json: string, quote: number): number {
  let at = quote + 1;
  while (at < json.length && json[at] !== '"') at += json[at] === '\\' ? 2 : 1;
  return at + 1;
}

/** Restores the keys without recursion, because the nesting depth has not been checked yet. */
function withNames(numbered: unknown, names: readonly string[]): unknown {
  const top = [numbered];
  const open: object[] = [top];
  for (let holder = open.pop(); holder !== undefined; holder = open.pop())
    for (const [key, part] of Object.entries(holder)) {
      if (typeof part !== 'object' || part === null) continue;
      const named = ([name, one]: [string, unknown]) => [names[Number(name.slice(1))], one];
      const value = Array.isArray(part)
        ? part
        : Object.fromEntries(Object.entries(part).map(named));
      Object.defineProperty(holder, key, { value });
      open.push(value);
    }
  return top[0];
}

/** Describes a value whose type JSON lacks, such as `a bigint`; otherwise null. Its parts are not checked. */
export function nonJsonType(value: unknown): string | null {
  if (typeof value === 'number') return Number.isFinite(value) ? null : String(value);
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return null;
  if (typeof value !== 'object') return value === undefined ? 'undefined' : `a ${typeof value}`;
  const prototype = Object.getPrototypeOf(value);
  if (prototype === null || Array.isArray(value)) return null;
  // Another realm, such as an iframe, has its own `Object.prototype`.
  if (Object.getPrototypeOf(prototype) === null || Object.hasOwn(prototype, 'isPrototypeOf'))
    return null;
  return `an instance of ${value.constructor?.name || 'a class'}`;
}

/** Like {@link nonJsonType}, but also describes a list or an object with fields that JSON would drop. */
export function lostInJson(value: unknown): string | null {
  const type = nonJsonType(value);
  if (type !== null || typeof value !== 'object' || value === null) return type;
  if (Array.isArray(value)) {
    const hasHoles = Array.prototype.findIndex.call(value, (_, at) => !(at in value)) >= 0;
    return hasHoles || Object.keys(value).length > value.length
      ? 'a list with holes or named fields'
      : null;
  }
  const isField = (key: symbol): boolean => Object.prototype.propertyIsEnumerable.call(value, key);
  return Object.getOwnPropertySymbols(value).some(isField)
    ? 'an object with a symbol as a key'
    : null;
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
