/// <reference path="../../../templates/machine/source/machine.d.ts" />

/**
 * An article after `publish {text, counter}`; otherwise the counter of its reads. A read writes nothing
 * here and does not wait for the counter, which may be slow or suspended, and then is late or counts less.
 */
export function step(state: State, message: Message): unknown {
  const { method, value } = message;
  if (method === 'count') return state.set('reads', (state.get<number>('reads') ?? 0) + 1);
  if (method === 'publish' && state.isCapability(Object(value).counter)) return state.set('article', value);
  const article = state.get<{ text: string; counter: Capability }>('article');
  if (method !== 'read' || !article) throw new Error('expected publish {text, counter}, then read');
  article.counter.send('count');
  return article.text;
}
