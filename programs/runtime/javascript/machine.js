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
  const text = JSON.stringify(data ?? null, function (key) {
    // Not what `toJSON` has made of it.
    const part = this[key];
    if (part instanceof Capability) return new Placeholder(capabilities.push(part) - 1);
    if (key === '$capability' && !(this instanceof Placeholder))
      throw new TypeError('$capability cannot be the name of a field');
    if (!isKept(part) && (part !== undefined || Array.isArray(this)))
      throw new TypeError(`${describe(part)} is not plain data`);
    return part;
  });
  return { text, capabilities };
}

class Placeholder {
  constructor(at) {
    this.$capability = at;
  }
}

/** Whether JSON gives a part back as it is, and not as null, a text or an empty object. */
function isKept(part) {
  if (typeof part !== 'object')
    return typeof part === 'string' || typeof part === 'boolean' || Number.isFinite(part);
  return (
    part === null || Array.isArray(part) || plainPrototypes.includes(Object.getPrototypeOf(part))
  );
}

const plainPrototypes = [Object.prototype, null];

function describe(part) {
  if (typeof part === 'object') return `an instance of ${part.constructor?.name}`;
  return typeof part === 'number' || part === undefined ? `${part}` : `a ${typeof part}`;
}

/** Fractions are read as the nearest number that JavaScript has; whole numbers must be the same. */
function checkWholeNumbers(text) {
  for (const [token] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[\d.eE+-]+/g))
    if (/^-?\d{16,}$/.test(token) && `${Number(token)}` !== token)
      throw new RangeError(`${token} would be rounded: send it as a text`);
}

function unpack({ text, capabilities }) {
  const unused = [...capabilities];
  let isLarge = false;
  const data = JSON.parse(text, (_, part) => {
    if (typeof part === 'number' && Math.abs(part) > Number.MAX_SAFE_INTEGER) isLarge = true;
    const at = part?.$capability;
    if (at === undefined) return part;
    // Each counts once: else a sender could show one note as two.
    const capability = Number.isInteger(at) ? unused[at] : undefined;
    if (capability === undefined)
      throw new TypeError('a value names a capability that it does not have');
    unused[at] = undefined;
    return capability;
  });
  if (isLarge) checkWholeNumbers(text);
  return data;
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
    set: (key, data) => {
      if (data === undefined) throw new TypeError('undefined is not plain data: delete the entry');
      writes.set(key, pack(data));
    },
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
