/** Says what became of requests whose page was closed or reloaded. Otherwise a user might pay again. */
import { useSyncExternalStore } from 'react';

let texts: Readonly<Record<string, string>> = {};
const listeners = new Set<() => void>();

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

function update(changed: typeof texts) {
  texts = changed;
  for (const listener of listeners) listener();
}

export const show = (request: string, text: string) => update({ ...texts, [request]: text });
export const clear = () => update({});

export function Notices() {
  return Object.entries(useSyncExternalStore(subscribe, () => texts)).map(([request, text]) => (
    <p key={request} className="notice" role="status">
      {text}
    </p>
  ));
}
