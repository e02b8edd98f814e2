/// <reference path="../../../templates/machine/source/machine.d.ts" />

type Step = (state: State, message: Message) => unknown;

/** Two ordinary machines. Neither knows whether it has an address of its own. */
const steps: Record<string, Step> = {
  stock(state, { method, value }) {
    const count = (state.get<number>('count') ?? 0) + (method === 'take' ? -1 : 1) * Number(value);
    if (count < 0) throw new Error('too few');
    state.set('count', count);
    return count;
  },
  shop(state, { method, context, value, takeReply }) {
    if (context.startsWith('order/')) {
      state.get<Capability | null>(context)?.send('answer', [context, method === 'failed' ? 'sold out' : value]);
      return state.delete(context);
    }
    if (method === 'supplier') return state.set('supplier', value);
    const count = (state.get<number>('count') ?? 0) + 1;
    state.set('count', count);
    state.set(`order/${count}`, takeReply());
    const reply = state.capability(`order/${count}`, { use: 'once' });
    state.get<Capability>('supplier')!.send('take', value, { reply });
  },
};

/** What an inner machine sees: its own keys, contexts and tags. */
function inner(state: State, name: string): State {
  const own = (text = '') => `${name}/${text}`;
  return {
    ...state,
    get: (key) => state.get(own(key)),
    set: (key, value) => state.set(own(key), value),
    delete: (key) => state.delete(own(key)),
    capabilitiesIn: (key) => state.capabilitiesIn(own(key)),
    capability: (context, options) => state.capability(own(context), { ...options, tag: own(options?.tag) }),
    revoke: (tag) => state.revoke(own(tag)),
  };
}

/**
 * After `become NAME` it is one of these machines. Otherwise it holds them all, and `open NAME` gives the
 * capability to one. They share an address, and so their tokens, and the batch of a step that sends to both.
 */
export function step(state: State, message: Message): unknown {
  const { method, context, value } = message;
  const alone = state.get<string>('alone');
  if (alone !== undefined) return steps[alone]!(state, message);
  const [, name, rest] = /^(\w+)\/(.*)$/s.exec(context) ?? [];
  if (name) return steps[name]!(inner(state, name), { ...message, context: rest! });
  if (typeof value !== 'string' || !Object.hasOwn(steps, value)) throw new Error('expected stock or shop');
  return method === 'become' ? state.set('alone', value) : inner(state, value).capability('owner');
}
