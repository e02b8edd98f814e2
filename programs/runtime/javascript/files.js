// Runs behind the prelude in programs that take whole files: an item is a file with its path. If the
// author has a `map` alone, it returns files, and the result is their listing (node/program/output.ts).
(kit) => {
  const { parse, stringify } = JSON;
  const { fromCharCode } = String;
  const noBytes = new ArrayBuffer(0);
  /** The item of this call, and the entries that were made of it. */
  let file;
  let made;
  let isAlone;

  const latin1 = (codes) => {
    const parts = [];
    for (let at = 0; at < codes.length; at += 4096)
      parts.push(fromCharCode.apply(null, codes.subarray(at, at + 4096)));
    return parts.join('');
  };

  /** Null for what is no text. The engine has decoded UTF-8 up to the first byte of 0. */
  const textOf = (decoded, bytes) => {
    const isBig = bytes[0] === 0xfe && bytes[1] === 0xff;
    if (isBig || (bytes[0] === 0xff && bytes[1] === 0xfe)) {
      const view = new DataView(bytes.buffer, bytes.byteOffset + 2);
      const codes = new Uint16Array((bytes.length - 2) >> 1);
      return latin1(codes.map((_, at) => view.getUint16(2 * at, !isBig)));
    }
    if (bytes.includes(0)) return null;
    return decoded.startsWith('\ufeff') ? decoded.slice(1) : decoded;
  };

  const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';
  const signs = Uint8Array.from(alphabet, (sign) => sign.charCodeAt(0));
  const base64 = (bytes) => {
    const { length } = bytes;
    const codes = new Uint8Array(4 * Math.ceil(length / 3));
    for (let from = 0, to = 0; from < length; from += 3) {
      const bits = (bytes[from] << 16) | (bytes[from + 1] << 8) | bytes[from + 2];
      for (let shift = 18; shift >= 0; shift -= 6) codes[to++] = signs[(bits >> shift) & 63];
    }
    return latin1(codes.fill(61, codes.length - ((3 - (length % 3)) % 3)));
  };

  const isContent = (value) => typeof value === 'string' || value instanceof Uint8Array;

  /** A line that begins with the path, so that lines sort by it. A text of the ABI ends at a 0. */
  const entryOf = ([path, content]) => {
    if (path.split('/').some((name) => /^\.{0,2}$|\p{Cc}|\p{Cs}/u.test(name)))
      throw new TypeError(`map returned the path ${stringify(path)}: expected one like a/b.txt`);
    if (!isContent(content))
      throw new TypeError(`map returned neither a text nor a Uint8Array for ${path}`);
    let bytes = content;
    if (typeof content === 'string') {
      const text = content.toWellFormed();
      const utf8 = /[^\0-\x7f]/.test(text) ? unescape(encodeURIComponent(text)) : text;
      if (!text.includes('\0')) return stringify([path, `${utf8.length} bytes`, text]);
      bytes = Uint8Array.from(utf8, (sign) => sign.charCodeAt(0));
    }
    const coded = base64(bytes);
    return stringify([path, `${coded.length} bytes, base64`, coded]);
  };

  const entriesOf = (returned) => {
    if (returned === null) return [];
    if (isContent(returned)) return [entryOf([file.path, returned])];
    if (Object.prototype.toString.call(returned) === '[object Object]')
      return Object.entries(returned).map(entryOf);
    throw new TypeError(
      'a map without a combine returns a file: a text, a Uint8Array, an object of them by their ' +
        'paths, or null. For other values, write "export function combine(…"',
    );
  };

  const pathOf = (entry) => /^\[("(?:[^"\\]|\\.)*")/.exec(entry)[1];

  const combine = (a, b) => {
    const kept = [];
    for (const entry of `${a}\n${b}`.split('\n').sort()) {
      const before = kept.at(-1);
      if (entry === before) continue;
      if (before?.startsWith(`[${pathOf(entry)}`))
        throw new Error(`map returned the path ${pathOf(entry)} for two files`);
      kept.push(entry);
    }
    return kept.join('\n');
  };

  const render = (value) => {
    const entries = value === '' ? [] : value.split('\n').map((entry) => parse(entry));
    return entries.map(([path, size, text]) => `==> ${path} (${size}) <==\n${text}\n`).join('');
  };

  return {
    ...kit,
    connect: (module) => {
      if (typeof module.map !== 'function') return kit.connect(module);
      isAlone = module.combine === undefined;
      const map = (_, parameters) => {
        const returned = module.map(file.text, parameters, file.bytes, file.path);
        if (!isAlone) return returned;
        made = entriesOf(returned);
        return null;
      };
      kit.connect({ ...module, map, combine: module.combine ?? combine });
    },
    map: (text, parameters, buffer) => {
      const item = new Uint8Array(buffer);
      const bytes = item.slice(item.indexOf(10) + 1);
      const end = text.indexOf('\n');
      const path = text.slice(text.indexOf(' ') + 1, end);
      file = { path, bytes, text: textOf(text.slice(end + 1), bytes) };
      const value = kit.map('', parameters, noBytes);
      return isAlone ? made.sort().join('\n') : value;
    },
    combine: (a, b) => (isAlone ? combine(a, b) : kit.combine(a, b)),
    render: (value, parameters) => (isAlone ? render(value) : kit.render(value, parameters)),
  };
};
