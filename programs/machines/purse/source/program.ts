/// <reference path="../../../templates/machine/source/machine.d.ts" />

/** Money. A note is a linear capability whose context is its worth, so there is no table of balances. */
export function step(state: State, { method, context, value }: Message): Capability | Capability[] {
  const note = (worth: number) => state.capability(`${amount(worth)}`, { use: 'linear' });
  if (context === 'owner' && method === 'issue') {
    state.set('issued', amount((state.get<number>('issued') ?? 0) + amount(value)));
    return note(amount(value));
  }
  const worth = amount(Number(context));
  if (method === 'split') return [note(amount(value)), note(worth - amount(value))];
  if (method === 'join' && state.isCapability(value)) return note(worth + amount(Number(value.context)));
  throw new Error('expected split AMOUNT or join NOTE');
}

function amount(value: unknown): number {
  if (Number.isSafeInteger(value) && (value as number) > 0) return value as number;
  throw new Error('not an amount');
}
