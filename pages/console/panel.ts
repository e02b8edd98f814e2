/** Helpers that the machine and table panels share. */
import type { Page } from '../../node/client/http/http.ts';
import { arrange, element, visible } from '../elements.ts';
import { failureText } from './labels.ts';

/** Returns a function that refreshes a panel. One refresh runs at a time, and at most one is queued. */
export function lookingAt(
  isSupported: () => boolean,
  details: HTMLElement,
  show: () => Promise<void>,
): () => void {
  let looking = Promise.resolve();
  let isQueued = false;
  const look = (): void => {
    if (isQueued || !isSupported()) return;
    isQueued = true;
    looking = looking.then(() => {
      isQueued = false;
      return show().catch((error: unknown) =>
        renew(details, [element('p', {}, failureText(error))]),
      );
    });
  };
  addEventListener('hashchange', look);
  return look;
}

/** Replaces an element's children. Unchanged children are kept, with their focus and selection. */
export function renew(parent: HTMLElement, children: readonly HTMLElement[]): void {
  const old = [...parent.children] as HTMLElement[];
  const focused = parent.querySelector<HTMLAnchorElement>('a:focus')?.hash;
  arrange(
    parent,
    children.map((child, at) => (old[at]?.isEqualNode(child) ? old[at] : child)),
  );
  [...parent.querySelectorAll('a')]
    .find(({ hash }) => hash === focused)
    ?.focus({ preventScroll: true });
}

export function listed<T>(
  title: string,
  { data, next }: Page<T>,
  row: (one: T) => readonly [HTMLElement, string],
): readonly HTMLElement[] {
  if (data.length === 0) return [];
  const rows = data.map(row).map(([head, rest]) => element('li', {}, head, ` ${visible(rest)}`));
  if (next !== null) rows.push(element('li', { className: 'hint' }, 'And more.'));
  return [element('h3', {}, title), element('ul', { ariaLabel: title }, ...rows)];
}
