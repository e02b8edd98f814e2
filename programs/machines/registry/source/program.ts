/// <reference path="../../../templates/machine/source/machine.d.ts" />

type Listing = { service: unknown; version: number };
type Watcher = { to: Capability; untilMs: number };

/** A subscription ends unless it is renewed, so that those of the departed make room. */
const leaseMs = 3_600_000;
const watcherCountMax = 16;

/**
 * Names for services: capabilities, or any JSON around them. Whoever registers a name gets the
 * capability to `set` it. Watchers are told the version, as is each renewal, so a notice that is lost
 * or repeated does no harm. Names that are not here are looked up in the parent, if there is one.
 */
export function step(state: State, message: Message): unknown {
  const { method, context, value, timeMs } = message;
  const watchersOf = (name: string) =>
    (state.get<Watcher[]>(`watchers/${name}`) ?? []).filter(({ untilMs }) => untilMs > timeMs);
  const list = (name: string, service: unknown): number => {
    const version = (state.get<Listing>(`name/${name}`)?.version ?? 0) + 1;
    state.set(`name/${name}`, { service, version });
    checkCopies(state, `name/${name}`);
    // By a step of its own: in one batch with the answer, a revoked watcher would make that fail.
    if (watchersOf(name).length > 0) state.capability('notify').send('notify', { name, version });
    return version;
  };
  if (context.startsWith('name/')) return list(context.slice('name/'.length), value);
  if (context === 'owner' && method === 'parent' && state.isCapability(value)) {
    state.set('parent', value);
    return checkCopies(state, 'parent');
  }
  const { name, service = null, to } = Object(value);
  if (typeof name !== 'string' || !/^[a-z0-9.-]{1,48}$/.test(name))
    throw new Error('expected {name} of small letters, digits, . and -');
  const listing = state.get<Listing>(`name/${name}`);
  if (context === 'notify') {
    for (const watcher of watchersOf(name)) watcher.to.send('changed', value);
    return null;
  }
  if (method === 'register') {
    const reply = message.takeReply();
    if (listing || !reply) throw new Error(listing ? 'the name is taken' : 'expected a reply');
    list(name, service);
    return reply.send('answer', state.capability(`name/${name}`, { tag: `name/${name}`, methods: ['set'] }));
  }
  if (method === 'lookup') {
    const parent = listing ? undefined : state.get<Capability>('parent');
    return parent ? parent.send('lookup', { name }, { reply: message.takeReply() }) : listing?.service;
  }
  if (method !== 'watch' || !state.isCapability(to))
    throw new Error('expected register {name, service}, lookup {name} or watch {name, to}');
  const others = watchersOf(name).filter((one) => one.to.to !== to.to);
  if (others.length >= watcherCountMax) throw new Error('too many watchers');
  state.set(`watchers/${name}`, [...others, { to, untilMs: timeMs + leaseMs }]);
  checkCopies(state, `watchers/${name}`);
  return listing?.version ?? 0;
}

function checkCopies(state: State, key: string): void {
  if (state.capabilitiesIn(key).some(({ use }) => use !== 'many'))
    throw new Error('expected capabilities that have copies');
}
