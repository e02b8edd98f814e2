// Bundled with every program that exports `step`: between the JSON of spec/protocol/machine.md and
// the objects of programs/template-machine/source/machine.d.ts.

/** What the one step of this instance has done. */
const [writes, sends, revokes, missing] = [new Map(), [], [], new Set()];

class Capability {
  constructor(source, { to, use, context }) {
    Object.assign(this, { source, to, use, context });
  }

  send(method, value, { reply, tokens = 0, budget = 0 } = {}) {
    // An object from a sender could describe any capability of this machine.
    if (reply != null && !(reply instanceof Capability))
      throw new TypeError('the reply is no capability');
    const amounts = { tokens: `${tokens}`, budget: `${budget}` };
    sends.push({
      to: this.source,
      method,
      value: sent(pack(value)),
      reply: reply?.source,
      ...amounts,
    });
  }

  narrow({ tag, methods, expiresMs } = {}) {
    return new Capability({ of: this.source, tag, methods, expiresMs }, this);
  }
}

const held = (shown) => new Capability({ handle: shown.handle }, shown);
const received = ({ text, capabilities }) => ({ text, capabilities: capabilities.map(held) });
const sent = ({ text, capabilities }) => ({
  text,
  capabilities: capabilities.map(({ source }) => source),
});

function pack(data) {
  const capabilities = [];
  const text = JSON.stringify(data ?? null, (_, part) => {
    if (part instanceof Capability) return { $capability: capabilities.push(part) - 1 };
    // JSON would store these as null or as an empty object.
    const isLost = part instanceof Map || part instanceof Set || part instanceof Promise;
    if (isLost || (typeof part === 'number' && !Number.isFinite(part)))
      throw new TypeError(`${part} is not plain data`);
    return part;
  });
  return { text, capabilities };
}

function unpack({ text, capabilities }) {
  const unused = [...capabilities];
  return JSON.parse(text, (_, part) => {
    const at = part?.$capability;
    if (at === undefined) return part;
    // Each counts once: else a sender could show one note as two.
    const capability = Number.isInteger(at) ? unused[at] : undefined;
    if (capability === undefined)
      throw new TypeError('a value names a capability that it does not have');
    unused[at] = undefined;
    return capability;
  });
}

function stateOf({ machine, entries }) {
  const given = new Map(entries);
  const stored = (key) => {
    if (writes.has(key)) return writes.get(key);
    if (given.has(key)) return given.get(key) && received(given.get(key));
    missing.add(key);
    throw new Error('the step is run again with this entry');
  };
  return {
    address: machine,
    get: (key) => {
      const value = stored(key);
      return value === null ? undefined : unpack(value);
    },
    set: (key, data) => void writes.set(key, pack(data)),
    delete: (key) => void writes.set(key, null),
    capabilitiesIn: (key) => stored(key)?.capabilities ?? [],
    capability: (context, { use = 'many', tag, methods, expiresMs, priority } = {}) =>
      new Capability(
        { context, use, tag, methods, expiresMs, priority },
        { to: machine, use, context },
      ),
    revoke: (tag) => void revokes.push(tag),
    isCapability: (value) => value instanceof Capability,
  };
}

function run({ step, upgrade }, input) {
  const { method, context, timeMs } = input;
  let reply = input.reply && held(input.reply);
  const takeReply = () => {
    const taken = reply;
    reply = null;
    return taken;
  };
  const message = {
    method,
    context,
    timeMs,
    takeReply,
    tokens: BigInt(input.tokens),
    value: unpack(received(input.value)),
  };
  const answer = input.upgrade ? upgrade?.(stateOf(input)) : step(stateOf(input), message);
  if (reply === null && pack(answer).capabilities.some(({ use }) => use === 'linear'))
    throw new Error('the answer needs a reply');
  reply?.send('answer', answer);
  return { writes: [...writes].map(([key, value]) => [key, value && sent(value)]), sends, revokes };
}

/** The `render` of a machine. With the parameter `explain` an exception traps, which tells its line. */
export function renderOf(program) {
  return (input, { explain }) => {
    let output;
    try {
      output = run(program, input);
    } catch (thrown) {
      if (explain && missing.size === 0) throw thrown;
      output = { refuse: String(thrown?.message ?? thrown).toWellFormed() };
    }
    // Also if the program has caught the exception of `get`.
    return JSON.stringify(missing.size > 0 ? { need: [...missing] } : output);
  };
}
