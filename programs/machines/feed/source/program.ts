/// <reference path="../../../templates/machine/source/machine.d.ts" />

type Rows = Record<string, { value: unknown; version: number }>;
type Change = { since: number; version: number; rows: Rows };
type Subscriber = { to: Capability; untilMs: number };

/** Demand ends unless it is renewed. */
const leaseMs = 10_000;

/**
 * Rows with subscribers: a source that takes `set {key, value}`, or after `follow SOURCE` a view of another.
 * A change names the versions that it leads from and to. A view drops one that is old or leaves a gap, and
 * each `renew` asks for all that it lacks.
 */
export function step(state: State, { method, context, value, timeMs }: Message): void {
  const { version, rows } = state.get<Change>('held') ?? { version: 0, rows: {} };
  const source = state.get<Capability>('source');
  const subscribers = (state.get<Subscriber[]>('subscribers') ?? []).filter(({ untilMs }) => untilMs > timeMs);
  const apply = (change: Change): void => {
    if (change.since > version || change.version <= version) return;
    state.set('held', { version: change.version, rows: { ...rows, ...change.rows } });
    for (const { to } of subscribers) to.send('changed', change);
  };
  const { key, value: written, to, since } = Object(value);
  if (context === 'source') apply(value as Change);
  else if (method === 'set' && !source && typeof key === 'string')
    apply({ since: version, version: version + 1, rows: { [key]: { value: written, version: version + 1 } } });
  else if (method === 'follow' && state.isCapability(value) && version === 0) state.set('source', value);
  else if (method === 'renew' && source) source.send('subscribe', { to: state.capability('source'), since: version });
  else if (method === 'subscribe' && state.isCapability(to) && Number.isSafeInteger(since)) {
    state.set('subscribers', [...subscribers.filter((one) => one.to.to !== to.to), { to, untilMs: timeMs + leaseMs }]);
    const newer = Object.entries(rows).filter(([, row]) => row.version > since);
    if (version > since) to.send('changed', { since, version, rows: Object.fromEntries(newer) });
  } else throw new Error('expected set {key, value}, subscribe {to, since}, follow SOURCE or renew');
}
