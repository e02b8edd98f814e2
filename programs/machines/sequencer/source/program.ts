/// <reference path="../../../templates/machine/source/machine.d.ts" />

const isId = (text: unknown): boolean => typeof text === 'string' && /^[0-9a-f]{64}$/.test(text);

/** Orders the cuts of collections: the first id that is proposed for a number keeps it, and is the answer. */
export function step(state: State, { method, value }: Message): string {
  const { collection, number, id } = Object(value);
  if (method !== 'cut' || !isId(collection) || !isId(id) || !Number.isSafeInteger(number))
    throw new Error('expected cut {collection, number, id}');
  if (number !== 1 && state.get(`${collection}/${number - 1}`) === undefined)
    throw new Error('the cut before it is missing');
  const decided = state.get<string>(`${collection}/${number}`);
  if (decided === undefined) state.set(`${collection}/${number}`, id);
  return decided ?? id;
}
