/** A shared counter. */
export function step(state: State, { method, value }: Message): number {
  const count = state.get<number>('count') ?? 0;
  if (method === 'add' && typeof value === 'number') state.set('count', count + value);
  else if (method === 'reset') state.delete('count');
  else if (method !== 'tell') throw new Error('expected add NUMBER, reset or tell');
  return state.get<number>('count') ?? 0;
}
