/// <reference path="../../../templates/machine/source/machine.d.ts" />

export const valueKinds: ValueKinds = {
  start: 'many',
  answer: { lost: ['string'], found: ['string'] },
  tell: 'null',
};

/** Follows the peers of a node, through the adapter of `machine listen --peers`, and counts losses. */
export function step(state: State, { method, context, value }: Message): unknown {
  let peers = state.get<string[]>('peers') ?? [];
  const losses = state.get<number>('losses') ?? 0;
  if (method === 'tell') return { connected: peers.length, losses };
  if (method === 'start' && context === 'owner') {
    if (state.get('adapter') !== undefined) throw new Error('it has started already');
    state.set('adapter', value);
  } else if (method === 'answer' && context === 'watch') {
    const { lost, found } = value as { lost: string[]; found: string[] };
    peers = [...peers.filter((peer) => !lost.includes(peer)), ...found];
    state.set('peers', peers);
    state.set('losses', losses + lost.length);
  } else throw new Error('expected start ADAPTER or tell');
  // The tokens pay for the step that gets the answer.
  const reply = state.capability('watch', { use: 'once' });
  state.get<Capability>('adapter')!.send('watch', peers, { reply, tokens: 200n });
  return null;
}
