/** Creates page elements. Strings become text nodes, so they are never interpreted as markup. */

type Child = Node | string | null;
type Properties<T> = Partial<Omit<T, 'innerHTML' | 'outerHTML' | 'style'>>;

/** Creates an element with properties and children. Null children are skipped. */
export function element<K extends keyof HTMLElementTagNameMap>(
  name: K,
  properties: Properties<HTMLElementTagNameMap[K]> = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[K] {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children.filter((child) => child !== null));
  return made;
}

export function section(title: string, ...children: readonly Child[]): HTMLElement {
  return element('section', {}, element('h2', {}, title), ...children);
}

/** Looks up an element of the page's static HTML. */
export function byId(id: string): HTMLElement {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`the page lacks #${id}`);
  return found;
}

/** Sets the rows of a list. Rows that remain are not touched, so they keep the focus. */
export function arrange(list: HTMLElement, rows: readonly HTMLElement[]): void {
  for (const row of [...list.children]) if (!rows.includes(row as HTMLElement)) row.remove();
  for (const [at, row] of rows.entries()) {
    const there = list.children[at] ?? null;
    if (there !== row) list.insertBefore(row, there);
  }
}

/** Escapes the invisible characters in untrusted text, so that they cannot mislead the reader. */
export function visible(text: string): string {
  return text.replace(
    /[^\P{C}\t\n]|[\u2028\u2029]/gu,
    (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`,
  );
}

/** `1 file`, `3 files`. */
export function count(number: number, one: string, many = `${one}s`): string {
  return `${number} ${number === 1 ? one : many}`;
}
