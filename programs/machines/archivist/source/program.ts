/// <reference path="../../../templates/machine/source/machine.d.ts" />

/** Has an adapter write a file, and counts the writes that it has confirmed. */
export function step(state: State, message: Message): unknown {
  const { method, context, value, tokens } = message;
  const saved = state.get<number>('saved') ?? 0;
  if (context === 'written') return method === 'answer' ? state.set('saved', saved + 1) : null;
  if (method === 'tell') return saved;
  const { disk, name, text } = Object(value);
  if (method !== 'save' || !state.isCapability(disk)) throw new Error('expected save {disk, name, text} or tell');
  // The adapter makes the caller's tokens the budget of its answer.
  return disk.send('write', { name, text }, { reply: state.capability('written', { use: 'once' }), tokens });
}
