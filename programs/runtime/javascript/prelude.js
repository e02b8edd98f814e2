// Runs in every program that is written in JavaScript, before the author's code: between the bytes
// of the ABI and the author's functions. `node/authoring/javascript/` calls what it returns.
(() => {
  const { parse, stringify } = JSON;
  const { defineProperty, getPrototypeOf, keys } = Object;
  const { isArray } = Array;
  const { isFinite: isReal, isSafeInteger } = Number;
  const { fromCodePoint } = String;
  const plainPrototypes = [Object.prototype, Array.prototype, null];

  // What differs from machine to machine, or from call to call, does not exist.

  /** The first use of something that programs lack. It fails the call even if it was caught. */
  let refused = null;
  const refuse = (message, Kind = Error) => {
    const error = new Kind(message);
    refused ??= error;
    throw error;
  };
  const define = (holder, name, value) =>
    defineProperty(holder, name, { value, writable: true, configurable: true });

  Math.random = () =>
    refuse(
      'there is no Math.random, since every machine has to get the same result: ' +
        'compute numbers from a parameter',
    );
  const noClock = () => refuse('there is no clock, only new Date(time) and Date.parse(text)');
  const { Date: KnownDate } = globalThis;
  KnownDate.now = noClock;
  globalThis.Date = new Proxy(KnownDate, {
    apply: noClock,
    construct: (target, given, type) =>
      given.length === 0 ? noClock() : Reflect.construct(target, given, type),
  });
  KnownDate.prototype.constructor = Date;

  /** The engine would ignore locales and options. `skipped` are the arguments before them. */
  const withoutLocales = ({ prototype }, name, skipped = 0, isHarmless = () => false) => {
    const method = prototype[name];
    define(prototype, name, function (...given) {
      const [locales, options] = given.slice(skipped);
      if (options !== undefined || (locales !== undefined && !isHarmless(locales)))
        refuse(`${name} takes no locales or options here, since there is no Intl`, RangeError);
      return method.apply(this, given);
    });
  };
  for (const Type of [Number, BigInt, Date, Array, getPrototypeOf(Uint8Array)])
    withoutLocales(Type, 'toLocaleString');
  for (const name of ['toLocaleDateString', 'toLocaleTimeString']) withoutLocales(Date, name);
  withoutLocales(String, 'localeCompare', 1);
  // Only these languages have letter cases of their own.
  for (const name of ['toLocaleLowerCase', 'toLocaleUpperCase'])
    withoutLocales(String, name, 0, (locales) => !/^(tr|az|lt|el|hy)\b/i.test(locales));

  for (const name of [..."123456789&+`'_"].map((sign) => `$${sign}`).concat('lastMatch'))
    defineProperty(RegExp, name, {
      get: () => refuse(`there is no RegExp.${name}: use what exec or match returns`),
      configurable: true,
    });

  if (typeof TextDecoder === 'function')
    globalThis.TextDecoder = class TextDecoder extends globalThis.TextDecoder {
      constructor(...given) {
        super(...given);
        if (/^(gb|big5|euc-|iso-2022|shift_)/.test(this.encoding))
          refuse(
            `this TextDecoder has no ${this.encoding}: import the one of "@exodus/bytes/encoding.js"`,
            RangeError,
          );
      }
    };

  // What libraries expect, and what has no effect on a result.

  const silent = () => {};
  const consoleNames =
    'log info warn error debug trace table dir dirxml assert clear count countReset ' +
    'group groupCollapsed groupEnd time timeLog timeEnd';
  define(globalThis, 'console', {});
  for (const name of consoleNames.split(' ')) console[name] = silent;
  define(globalThis, 'self', globalThis);
  define(Error, 'captureStackTrace', silent);

  const absent = [
    [/^(fetch|XMLHttpRequest|WebSocket|EventSource)$/, 'a program has no network'],
    [/^(set|clear)(Timeout|Interval|Immediate)$|^queueMicrotask$/, 'a program has no timers'],
    [/^(crypto|performance)$/, 'a program has no randomness and no clock'],
    [/^(process|require|module|exports|Buffer|global|__dirname|__filename)$/, 'this is not Node'],
    [/^(window|document|navigator|localStorage|alert)$/, 'this is not a web page'],
    [/^Intl$/, 'a program has no data of locales'],
  ];
  const whyAbsent = (name) => absent.find(([names]) => names.test(name))?.[1] ?? '';
  /** Globals that the script needs and that do not exist, until it defines them itself. */
  const forbidden = new Set();
  const forbid = (name) => {
    forbidden.add(name);
    defineProperty(globalThis, name, {
      get: () => refuse(`'${name}' is not defined`, ReferenceError),
      set: (value) => {
        forbidden.delete(name);
        define(globalThis, name, value);
      },
      configurable: true,
    });
  };

  // Messages about exceptions, with places in the author's files.

  /**
   * What the build says: `entry`, `takesRows`, and the `places` of each script. Those are its files,
   * and of each of its parts the line and column, and the file and the line there.
   */
  let setting;
  const frameCountMax = 3;

  const placeOf = (script, line, column) => {
    const { files, pieces = [] } = setting.places[script] ?? {};
    let [atLine, atColumn, file, fromLine] = [0, 0, -1, 0];
    let place = '';
    for (let at = 0; at < pieces.length; at += 4) {
      if (pieces[at] > 0) atColumn = 0;
      atLine += pieces[at];
      atColumn += pieces[at + 1];
      if (atLine > line || (atLine === line && atColumn > column)) break;
      file += pieces[at + 2];
      fromLine += pieces[at + 3];
      if (fromLine === 0) place = files[file];
      else place = atLine === line ? `${files[file]}:${fromLine}` : '';
    }
    return place;
  };
  /** `in count (program.ts:3), called by map (program.ts:12)`; empty outside of their code. */
  const placesOf = (stack) => {
    const frames = [];
    for (const line of `${stack}`.split('\n')) {
      const [, name, script, row, column] =
        /^\s*at (?:(.*) \()?(\w+\.js):(\d+)(?::(\d+))?\)?$/.exec(line) ?? [];
      if (row === undefined || frames.length === frameCountMax) continue;
      const place = placeOf(script, row - 1, (column ?? 1) - 1);
      if (place === '') continue;
      frames.push(name && name !== '<anonymous>' ? `${name} (${place})` : place);
    }
    return frames.length === 0 ? '' : `in ${frames.join(', called by ')}`;
  };
  const shown = (value) => {
    try {
      return stringify(value) ?? String(value);
    } catch {
      return String(value);
    }
  };
  const explain = (thrown) => {
    if (!(thrown instanceof Error))
      return `the program threw ${shown(thrown)}; throw new Error(text) tells the line as well`;
    const { name, message, stack } = thrown;
    const missing = name === 'ReferenceError' && /^'?(\w+)'? is not defined/.exec(message)?.[1];
    const hint = missing && whyAbsent(missing);
    const places = placesOf(stack);
    return `${name}: ${message}${hint ? ` (${hint})` : ''}${places === '' ? '' : `, ${places}`}`;
  };

  // Values as text. Equal values are equal bytes: names are in one order, whatever order they came in.

  /** Arrays and objects inside each other, at most. The engine needs some stack for each. */
  const nestingMax = 200;
  /** Names of a path that a message shows. */
  const pathLengthMax = 8;
  const instead = {
    Promise: 'a program cannot wait, so leave async and await out',
    Map: 'return Object.fromEntries(it), or use an object',
    Set: 'return [...it].sort(), or use an object',
    BigInt: 'return String(it), and read it with BigInt(it)',
  };
  const kindOf = (value) => Object.prototype.toString.call(value).slice(8, -1);
  /** The author's module. */
  let program;
  /** @param source - The name of the function that returned it, for messages. */
  const textOf = (given, source, indent) => {
    const names = [];
    const holders = [];
    const wrong = (what, advice) => {
      const { fileName, lineNumber, columnNumber } = program[source] ?? {};
      const place = placeOf(fileName, lineNumber - 1, columnNumber - 1);
      const path = names.slice(0, pathLengthMax).join('.');
      throw new TypeError(
        `${source}${place && ` (${place})`} returned ${what}${path && ` at ${path}`}` +
          (advice ? `: ${advice}` : ''),
      );
    };
    const wrongKind = (kind) =>
      wrong(
        `a ${kind}`,
        instead[kind] ?? (/Array$/.test(kind) ? 'return [...it]' : 'return plain data'),
      );
    const plain = (value) => {
      if (value === null) return null;
      if (typeof value !== 'object') {
        if (typeof value === 'number' && !isReal(value))
          wrong(String(value), 'a number has to be finite');
        if (typeof value === 'bigint') wrongKind('BigInt');
        if (typeof value === 'function' || typeof value === 'symbol') wrongKind(typeof value);
        return value;
      }
      if (!plainPrototypes.includes(getPrototypeOf(value))) {
        const kind = kindOf(value);
        if (typeof value.toJSON === 'function') return plain(value.toJSON());
        if (/^(Number|String|Boolean)$/.test(kind)) return plain(value.valueOf());
        if (!/^(Object|Array)$/.test(kind)) wrongKind(kind);
      }
      if (holders.includes(value)) wrong('an object that contains itself');
      if (holders.length === nestingMax)
        wrong(`more than ${nestingMax} arrays or objects inside each other`);
      holders.push(value);
      const copy = isArray(value) ? [] : { __proto__: null };
      for (const name of isArray(value) ? value.keys() : keys(value).sort()) {
        names.push(name);
        copy[name] = plain(value[name]);
        names.pop();
      }
      holders.pop();
      return copy;
    };
    if (given === undefined) wrong('nothing', 'return a value, or null if there is none');
    return stringify(plain(given), undefined, indent);
  };
  /** The empty text is the value of what has none. */
  const valueText = (value, source) => (value === null ? '' : textOf(value, source));
  const valueIn = (text) => (text === '' ? null : parse(text));
  const parametersOf = (text) => (text === '' ? {} : parse(text));

  /** Text of UTF-8. The engine does that itself, but only up to the first byte of 0. */
  const decode = (bytes) => {
    const parts = [];
    for (let at = 0; at < bytes.length; ) {
      const first = bytes[at++];
      const more = first < 0x80 ? 0 : first < 0xc0 ? -1 : first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3;
      let code = more <= 0 ? first : first & (0x3f >> more);
      let left = more;
      for (; left > 0 && (bytes[at] & 0xc0) === 0x80; left--)
        code = (code << 6) | (bytes[at++] & 0x3f);
      const isSurrogate = code >= 0xd800 && code < 0xe000;
      const isWrong = left !== 0 || code < leastCodes[more] || code > 0x10ffff || isSurrogate;
      parts.push(isWrong ? '\ufffd' : fromCodePoint(code));
    }
    return parts.join('');
  };
  /** The least character that needs as many further bytes. */
  const leastCodes = [0, 0x80, 0x800, 0x10000];

  const escapes = { t: '\t', n: '\n' };
  const cellsOf = (line) =>
    line.includes('\\')
      ? line.split('\t').map((cell) => cell.replace(/\\(.)/g, (_, sign) => escapes[sign] ?? sign))
      : line.split('\t');
  /** The rows of an item whose first line has the titles. A cell without a title has its number. */
  const rowsOf = (text) => {
    const lines = text.split('\n');
    const titles = cellsOf(lines[0]);
    const rows = [];
    for (let at = 1; at < lines.length; at++) {
      if (lines[at] === '') continue;
      const cells = cellsOf(lines[at]);
      // Without a prototype, so that any title is a name like the others.
      const row = { __proto__: null };
      for (let column = 0; column < titles.length; column++)
        row[titles[column]] = cells[column] ?? '';
      for (let column = titles.length; column < cells.length; column++)
        if (cells[column] !== '') row[column + 1] ??= cells[column];
      rows.push(row);
    }
    return rows;
  };

  /** Takes the author's module. */
  const connect = (module) => {
    program = module;
    refused = null;
    const { entry } = setting;
    for (const name of ['map', 'combine', 'render', 'count']) {
      const value = program[name];
      const isOptional = name === 'render' || name === 'count';
      if (typeof value === 'function' || (value === undefined && isOptional)) continue;
      const others = keys(program).join(' and ') || 'nothing';
      throw new TypeError(
        value === undefined
          ? `${entry} exports no function ${name}, but ${others}: write "export function ${name}(…"`
          : `${entry} exports ${name}, which is not a function but ${shown(value)}`,
      );
    }
  };
  /** What an author's function returned, unless it went on without something that it lacks. */
  const checked = (value) => {
    if (refused === null) return value;
    throw new Error(`a catch hid this: ${explain(refused)}`);
  };

  return {
    // The functions of the ABI.
    map: (text, parameters, buffer) => {
      const { map, count } = program;
      const given = parametersOf(parameters);
      if (count) return valueText(checked(map(Number(text), given)), 'map');
      const bytes = new Uint8Array(buffer);
      const whole = bytes.includes(0) ? decode(bytes) : text;
      // So that `split` returns the lines, and no empty one behind them.
      const lines = whole.endsWith('\n') ? whole.slice(0, -1) : whole;
      const item = setting.takesRows ? rowsOf(lines) : lines;
      if (setting.takesRows && item.length === 0) return '';
      return valueText(checked(map(item, given, bytes)), 'map');
    },
    combine: (a, b) => {
      const { combine } = program;
      return valueText(checked(combine(parse(a), parse(b))), 'combine');
    },
    render: (value, parameters) => {
      const { render } = program;
      const given = valueIn(value);
      const made = render ? checked(render(given, parametersOf(parameters))) : given;
      if (typeof made !== 'string') return made === null ? '' : textOf(made, 'render', 2);
      if (made.includes('\0')) throw new TypeError('render returned a text with a character 0');
      return made.toWellFormed();
    },
    count: (parameters) => {
      const { count } = program;
      const items = checked(count(parametersOf(parameters)));
      if (isSafeInteger(items) && items >= 0) return items;
      throw new TypeError(`count returned ${shown(items)}: expected a whole number from 0`);
    },
    explain,
    where: () => placesOf(new Error().stack),

    // For the build.
    prepare: (given) => {
      setting = parse(given);
      for (const name of setting.needed) if (!(name in globalThis)) forbid(name);
    },
    connect,
    generates: () => program.count !== undefined,
    hidden: () => (refused === null ? '' : explain(refused)),
    missing: (given) => {
      const names = parse(given).filter((name) => forbidden.has(name) || !(name in globalThis));
      return stringify(Object.fromEntries(names.map((name) => [name, whyAbsent(name)])));
    },
  };
})();
