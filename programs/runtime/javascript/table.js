// Runs behind the prelude in the program of a table: between the lines of protocol/table/call.ts and
// the author's `step`. All of it is paid for each message, so the usual case makes few objects.
(kit) => {
  const { parse, stringify } = JSON;
  const { getPrototypeOf, keys, prototype: plain } = Object;
  const { isArray } = Array;
  // As in protocol/table/row.ts.
  const [keyBytesMax, valueBytesMax, depthMax, numberMax] = [200, 16384, 32, 2 ** 53 - 1];

  /** A value that no table has. */
  class Flaw {
    constructor(what) {
      this.what = what;
      this.path = [];
    }

    toString() {
      return this.path.length === 0
        ? this.what
        : `${this.what} at ${this.path.slice(0, 8).join('.')}`;
    }
  }

  const isLonger = (text, bytes) =>
    text.length > bytes || encodeURI(text).replace(/%../g, '.').length > bytes;

  const quoted = (text) => {
    const json = stringify(text);
    // Half a character is escaped.
    if (json.length > text.length + 2 && !text.isWellFormed()) throw new Flaw('half a character');
    return json;
  };

  /** Names of fields as JSON, with their colon: rows have few. */
  const labels = { __proto__: null };
  let isSorted = false;

  const written = (value, depth) => {
    if (typeof value !== 'object') {
      if (typeof value === 'string') return quoted(value);
      if (typeof value === 'boolean') return `${value}`;
      if (typeof value !== 'number')
        throw new Flaw(value === undefined ? 'undefined' : `a ${typeof value}`);
      if (value <= numberMax && value >= -numberMax) return `${value}`;
      throw new Flaw(Number.isFinite(value) ? `${value}, a number beyond 2^53 - 1` : `${value}`);
    }
    if (value === null) return 'null';
    if (depth === depthMax) throw new Flaw(`more than ${depthMax} levels`);
    let text = '';
    let name;
    try {
      if (getPrototypeOf(value) !== plain) {
        if (isArray(value)) {
          for (name = 0; name < value.length; name++)
            text += (name === 0 ? '' : ',') + written(value[name], depth + 1);
          return `[${text}]`;
        }
        if (typeof value.toJSON === 'function') return written(value.toJSON(), depth);
        const kind = plain.toString.call(value).slice(8, -1);
        if (kind !== 'Object') throw new Flaw(`a ${kind}`);
      }
      const names = isSorted ? keys(value).sort() : keys(value);
      for (let at = 0; at < names.length; at++) {
        name = names[at];
        const part = value[name];
        if (part === undefined) continue;
        const label = (labels[name] ??= `${quoted(name)}:`);
        const isSmall = typeof part === 'number' && (part | 0) === part;
        text += (text === '' ? '{' : ',') + label + (isSmall ? part : written(part, depth + 1));
      }
      return text === '' ? '{}' : text + '}';
    } catch (thrown) {
      if (thrown instanceof Flaw && name !== undefined) thrown.path.unshift(name);
      throw thrown;
    }
  };

  /** @throws Flaw */
  const textOf = (value) => {
    const text = written(value, 0);
    if (3 * text.length > valueBytesMax && isLonger(text, valueBytesMax))
      throw new Flaw(`more than ${valueBytesMax} bytes`);
    return text;
  };

  /** The author's step, the lines of the answer, and why the message at hand is refused. */
  let step;
  let answer;
  let refusal = null;
  /** Ends a step. It is no Error, which would record its stack. */
  const stop = { message: 'the message is refused' };

  const refuse = (reason = 'refused') => {
    refusal ??= `${reason}`;
    throw stop;
  };

  const send = (to, message) => {
    if (
      typeof to !== 'string' ||
      to === '' ||
      !to.isWellFormed() ||
      (3 * to.length > keyBytesMax && isLonger(to, keyBytesMax))
    )
      refuse(`cannot send: a key is a text of 1 to ${keyBytesMax} bytes`);
    try {
      answer.push('>[' + stringify(to) + ',' + textOf(message) + ']');
    } catch (thrown) {
      if (thrown instanceof Flaw) refuse(`cannot send ${thrown}`);
      throw thrown;
    }
  };

  const advice = {
    undefined: ': return the row, or null to delete it',
    'a Promise': ': a step cannot wait, so leave async and await out',
  };
  const errorOf = (thrown) =>
    thrown instanceof Flaw ? `step returned ${thrown}${advice[thrown] ?? ''}` : kit.explain(thrown);

  const render = (text) => {
    if (!text.startsWith('{"table":'))
      return '{"refuse":"this is the program of a table, not of a machine: use anwansi table create"}';
    const start = text.indexOf('\n');
    const { table, writer, timeMs, round } = parse(text.slice(0, start));
    const from = { writer, key: null };
    const context = { table, key: '', from, timeMs, round, send, refuse };
    // One list for all lines: `key, row` and `from, message`, with 1 before a message and 0 before a row.
    const given = parse(
      text
        .slice(start + 2)
        .replaceAll(']\n=[', ',0,')
        .replaceAll(']\n[', ',1,') || '[]',
    );
    /** Needed only to undo a step. */
    let lines;
    answer = [];
    for (let at = 0; at < given.length; ) {
      const first = at;
      const key = given[at];
      let row = given[at + 1];
      /** The row after its last accepted message. A step may have changed the object since. */
      let saved = null;
      at += 3;
      for (let isLast = false; !isLast; at += 3) {
        isLast = given[at + 2] !== 1;
        context.key = key;
        from.key = round === 1 ? null : given[at];
        const length = answer.length;
        try {
          const next = step(row, given[at + 1], context);
          if (refusal === null) {
            // The next step gets what it would get from the host, in a call of its own.
            isSorted = !isLast;
            saved = textOf(next);
            isSorted = false;
          }
        } catch (thrown) {
          if (refusal === null) {
            answer.push(`?${stringify([given[at], errorOf(thrown)])}`, '');
            return answer.join('\n');
          }
        }
        if (refusal !== null) {
          answer.length = length;
          answer.push(`!${stringify([given[at], refusal])}`);
          refusal = null;
          lines ??= text.split('\n');
          saved ??= lines[1 + first / 3].slice(stringify(key).length + 3, -1);
        }
        if (!isLast) row = parse(saved);
      }
      answer.push('=' + saved);
    }
    if (kit.hidden() !== '') throw new Error(`a catch hid this: ${kit.hidden()}`);
    answer.push('');
    return answer.join('\n');
  };

  const map = () => {
    throw new Error('this is the program of a table: use anwansi table create');
  };

  return {
    ...kit,
    render,
    connect: (module) => {
      step = module.step;
      kit.connect({ map, combine: map });
    },
  };
};
