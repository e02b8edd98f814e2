/** Reads JSON alike in every process. */

/**
 * As `JSON.parse`. That of Node 24 can take a name with an escape for another that the process has
 * seen: after `{"a\\":1}` it reads `{"a\n":1}` as the same. A node that was restarted would come to
 * another state than its peers.
 * @throws SyntaxError
 */
export function parseJson(text: string): unknown {
  const value = JSON.parse(text);
  if (!text.includes('\\')) return value;
  const places = namePlaces(text);
  const names = places.map(([start, end]) => text.slice(start, end));
  if (!names.some((name) => name.includes('\\'))) return value;
  const pieces = places.map(([start], at) => `${text.slice(places[at - 1]?.[1], start)}"n${at}"`);
  const numbered = JSON.parse(pieces.join('') + text.slice(places.at(-1)![1]));
  return withNames(
    numbered,
    names.map((name) => JSON.parse(name)),
  );
}

/** Where the names of fields begin and end in valid JSON. */
function namePlaces(text: string): readonly (readonly [number, number])[] {
  const places: [number, number][] = [];
  const colon = /\s*:/y;
  for (let quote = text.indexOf('"'); quote >= 0; ) {
    const end = textEnd(text, quote);
    colon.lastIndex = end;
    if (colon.test(text)) places.push([quote, end]);
    quote = text.indexOf('"', end);
  }
  return places;
}

/** Where the text that begins at a quote ends: behind its closing quote. */
export function textEnd(json: string, quote: number): number {
  let at = quote + 1;
  while (at < json.length && json[at] !== '"') at += json[at] === '\\' ? 2 : 1;
  return at + 1;
}

/** Without recursion: nobody has checked the depth yet. */
function withNames(numbered: unknown, names: readonly string[]): unknown {
  const top = [numbered];
  const open: object[] = [top];
  for (let holder = open.pop(); holder !== undefined; holder = open.pop())
    for (const [place, part] of Object.entries(holder)) {
      if (typeof part !== 'object' || part === null) continue;
      const named = ([name, one]: [string, unknown]) => [names[Number(name.slice(1))], one];
      const value = Array.isArray(part)
        ? part
        : Object.fromEntries(Object.entries(part).map(named));
      Object.defineProperty(holder, place, { value });
      open.push(value);
    }
  return top[0];
}
