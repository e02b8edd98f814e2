// Runs behind the prelude in a table's program that exports `transact`: between the ABI of
// spec/protocol/transactions.md and the author's function. Each call has a fresh copy of this state.
(kit, read) => {
  const { parse, stringify } = JSON;
  const { assign, getPrototypeOf, prototype: plain, values } = Object;
  const { isArray } = Array;
  // As in protocol/table/row.ts and protocol/table/transact/message.ts.
  const keyBytesMax = 200;
  const valueBytesMax = 16384;
  const numberMax = 2 ** 53 - 1;
  const reasonLengthMax = 200;
  /** The host's limit is higher, because the message's own deletions can hide rows. */
  const rangeRowsMax = 1000;
  const logLengthMax = 4096;
  /** Only `anwansi:requests` writes these rows, so that no other code can revive a used request. */
  const markerPrefix = 'signed-request/';
  const reservedReason = `keys that begin with ${markerPrefix} are reserved for signed requests`;
  /** Requests read the oldest markers, so large ones would make others pay. */
  const signedReplyBytesMax = 1024;

  let transact;
  let separator;
  /** The message's writes, as JSON by key. */
  const writes = new Map();
  /** An Error that was created where the message was refused or has failed. */
  let ending = null;
  let refusal = null;
  let log = '';
  /** The output of a message that `anwansi:requests` has ended, whatever the program does afterward. */
  let finalOutput = null;

  /** `encodeURI` writes three characters for each byte outside ASCII. */
  const isLonger = (text, bytes) => {
    if (3 * text.length <= bytes || text.length > bytes) return text.length > bytes;
    const wide = text.match(/[\u0080-\uffff]+/g)?.join('') ?? '';
    return text.length - wide.length + encodeURI(wide).length / 3 > bytes;
  };

  const shown = (value) => {
    try {
      return (value instanceof Error ? undefined : stringify(value)) ?? String(value);
    } catch {
      return String(value);
    }
  };

  const checkedKey = (key, what = 'a key') => {
    if (typeof key === 'string' && key !== '' && key.isWellFormed() && !isLonger(key, keyBytesMax))
      return key;
    throw new TypeError(`${what} must be a string of 1 to ${keyBytesMax} bytes, not ${shown(key)}`);
  };

  const writableKey = (key) => {
    if (!checkedKey(key).startsWith(markerPrefix)) return key;
    throw new TypeError(reservedReason);
  };

  /** What JSON would silently change, or null. */
  const flawOf = (value, isOptional) => {
    if (typeof value === 'number')
      return value <= numberMax && value >= -numberMax ? null : `the number ${value}`;
    if (typeof value === 'string') return value.isWellFormed() ? null : 'half a character';
    if (typeof value === 'boolean' || value === null) return null;
    if (value === undefined) return isOptional ? null : 'undefined';
    if (typeof value !== 'object') return `a ${typeof value}`;
    if (getPrototypeOf(value) === plain || isArray(value)) return null;
    const kind = plain.toString.call(value).slice(8, -1);
    return kind === 'Object' ? null : `a ${kind}`;
  };

  /** Whether JSON is certain to keep a value, without the cost of a function call for each field. */
  const isSimple = (value, depth) => {
    const isList = isArray(value);
    if (depth === 0 || (isList ? value.includes(undefined) : getPrototypeOf(value) !== plain))
      return false;
    for (const part of isList ? value : values(value)) {
      if (typeof part === 'number') {
        if (!(part <= numberMax && part >= -numberMax)) return false;
      } else if (typeof part === 'object') {
        if (part !== null && !isSimple(part, depth - 1)) return false;
      } else if (typeof part !== 'string' && typeof part !== 'boolean' && part !== undefined)
        return false;
    }
    return true;
  };

  const textOf = (value, what, bytesMax = valueBytesMax) => {
    function check(name, part) {
      const flaw = flawOf(name) ?? flawOf(part, name !== '' && !isArray(this));
      if (flaw === null) return part;
      const advice = flaw === 'a Promise' ? ': a transaction cannot wait, so remove async' : '';
      throw new TypeError(`${what} cannot have ${flaw}${name && ` in "${name}"`}${advice}`);
    }
    const needsCheck = typeof value !== 'object' || (value !== null && !isSimple(value, 8));
    const text = needsCheck ? stringify(value, check) : stringify(value);
    // JSON escapes half a character.
    if (!needsCheck && text.includes('\\ud')) stringify(value, check);
    if (isLonger(text, bytesMax))
      throw new RangeError(`${what} can have at most ${bytesMax} bytes`);
    return text;
  };

  /** The order of UTF-8, in which `<` would put U+1F600 before U+FF5E. */
  const compareKeys = (a, b) => {
    for (let at = 0; at < a.length && at < b.length; at++)
      if (a[at] !== b[at]) return a.codePointAt(at) - b.codePointAt(at);
    return a.length - b.length;
  };

  const range = (prefix, { from = prefix, limit, ...unknown } = {}) => {
    checkedKey(prefix, 'a prefix');
    checkedKey(from, '"from"');
    for (const name in unknown) throw new TypeError(`db.range has no option "${name}"`);
    if (separator === null)
      throw new TypeError(
        'db.range needs a table that was created with a separator: create it again with --separator, or begin a test with {"separator":"/"}',
      );
    if (!prefix.includes(separator))
      throw new TypeError(`the prefix must contain the table's separator, ${stringify(separator)}`);
    if (!from.startsWith(prefix)) throw new TypeError('"from" must begin with the prefix');
    if (!Number.isInteger(limit) || limit < 1 || limit > rangeRowsMax)
      throw new RangeError(`db.range needs { limit } from 1 to ${rangeRowsMax}`);
    const own = [...writes].filter(
      ([key]) => key.startsWith(prefix) && compareKeys(key, from) >= 0,
    );
    const hidden = own.filter(([, text]) => text === 'null').length;
    let rows = parse(read(stringify([prefix, from, limit + hidden])));
    if (own.length > 0)
      rows = rows
        .filter(([key]) => !writes.has(key))
        .concat(own.filter(([, text]) => text !== 'null').map(([key, text]) => [key, parse(text)]))
        .sort((a, b) => compareKeys(a[0], b[0]))
        .slice(0, limit);
    return rows.map((row) => ({ key: row[0], value: row[1] }));
  };

  const db = {
    get: (key) => parse(writes.get(key) ?? read(stringify(checkedKey(key)))),
    set: (key, value) => void writes.set(writableKey(key), textOf(value, 'a row')),
    delete: (key) => void writes.set(writableKey(key), 'null'),
    range,
  };

  /** A refusal counts even if the program catches it. */
  const refuse = (reason = 'refused') => {
    refusal ??= `${reason}`;
    ending ??= new Error('the message is refused');
    throw ending;
  };

  const write = (...parts) => {
    if (log.length < logLengthMax)
      log += `${parts.map((one) => (typeof one === 'string' ? one : shown(one))).join(' ')}\n`;
  };
  for (const name of ['log', 'info', 'warn', 'error', 'debug']) console[name] = write;

  /** The prelude describes an error as its name, its message and its place. */
  const describe = (fields) => kit.explain(assign(new Error(), fields));

  /** The reason is part of the outcome, so it leaves out the source line. */
  const reasonOf = (thrown) =>
    thrown instanceof Error
      ? describe({ name: thrown.name, message: thrown.message, stack: '' })
      : `the program threw ${shown(thrown)}`;

  const hiddenReason = 'a catch hid the use of something that programs lack';

  const successOf = (replyText) => {
    let output = '';
    writes.forEach((text, name) => {
      output += '=[' + stringify(name) + ',' + text + ']\n';
    });
    return output + '<' + replyText + '\n';
  };

  const end = (replyText) => {
    finalOutput = successOf(replyText);
    throw 'a signed request has ended the message';
  };

  const loggedReasonOf = (thrown) => {
    try {
      write(kit.explain(thrown));
      return reasonOf(thrown);
    } catch {
      return 'the program threw something that cannot be described';
    }
  };

  /** Runs a request's handler. Unless that returns, its writes are undone. Returns the marker's text. */
  const attempt = (signer, handle) => {
    const before = [...writes];
    let failure = hiddenReason;
    try {
      const reply = handle() ?? null;
      if (refusal === null && kit.hidden() === '')
        return `{"signer":"${signer}","reply":${textOf(reply, 'a reply', signedReplyBytesMax)}}`;
    } catch (thrown) {
      if (refusal === null) failure = loggedReasonOf(thrown);
    }
    const reason = (refusal ?? failure).slice(0, reasonLengthMax).toWellFormed();
    const outcome = refusal === null ? { signer, failed: reason } : { signer, refused: reason };
    refusal = null;
    writes.clear();
    for (const [key, text] of before) writes.set(key, text);
    return stringify(outcome);
  };

  let hasRequest = false;
  /** Gives `anwansi:requests` access to the markers. */
  db[Symbol.for('anwansi:requests')] = () => {
    if (refusal !== null) throw ending;
    if (hasRequest) throw new Error('a message can have only one signed request');
    if (separator !== '/')
      throw new TypeError(
        'signed requests need a table with the separator /: create it again with --separator /, or begin a test with {"separator":"/"}',
      );
    hasRequest = true;
    return {
      remove: (marker) => writes.set(marker, 'null'),
      check: (body) => textOf(body, 'a body'),
      repeat: (outcome) => {
        writes.clear();
        end(stringify({ ...outcome, repeated: true }));
      },
      run: (marker, signer, handle) => {
        const text = attempt(signer, handle);
        writes.set(marker, text);
        end(text);
      },
    };
  };

  const run = (input) => {
    const { table, key, writer, owners, timeMs, createdMs, message, ...more } = parse(input);
    separator = more.separator;
    const context = { table, key, from: { writer }, owners, timeMs, createdMs, refuse };
    try {
      const reply = transact(message, db, context);
      if (finalOutput !== null) return finalOutput;
      if (refusal === null)
        return kit.hidden() === ''
          ? successOf(textOf(reply ?? null, 'a reply'))
          : `?${stringify(hiddenReason)}\n`;
    } catch (thrown) {
      if (finalOutput !== null) return finalOutput;
      ending ??= thrown;
      if (refusal === null) return `?${stringify(reasonOf(thrown))}\n`;
    }
    return `!${stringify(refusal)}\n`;
  };

  const notAJob = () => {
    throw new Error('this is the program of a table: use anwansi table create');
  };

  return {
    ...kit,
    transact: run,
    log: () => log.slice(0, logLengthMax).replaceAll('\0', ' ').toWellFormed(),
    where: () =>
      ending instanceof Error
        ? describe({ name: '', message: '', stack: ending.stack }).slice(': , '.length)
        : kit.hidden() || kit.where(),
    connect: (module) => {
      if (typeof module.transact !== 'function')
        throw new TypeError(`the export transact is not a function, but ${shown(module.transact)}`);
      transact = module.transact;
      log = '';
      // A batch for each row passes over markers. What another row sends must not vanish.
      const step = (row, message, context) => {
        if (!context.key.startsWith(markerPrefix)) return module.step(row, message, context);
        return context.round === 1 ? row : context.refuse(reservedReason);
      };
      kit.connect({ map: notAJob, combine: notAJob, step });
    },
  };
};
