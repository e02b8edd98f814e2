/// <reference path="../../../templates/machine/source/machine.d.ts" />

type Counts = Record<string, number>;

/**
 * A replica of a counter that grows. Each replica counts its own additions, and keeps the largest count
 * that it has heard of each other one. So a `merge` may come late, twice, or not at all: `sync` repeats it.
 */
export function step(state: State, { method, value }: Message): number {
  const counts = state.get<Counts>('counts') ?? {};
  const others = state.get<Capability[]>('others') ?? [];
  if (method === 'add' && Number.isSafeInteger(value) && Number(value) > 0)
    counts[state.address] = (counts[state.address] ?? 0) + Number(value);
  else if (method === 'merge')
    for (const [replica, count] of Object.entries(value as Counts))
      counts[replica] = Math.max(counts[replica] ?? 0, count);
  else if (method === 'join' && state.isCapability(value)) state.set('others', [...others, value]);
  else if (method !== 'sync' && method !== 'tell') throw new Error('expected add COUNT, tell, sync or join REPLICA');
  if (method === 'add' || method === 'merge') state.set('counts', counts);
  if (method === 'add' || method === 'sync') for (const other of others) other.send('merge', counts);
  return Object.values(counts).reduce((sum, count) => sum + count, 0);
}
