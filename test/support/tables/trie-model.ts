/** Table format 2 from its definition in spec/protocol/trie.md, top down, and tables to test it with. */
import { createHash } from 'node:crypto';
import { hash } from '../../../protocol/crypto/hash.ts';
import type { Stream } from '../../../protocol/crypto/stream.ts';
import { TrieNode, trieOf } from '../../../protocol/table/trie/node.ts';
import { grains, pathQuery, spanQuery, TrieView } from '../../../protocol/table/trie/view.ts';
import { encodeWitness, rowOfLine, witnessOf } from '../../../protocol/table/trie/witness.ts';

export type Separator = string | null;
/** The fields of each value must be in canonical order. */
export type AnyRows = ReadonlyMap<string, unknown>;

const sha256 = (...parts: readonly Uint8Array[]): Buffer =>
  createHash('sha256').update(Buffer.concat(parts)).digest();

/** Z100, as zeros and ones. */
export function definedPath(key: string, separator: Separator): string {
  const partition = separator === null ? key : key.split(separator)[0]!;
  const rest = [...Buffer.from(key.slice(partition.length))].map((byte) => byte + 1);
  return [...hash('table-key', partition), ...rest, 0]
    .map((byte) => byte.toString(2).padStart(8, '0'))
    .join('');
}

function bigEndian(value: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  bytes.writeUIntBE(value, 0, length);
  return bytes;
}

/** Z101 to Z103. `branches` are the prefixes of all branches. */
export function definedTrie(rows: AnyRows, separator: Separator) {
  const all = [...rows].map((row) => ({
    path: definedPath(row[0], separator),
    line: Buffer.from(JSON.stringify(row)),
  }));
  const branches: string[] = [];
  const summaryOf = (under: typeof all, shared: number): Buffer => {
    const { path, line } = under[0]!;
    let bits = shared;
    while (bits < path.length && under.every((row) => row.path[bits] === path[bits])) bits++;
    const prefix = path.slice(0, bits);
    const child = (bit: string): Buffer =>
      summaryOf(
        under.filter((row) => row.path[bits] === bit),
        bits,
      );
    if (under.length > 1) branches.push(prefix);
    return Buffer.concat([
      bigEndian(bits, 2),
      Buffer.from(prefix.match(/.{1,8}/g)?.map((byte) => Number(`0b${byte.padEnd(8, '0')}`)) ?? []),
      bigEndian(under.length, 6),
      bigEndian(
        under.reduce((sum, row) => sum + row.line.length + 1, 0),
        6,
      ),
      under.length === 1
        ? sha256(Buffer.of(0x10), line)
        : sha256(Buffer.of(0x11), child('0'), child('1')),
    ]);
  };
  const text = Buffer.from(separator ?? '');
  const top = all.length === 0 ? [] : [summaryOf(all, 0)];
  const digest = sha256(Buffer.of(0x12, text.length), text, ...top);
  const depthOf = (key: string): number => {
    const path = definedPath(key, separator);
    return branches.filter((prefix) => path.startsWith(prefix)).length;
  };
  return { root: Uint8Array.of(0x01, 0x55, 0x12, 0x20, ...digest), depthOf };
}

/** The product's trie over these lines, completely in memory. */
export function viewOfLines(lines: readonly string[], separator: Separator): TrieView {
  const nodes = lines.map((line) => rowOfLine(line, separator));
  return new TrieView(separator, trieOf(nodes.sort(byPrefix)));
}

export const byPrefix = (a: TrieNode, b: TrieNode): number => (a.prefix < b.prefix ? -1 : 1);

export function viewOf(rows: AnyRows, separator: Separator): TrieView {
  return viewOfLines(
    [...rows].map((row) => JSON.stringify(row)),
    separator,
  );
}

export function witnessFor(view: TrieView, keys: readonly string[]): Uint8Array {
  return witnessOf(
    view,
    keys.map((key) => pathQuery(view.pathOf(key))),
  );
}

type WitnessCase = {
  readonly name: string;
  readonly root: Uint8Array;
  readonly witness: Uint8Array;
  readonly keys: readonly string[];
};

/** Witnesses that prove their keys, and one for each way in which a witness can fail to. */
export function witnessCases(): Readonly<Record<'honest' | 'forged', readonly WitnessCase[]>> {
  const view = viewOfLines(['["a",1]', '["b",[2,null]]', '["p/1","é"]', '["p/2",4]'], '/');
  const of = (
    name: string,
    keys: readonly string[],
    witness = witnessFor(view, keys),
    { root } = view,
  ) => ({ name, root, witness, keys });
  const [first, second, ...rest] = view.pieces(spanQuery(grains.rows));
  const stubs = [first!, second!, ...rest].map((row) => TrieNode.stub(row));
  const all = ['a', 'b', 'p/1', 'p/2'];
  const pieces = (...some: readonly TrieNode[]) => encodeWitness('/', some);
  /** The root matches, as if colluding seats had computed it. */
  const planted = (name: string, top: TrieNode | null, key = 'a') =>
    of(name, [key], pieces(...(top ? [top] : [])), new TrieView('/', top));
  const row = (line: string) => TrieNode.row(view.pathOf('a'), line);
  const stub = (changes: object) =>
    TrieNode.stub({ ...stubs[0]!, digest: stubs[0]!.digest, ...changes });
  return {
    honest: [
      of('a row', ['b']),
      of('all rows', all),
      of('absent rows', ['c', 'p', 'p/', 'p/11', 'p/3']),
      of('a repeated key', ['p/1', 'p/1']),
      planted('an empty table', null),
      planted('a single row', row('["a",1]')),
      planted('a stub beside the key', stub({}), 'c'),
    ],
    forged: [
      of('a row behind a stub', ['a'], pieces(...stubs)),
      of('an absence behind a stub', ['p/3'], pieces(TrieNode.stub(view.top!))),
      of('the line of another key', ['a'], witnessFor(view, ['a', 'b'])),
      of('an omitted row', all, pieces(second!, ...rest)),
      of('reordered lines', all, pieces(second!, first!, ...rest)),
      of('reordered stubs', ['c'], pieces(...stubs.toReversed())),
      of('a row and its stub', all, pieces(stubs[0]!, first!, second!, ...rest)),
      of('another separator', all, encodeWitness('/1', [first!, second!, ...rest])),
      of('a witness that is cut off', ['a'], witnessFor(view, ['a']).subarray(0, -1)),
      planted('a row with null', row('["a",null]')),
      planted('a value that is not canonical', row('["a",1.0]')),
      planted('a key that is not canonical', row('["\\u0061",1]')),
      planted('a line with another end', row('["a",1}')),
      planted('a line with two values', row('["a",1,2]')),
      planted('a stub without rows', stub({ rows: 0 }), 'c'),
      planted('a stub with an unused bit', stub({ bits: 263, prefix: '\x01'.repeat(33) }), 'c'),
    ],
  };
}

export function numberedRows<T>(count: number, value: T, front = 'k'): Map<string, T> {
  return new Map(Array.from({ length: count }, (_, at) => [`${front}${at}`, value]));
}

/** They include one that overlaps itself, and the longest possible one. */
export const separators: readonly Separator[] = [null, '/', '\0', '::', 'é', '\u{1f600}\u{1f600}'];

const fragments = ['a', 'b', '\0', '\x01', '\x7f', ':', '"', '\\', '\n', '\uff5e', '\u{1f600}'];

/** Short keys, of which many begin one another, equal their partition, or have an empty partition. */
export function drawOddKey({ below }: Stream, separator: Separator): string {
  const fragment = (): string =>
    below(3) === 0 ? (separator ?? '/') : fragments[below(1 + below(fragments.length))]!;
  return Array.from({ length: 1 + below(4) }, fragment).join('');
}

/**
 * A key of 200 bytes for the separator `/`, and a row that branches off its path at each bit after the
 * separator.
 */
export function deepChain(): { readonly key: string; readonly rows: AnyRows } {
  // In a path, `~` is 0x7f. These leave it at each of its bits.
  const turns = ['\x7f', '>', '^', 'n', 'v', 'z', '|', '}'];
  const key = '/'.padEnd(200, '~');
  const others = Array.from({ length: 199 }, (_, at) =>
    turns.map((turn) => key.slice(0, at + 1) + turn),
  );
  return { key, rows: new Map([key, ...others.flat()].map((one) => [one, 1])) };
}
