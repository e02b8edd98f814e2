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

/** Copies text, and marks the button for a moment. Pages without HTTPS have no `navigator.clipboard`. */
export function copyText(text: string, button: HTMLElement): void {
  const fill = (event: ClipboardEvent): void => {
    event.preventDefault();
    event.clipboardData?.setData('text/plain', text);
  };
  document.addEventListener('copy', fill);
  button.classList.toggle('copied', document.execCommand('copy'));
  document.removeEventListener('copy', fill);
  setTimeout(() => button.classList.remove('copied'), 1_500);
}
