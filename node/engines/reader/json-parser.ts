/**
 * Parses JSON into compact JSON text.
 *
 * Unlike `JSON.parse`, it keeps every digit of a number, reports
 * repeated keys, limits the nesting depth, and accepts Python's `NaN`, `Infinity` and `-Infinity`.
 */
import { textEnd } from '../../../protocol/json.ts';
import type { CellWriter } from './source.ts';

/** SQLite's JSON functions have the same limit. */
export const jsonDepthMax = 1_000;

const quote = 0x22;
const comma = 0x2c;
const colon = 0x3a;
const backslash = 0x5c;
const openList = 0x5b;
const closeList = 0x5d;
const open = 0x7b;
const close = 0x7d;
const number = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const words = Object.entries({
  null: 'null',
  true: 'true',
  false: 'false',
  NaN: 'null',
  Infinity: '1e999',
  '-Infinity': '-1e999',
});

/** Its methods throw a SyntaxError for invalid JSON, and a RangeError beyond `jsonDepthMax`. */
export class JsonParser {
  /** The first key that a nested object had twice. The last value of such a key is kept. */
  repeatedKey: string | null = null;
  #text = '';
  #at = 0;

  compact(text: string): string {
    this.#text = text;
    this.#at = 0;
    const value = this.#value(0);
    return Number.isNaN(this.#peek()) ? value : this.#fail();
  }

  /** Returns the keys and values of an object in turn, all as compact JSON. */
  members(text: string): readonly string[] {
    this.#text = text;
    this.#at = 1;
    return this.#members(0);
  }

  #fail(): never {
    throw new SyntaxError(`unexpected character at offset ${this.#at}`);
  }

  #peek(): number {
    for (; ; this.#at++) {
      const code = this.#text.charCodeAt(this.#at);
      if (code !== 0x20 && code !== 0x0a && code !== 0x0d && code !== 0x09) return code;
    }
  }

  #takes(code: number): boolean {
    if (this.#peek() !== code) return false;
    this.#at++;
    return true;
  }

  #value(depth: number): string {
    const code = this.#peek();
    if (code === quote) return this.#string();
    if (code === open || code === openList) {
      if (depth === jsonDepthMax) throw new RangeError('JSON is nested too deeply');
      this.#at++;
      return code === open ? this.#object(depth + 1) : this.#list(depth + 1);
    }
    const start = this.#at;
    number.lastIndex = start;
    if (number.test(this.#text)) {
      this.#at = number.lastIndex;
      return shortNumber(this.#text.slice(start, this.#at), depth > 0);
    }
    const word = words.find((pair) => this.#text.startsWith(pair[0], start)) ?? this.#fail();
    this.#at += word[0].length;
    return word[1];
  }

  #string(): string {
    const text = this.#text;
    const start = this.#at;
    for (let at = start + 1; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code === backslash || code < 0x20) break;
      if (code !== quote) continue;
      this.#at = at + 1;
      return text.slice(start, at + 1);
    }
    this.#at = textEnd(text, start);
    return JSON.stringify(JSON.parse(text.slice(start, this.#at)));
  }

  #list(depth: number): string {
    if (this.#takes(closeList)) return '[]';
    const values = [this.#value(depth)];
    while (this.#takes(comma)) values.push(this.#value(depth));
    return this.#takes(closeList) ? `[${values.join(',')}]` : this.#fail();
  }

  #members(depth: number): string[] {
    const members: string[] = [];
    if (this.#takes(close)) return members;
    do {
      members.push(this.#peek() === quote ? this.#string() : this.#fail());
      members.push(this.#takes(colon) ? this.#value(depth) : this.#fail());
    } while (this.#takes(comma));
    return this.#takes(close) ? members : this.#fail();
  }

  #object(depth: number): string {
    const members = this.#members(depth);
    let text = '';
    if (hasPlainKeys(members))
      for (let at = 0; at < members.length; at += 2)
        text += `${at === 0 ? '' : ','}${members[at]}:${members[at + 1]}`;
    else {
      const { offsets, repeatedKey } = keysOf(members);
      this.repeatedKey ??= repeatedKey;
      text = offsets.map((at) => `${members[at]}:${members[at + 1]}`).join(',');
    }
    return `{${text}}`;
  }
}

/** A quick test for small objects that `keysOf` would leave as they are. */
function hasPlainKeys(members: readonly string[]): boolean {
  if (members.length > 64) return false;
  for (let at = 0; at < members.length; at += 2) {
    if (members[at]!.charCodeAt(1) < colon) return false;
    for (let other = 0; other < at; other += 2) if (members[other] === members[at]) return false;
  }
  return true;
}

type Keys = {
  readonly names: readonly string[];
  /** Where each name last occurs among the members. */
  readonly offsets: readonly number[];
  readonly repeatedKey: string | null;
};

/** The distinct keys in JavaScript's order: integers first, and then the others as written. */
export function keysOf(members: readonly string[]): Keys {
  const offsets: Record<string, number> = Object.create(null);
  let repeatedKey: string | null = null;
  for (let at = 0; at < members.length; at += 2) {
    const name = stringOf(members[at]!);
    if (name in offsets) repeatedKey ??= name;
    offsets[name] = at;
  }
  const names = Object.keys(offsets);
  return { names, offsets: names.map((name) => offsets[name]!), repeatedKey };
}

/** Shortens `1.50` and `1e3`, unless that would lose digits or turn `1.0` into an integer. */
function shortNumber(text: string, isNested: boolean): string {
  if (!/[eE]|\.\d*0$|^-0$|^-?0\.0{6}/.test(text)) return text;
  if (/\d{16}|[\d.]{17}|\.0+$|[eE][+-]?0*([3-9]\d\d|[1-9]\d{3})/.test(text)) return text;
  const short = `${Number(text)}`;
  // An exponent would make a real of a decimal.
  const gainsExponent = !isNested && short.includes('e') && !/e/i.test(text);
  return gainsExponent || short.endsWith('Infinity') ? text : short;
}

function stringOf(json: string): string {
  return json.includes('\\') ? JSON.parse(json) : json.slice(1, -1);
}

/** Writes compact JSON as a cell. Arrays and objects stay JSON text. */
export function jsonCell(json: string, writer: CellWriter): string {
  switch (json[0]) {
    case '"':
      return writer.string(stringOf(json));
    case '{':
    case '[':
      return writer.nested(json);
    case 'n':
      return '';
    case 't':
    case 'f':
      return writer.boolean(json === 'true');
    default:
      return writer.number(json);
  }
}
