/**
 * Passes values and parameters between the functions of `program.ts` and the network, as JSON.
 *
 * Seats compare values byte by byte, so each value is written in one way only: maps and sets in the
 * order of their keys, the fields of a class as they are declared. `anwansi program build` adds the
 * functions that the network calls, and to each class of the program two methods:
 *
 * - `__fields(visitor)` calls `visitor.field<T>(name, offset, isOptional)` for each field;
 * - `__initial()` returns a new object.
 *
 * This folder is compiled as a library: its exports are known everywhere.
 */

/** Where the host reads the message after a trap: address and length. */
export const trap_message: usize = memory.data(8);

/** What `throw` calls. A place in the library tells an author less than the functions that trapped. */
export function anwansiAbort(text: string | null, file: string | null, line: u32, column: u32): void {
  if (text != null && file != null && !file.startsWith('~lib/'))
    anwansi.stop(`${text}, ${file}:${line}:${column}`);
  unreachable();
}

export namespace anwansi {
  export function stop(text: string): void {
    const bytes = String.UTF8.encode(text);
    store<u32>(trap_message, <u32>changetype<usize>(bytes));
    store<u32>(trap_message, bytes.byteLength, 4);
    unreachable();
  }

  // What is written: bytes from `start` to `end`, with room up to `limit`.

  let start: usize = 0;
  let end: usize = 0;
  let limit: usize = 0;
  /** Indentation of what is shown to people; -1 for values, which have no spaces. */
  let depth: i32 = -1;

  /** Makes room for some bytes. */
  function reserve(length: usize): void {
    if (end + length <= limit) return;
    const size = max<usize>(2 * (limit - start), end - start + length + 256);
    const moved = heap.alloc(size);
    memory.copy(moved, start, end - start);
    end += moved - start;
    start = moved;
    limit = moved + size;
  }

  function put(byte: u32): void {
    reserve(1);
    store<u8>(end++, <u8>byte);
  }

  function putWord(word: string): void {
    for (let i = 0; i < word.length; i++) put(word.charCodeAt(i));
  }

  function putLine(): void {
    if (depth < 0) return;
    put(10);
    for (let i = 0; i < depth; i++) putWord('  ');
  }

  function open(bracket: u32): void {
    put(bracket);
    if (depth >= 0) depth += 1;
  }

  /** Before each entry between brackets. */
  function next(isFirst: bool): void {
    if (!isFirst) put(44); // ,
    putLine();
  }

  function close(bracket: u32, isEmpty: bool): void {
    if (depth >= 0) depth -= 1;
    if (!isEmpty) putLine();
    put(bracket);
  }

  function putName(name: string): void {
    putText(name);
    put(58); // :
    if (depth >= 0) put(32);
  }

  function putText(text: string): void {
    put(34); // "
    for (let i = 0; i < text.length; i++) {
      const code = text.codePointAt(i);
      if (code > 0xffff) i += 1;
      putCharacter(code);
    }
    put(34);
  }

  function putCharacter(code: u32): void {
    if (code < 32) {
      putWord('\\u00');
      put(48 + (code >> 4));
      put((code & 15) + ((code & 15) < 10 ? 48 : 87));
    } else if (code < 0x80) {
      if (code == 34 || code == 92) put(92);
      put(code);
    } else {
      // Half of a pair is no character.
      if (code >= 0xd800 && code < 0xe000) code = 0xfffd;
      if (code < 0x800) put(0xc0 | (code >> 6));
      else {
        if (code < 0x10000) put(0xe0 | (code >> 12));
        else {
          put(0xf0 | (code >> 18));
          put(0x80 | ((code >> 12) & 63));
        }
        put(0x80 | ((code >> 6) & 63));
      }
      put(0x80 | (code & 63));
    }
  }

  class FieldWriter {
    isFirst: bool = true;
    constructor(private object: usize) {}
    field<T>(name: string, offset: usize, _isOptional: bool): void {
      next(this.isFirst);
      this.isFirst = false;
      putName(name);
      write<T>(load<T>(this.object + offset));
    }
  }

  function writeMap<K, V>(map: Map<K, V>): void {
    const keys = map.keys().sort();
    open(123); // {
    for (let i = 0; i < keys.length; i++) {
      next(i == 0);
      if (isString<K>()) putName(keys[i] as string);
      else if (isInteger<K>()) putName(keys[i].toString());
      else ERROR('the keys of a Map have to be strings or integers');
      write<V>(map.get(keys[i]));
    }
    close(125, keys.length == 0);
  }

  function write<T>(value: T): void {
    if (isNullable<T>()) {
      if (changetype<usize>(value) == 0) putWord('null');
      else write<NonNullable<T>>(value as NonNullable<T>);
    } else if (isBoolean<T>()) putWord(value ? 'true' : 'false');
    else if (isInteger<T>()) putWord(value.toString());
    else if (isFloat<T>()) ERROR('a value has no floating-point numbers: their sums depend on the order');
    else if (isString<T>()) putText(value as string);
    else if (isArray<T>()) {
      open(91); // [
      for (let i = 0; i < value.length; i++) {
        next(i == 0);
        write<valueof<T>>(value[i]);
      }
      close(93, value.length == 0);
    } else if (value instanceof Map) writeMap(value);
    else if (value instanceof Set) write(value.values().sort());
    else {
      open(123);
      const writer = new FieldWriter(changetype<usize>(value));
      value.__fields(writer);
      close(125, writer.isFirst);
    }
  }

  // What is read: bytes from `at` to `stopAt`.

  let at: usize = 0;
  let stopAt: usize = 0;
  let what: string = '';

  function refuse(why: string): void {
    stop(`${what}: ${why}`);
  }

  function expected(thing: string): void {
    const found = at < stopAt ? String.UTF8.decodeUnsafe(at, min<usize>(stopAt - at, 40)) : 'its end';
    refuse(`expected ${thing}, found ${found}`);
  }

  /** The next byte that is no space; 0 at the end. */
  function peek(): u32 {
    while (at < stopAt) {
      const byte: u32 = load<u8>(at);
      if (byte != 32 && (byte < 9 || byte > 13)) return byte;
      at += 1;
    }
    return 0;
  }

  function has(byte: u32): bool {
    if (peek() != byte || at == stopAt) return false;
    at += 1;
    return true;
  }

  function need(byte: u32): void {
    if (!has(byte)) expected(String.fromCharCode(byte));
  }

  function hasWord(word: string): bool {
    peek();
    if (at + word.length > stopAt) return false;
    for (let i = 0; i < word.length; i++)
      if (load<u8>(at + i) != <u8>word.charCodeAt(i)) return false;
    at += word.length;
    return true;
  }

  /** Whether another entry comes before the closing bracket. */
  function hasNext(isFirst: bool, bracket: u32): bool {
    if (has(bracket)) return false;
    if (!isFirst) need(44);
    return true;
  }

  function readText(): string {
    if (!has(34)) expected('a text in double quotes');
    let text = '';
    let plain = at;
    while (true) {
      if (at >= stopAt) refuse('a text has no end');
      const byte: u32 = load<u8>(at);
      if (byte == 34 || byte == 92) {
        if (at > plain) text += String.UTF8.decodeUnsafe(plain, at - plain);
        at += 1;
        if (byte == 34) return text;
        text += readEscaped();
        plain = at;
      } else at += 1;
    }
  }

  /** The character behind a backslash. */
  function readEscaped(): string {
    const kind: u32 = at < stopAt ? load<u8>(at++) : 0;
    if (kind == 34 || kind == 92 || kind == 47) return String.fromCharCode(kind);
    const place = 'bfnrt'.indexOf(String.fromCharCode(kind));
    if (place >= 0) return '\b\f\n\r\t'.charAt(place);
    let code: u32 = 0;
    for (let i = 0; i < 4; i++) {
      const digit: u32 = at < stopAt ? load<u8>(at++) : 0;
      const letter = (digit | 32) - 97;
      if (kind != 117 || (digit - 48 > 9 && letter > 5)) refuse('a text has a wrong escape sequence');
      code = (code << 4) | (digit - 48 <= 9 ? digit - 48 : letter + 10);
    }
    return String.fromCharCode(code);
  }

  function readInteger<T>(): T {
    const isMinus = isSigned<T>() && has(45);
    peek();
    const first = at;
    const bits: u64 = 8 * sizeof<T>() - u64(isSigned<T>());
    const most = (u64.MAX_VALUE >> (64 - bits)) + u64(isMinus);
    let number: u64 = 0;
    while (at < stopAt && <u32>load<u8>(at) - 48 <= 9) {
      const digit = <u64>load<u8>(at) - 48;
      if (number > (most - digit) / 10) break;
      number = number * 10 + digit;
      at += 1;
    }
    const after: u32 = at < stopAt ? load<u8>(at) : 0;
    if (at == first || after - 48 <= 9 || after == 46 || (after | 32) == 101) {
      at = first - usize(isMinus);
      expected(`a whole number of type ${nameof<T>()}`);
    }
    return isMinus ? <T>(0 - number) : <T>number;
  }

  class FieldReader {
    /** The name that was read, and whether a field has it. */
    name: string = '';
    isKnown: bool = false;
    seen: string[] = [];
    constructor(private object: usize) {}
    field<T>(name: string, offset: usize, _isOptional: bool): void {
      if (this.isKnown || name != this.name) return;
      this.isKnown = true;
      if (this.seen.includes(name)) refuse(`${name} is given twice`);
      this.seen.push(name);
      store<T>(this.object + offset, read<T>());
    }
  }

  /** Tells fields that are missing, and collects all names. */
  class FieldNames {
    names: string[] = [];
    constructor(private seen: string[] | null) {}
    field<T>(name: string, _offset: usize, isOptional: bool): void {
      this.names.push(name);
      const seen = this.seen;
      if (seen != null && !isOptional && !seen.includes(name)) refuse(`${name} is missing`);
    }
  }

  function readObject<T>(): T {
    // Without its constructor: that may need arguments.
    const raw = changetype<T>(__new(offsetof<T>(), idof<T>()));
    const object = raw.__initial();
    const reader = new FieldReader(changetype<usize>(object));
    need(123);
    for (let isFirst = true; hasNext(isFirst, 125); isFirst = false) {
      reader.name = readText();
      reader.isKnown = false;
      need(58);
      object.__fields(reader);
      if (reader.isKnown) continue;
      const known = new FieldNames(null);
      object.__fields(known);
      refuse(`unknown name ${reader.name}; expected ${known.names.length > 0 ? known.names.join(', ') : 'none'}`);
    }
    object.__fields(new FieldNames(reader.seen));
    return object;
  }

  function readMap<K, V>(map: Map<K, V>): void {
    need(123);
    for (let isFirst = true; hasNext(isFirst, 125); isFirst = false) {
      if (isString<K>()) {
        const key = readText();
        need(58);
        map.set(key as K, read<V>());
      } else {
        need(34);
        const key = readInteger<K>();
        need(34);
        need(58);
        map.set(key, read<V>());
      }
    }
  }

  function readSet<K>(set: Set<K>): void {
    need(91);
    for (let isFirst = true; hasNext(isFirst, 93); isFirst = false) set.add(read<K>());
  }

  function read<T>(): T {
    if (isNullable<T>()) return hasWord('null') ? changetype<T>(0) : (read<NonNullable<T>>() as T);
    if (isBoolean<T>()) {
      if (hasWord('true')) return <T>true;
      if (!hasWord('false')) expected('true or false');
      return <T>false;
    }
    if (isInteger<T>()) return readInteger<T>();
    if (isFloat<T>()) ERROR('parameters have no floating-point numbers: take a text, or a whole number');
    if (isString<T>()) return readText() as T;
    if (isArray<T>()) {
      const list = instantiate<T>();
      need(91);
      for (let isFirst = true; hasNext(isFirst, 93); isFirst = false) list.push(read<valueof<T>>());
      return list;
    }
    if (changetype<T>(0) instanceof Map) {
      const map = instantiate<T>();
      readMap(map);
      return map;
    }
    if (changetype<T>(0) instanceof Set) {
      const set = instantiate<T>();
      readSet(set);
      return set;
    }
    return readObject<T>();
  }

  function readAll<T>(text: usize, length: usize, name: string): T {
    at = text;
    stopAt = text + length;
    what = name;
    const value = read<T>();
    if (peek() != 0) expected('its end');
    return value;
  }

  // What the functions consist of that the network calls.

  /** The parameters of a program that has none. */
  export class None {
    __initial(): None {
      return this;
    }
    __fields<V>(_visitor: V): void {}
  }

  /** No parameters at all are read as `{}`. */
  export function parameters<T>(text: usize, length: u32): T {
    const none = '{}';
    if (length > 0) return readAll<T>(text, length, 'parameters');
    return readAll<T>(changetype<usize>(String.UTF8.encode(none)), 2, 'parameters');
  }

  /**
   * An item as a text, without its last line end, as bytes, or as the number of one that the program
   * generates.
   */
  export function item<T>(start: usize, length: u32): T {
    if (isString<T>()) {
      const isEnded = length > 0 && load<u8>(start + length - 1) == 10;
      return String.UTF8.decodeUnsafe(start, length - u32(isEnded)) as T;
    }
    if (isInteger<T>()) return <T>load<u64>(start);
    const bytes = new Uint8Array(length);
    memory.copy(bytes.dataStart, start, length);
    return bytes as T;
  }

  export function take<T>(value: usize, length: u32): T {
    return readAll<T>(value, length, 'value');
  }

  export function give<T>(value: T): u64 {
    start = end = limit = 0;
    write<T>(value);
    return (u64(start) << 32) | u64(end - start);
  }

  export function text(text: string): u64 {
    const bytes = String.UTF8.encode(text);
    return (u64(changetype<usize>(bytes)) << 32) | u64(bytes.byteLength);
  }

  /** A value as people read it: a text as it is, everything else as JSON in lines. */
  export function show<T>(value: T): u64 {
    if (isString<T>()) return text(value as string);
    depth = 0;
    return give<T>(value);
  }

  export function number(index: u64): u64 {
    const bytes = heap.alloc(8);
    store<u64>(bytes, index);
    return (u64(bytes) << 32) | 8;
  }
}
