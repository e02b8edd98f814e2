/** Tables without a sandbox: an in-memory host, a bank program, and a reference interpreter. */

import { LocalTries } from '../../../node/program/local-tries.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { hash, sha256 } from '../../../protocol/crypto/hash.ts';
import type { Stream } from '../../../protocol/crypto/stream.ts';
import type { StepReply } from '../../../protocol/execution/step.ts';
import { blobCid, listBlob } from '../../../protocol/merkle/blob.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import type { PageLimits, TablePage } from '../../../protocol/table/encoding/page.ts';
import { patchOf, type TableOutcomeSize } from '../../../protocol/table/encoding/rounds.ts';
import type {
  GroupPart,
  PartsReply,
  PartsRequest,
  TableWork,
  TransactRequest,
  TransactRows,
  TrieRequest,
} from '../../../protocol/table/host.ts';
import { emptyTableList, pageCodec, pagesOfList } from '../../../protocol/table/legacy/page.ts';
import { runPart } from '../../../protocol/table/parts/part.ts';
import { noRecord, reusing } from '../../../protocol/table/parts/record.ts';
import type { TransactCall } from '../../../protocol/table/transact/message.ts';
import type { RowFetch } from '../../../protocol/table/transact/sequence.ts';
import { runSequence, type SequenceResult } from '../../../protocol/table/transact/sequence.ts';
import { withChanges } from '../../../protocol/table/trie/changes.ts';
import { changesIn, patchCodec } from '../../../protocol/table/trie/patch.ts';
import { allPaths } from '../../../protocol/table/trie/path.ts';
import { grains, spanQuery, type TrieQuery, TrieView } from '../../../protocol/table/trie/view.ts';
import { viewOfWitness, witnessOf } from '../../../protocol/table/trie/witness.ts';

export type Order = { cents?: number; to?: string; hops?: number; kind?: string };
export type Account = { cents: number; seen: number };
export type BatchLine = readonly [key: string, message: Order];
export type Rows = ReadonlyMap<string, Account>;
type Stepped =
  | { row: Account | null; sends: readonly BatchLine[] }
  | { refuse: string }
  | { error: string };

/**
 * The bank's step. `seen` depends on the order of all messages to a row. Only `deposit` creates cents.
 */
export function bank(
  row: Account | null,
  { cents = 0, to, hops = 0, kind }: Order,
  from: string | null,
): Stepped {
  if (kind === 'throw') return { error: 'thrown' };
  const had = row?.cents ?? 0;
  const seen = ((row?.seen ?? 0) * 31 + cents + (from?.length ?? 0) + 1) % 9_973;
  const left = (now: number): Account | null => (now === 0 ? null : { cents: now, seen });
  if (kind === 'touch') return { row: left(had), sends: [] };
  if (kind === 'deposit') return { row: left(had + cents), sends: [] };
  if (from !== null && cents === 13) return { refuse: 'unlucky' };
  if (from !== null)
    return hops > 0
      ? { row, sends: [[from, { cents, hops: hops - 1 }]] }
      : { row: left(had + cents), sends: [] };
  const paid = kind === 'close' ? had : cents;
  if (paid > had || paid === 0) return { refuse: 'not enough money' };
  return { row: left(had - paid), sends: [[to!, { cents: paid, hops }]] };
}

/** The bank, wrapped in the interface of a table program. */
export function bankProgram(input: Uint8Array): StepReply {
  const [, ...lines] = new TextDecoder().decode(input).trimEnd().split('\n');
  const out: string[] = [];
  let row: Account | null | undefined;
  for (const line of [...lines, '=["",null]']) {
    if (line[0] === '=') {
      if (row !== undefined) out.push(`=${JSON.stringify(row)}`);
      [, row] = JSON.parse(line.slice(1));
      continue;
    }
    const [from, message] = JSON.parse(line);
    const done = bank(row!, message, typeof from === 'string' ? from : null);
    if ('refuse' in done) out.push(`!${JSON.stringify([from, done.refuse])}`);
    else if ('error' in done) out.push(`?${JSON.stringify([from, done.error])}`);
    else {
      row = done.row;
      out.push(...done.sends.map((one) => `>${JSON.stringify(one)}`));
    }
  }
  return { kind: 'ok', value: utf8(`${out.join('\n')}\n`), fuel: 1_000n * BigInt(lines.length) };
}

/** A transaction that gives its key's row the message as its value. It replies with the earlier value and its input. */
export const swappingProgram: TransactCall = (input, _fuel, read) => {
  const given = JSON.parse(new TextDecoder().decode(input));
  const answer = read(utf8(JSON.stringify(given.key)));
  if (answer === null) return { kind: 'failed', class: 'trap' };
  const reply = { ...given, before: JSON.parse(new TextDecoder().decode(answer)) };
  const write = `=${JSON.stringify([given.key, given.message])}\n<${JSON.stringify(reply)}\n`;
  return { kind: 'ok', value: utf8(given.message === 'refuse' ? '!"no"\n' : write), fuel: 1_000n };
};

export const linesOf = (values: readonly unknown[]): Uint8Array =>
  utf8(values.map((one) => `${JSON.stringify(one)}\n`).join(''));

export const digestOfAnswer = (answer: Uint8Array): string => hex(sha256(answer));

/** Stores blobs and answers the requests of a transition. */
export class TableHost {
  readonly blobs = new Map([[hex(emptyTableList.cid), emptyTableList.bytes]]);
  readonly tries = new LocalTries();
  program = bankProgram;
  transaction = swappingProgram;
  /** Answers an offer of parts. `record` runs one. */
  onParts: (offer: PartsRequest, record: (part: GroupPart) => readonly string[]) => PartsReply =
    () => ({ records: [] });

  constructor() {
    this.tries.add(new TrieView(null, null));
  }

  put(bytes: Uint8Array): Uint8Array {
    const cid = blobCid(bytes);
    this.blobs.set(hex(cid), bytes);
    return cid;
  }

  get(cid: Uint8Array): Uint8Array {
    return this.blobs.get(hex(cid)) ?? new Uint8Array();
  }

  batch(
    lines: readonly unknown[] | Uint8Array,
  ): { readonly cid: Uint8Array; readonly bytes: number } | null {
    const bytes = lines instanceof Uint8Array ? lines : linesOf(lines);
    return bytes.length === 0 ? null : { cid: this.put(bytes), bytes: bytes.length };
  }

  run<T>(work: TableWork<T>): T {
    let next = work.next();
    while (!next.done) {
      const asked = next.value;
      if (asked.kind === 'write-list') {
        const { cid, bytes } = listBlob(asked.entries);
        this.blobs.set(hex(cid), bytes);
        next = work.next([cid]);
      } else if (asked.kind === 'read') next = work.next(asked.cids.map((cid) => this.get(cid)));
      else if (asked.kind === 'write') next = work.next(asked.blobs.map((blob) => this.put(blob)));
      else if (asked.kind === 'trie') next = work.next(this.#open(asked));
      else if (asked.kind === 'transact') next = work.next(this.#transact(asked));
      else if (asked.kind === 'parts') next = work.next(this.#parts(asked));
      else next = work.next(asked.kind === 'call' ? this.program(asked.input) : undefined);
    }
    return next.value;
  }

  #open({ root, queries, view }: TrieRequest): TrieView {
    if (view === undefined) return this.view(root, queries);
    view.graft(this.view(root, queries));
    return view;
  }

  #transact({ task, rows }: TransactRequest): SequenceResult {
    const call = (at: number) =>
      reusing(task.records?.[at] ?? noRecord, digestOfAnswer, this.transaction);
    return this.#withRows(runSequence(task, rows, call), rows);
  }

  #parts(request: PartsRequest): PartsReply {
    const record = ({ open }: GroupPart) => {
      const { task, rows } = this.run(open());
      const part = runPart(task, rows, () => this.transaction, digestOfAnswer);
      return this.#withRows(part, rows).records;
    };
    if (request.isRequired) return { records: request.parts.map(record) };
    return this.onParts(request, record);
  }

  #withRows<T>(sequence: Generator<RowFetch, T, void>, rows: TransactRows): T {
    for (let next = sequence.next(); ; next = sequence.next()) {
      if (next.done) return next.value;
      this.run(rows.load(next.value));
    }
  }

  /** Applies a patch as a holder does, to a trie that is completely in memory. */
  follow(version: TableOutcomeSize): void {
    const patch = patchOf(version);
    if (!patch) return;
    const { base, lists } = patchCodec.decode(this.get(patch));
    const { separator, top, open } = this.tries.get(base)!;
    const changes = lists.flatMap(({ cid }) =>
      this.run(changesIn(this.get(cid), separator, allPaths)),
    );
    this.tries.add(new TrieView(separator, withChanges(top, changes, open)));
  }

  /** Has only what the queries ask for, like a seat that holds no rows. */
  view(root: Uint8Array, queries: readonly TrieQuery[]): TrieView {
    return viewOfWitness(root, witnessOf(this.tries.get(root)!, queries))!;
  }

  pages(root: Uint8Array): readonly TablePage[] {
    return pagesOfList(root, this.get(root));
  }

  lines<T>(cid: Uint8Array | null): T[] {
    const text = cid === null ? '' : new TextDecoder().decode(this.get(cid));
    return text
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  }

  rows(root: Uint8Array): Rows {
    if (formatOf({ root }) === 2) {
      const rows = this.tries.get(root)!.pieces(spanQuery(grains.rows));
      return new Map(rows.map(({ line }) => JSON.parse(line!)));
    }
    return new Map(this.pages(root).flatMap(({ cid }) => this.lines<[string, Account]>(cid)));
  }
}

const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

/** A writer's request. */
export type Asked = {
  readonly lines: readonly BatchLine[];
  readonly each: Order | null;
  readonly rounds: number;
};

/**
 * Applies messages in sequence to one map, without pages, parts or calls. Null if the transition fails.
 */
export function interpret(before: Rows, { lines, each, rounds }: Asked) {
  const rows = new Map(before);
  const refusals: [string, number, string][] = [];
  let waiting: { key: string; message: Order; from: string | null; line: number }[] = [
    ...(each === null
      ? []
      : [...rows.keys()].sort(byBytes).map((key) => ({ key, message: each, from: null, line: 0 }))),
    ...lines.map(([key, message], at) => ({ key, message, from: null, line: at + 1 })),
  ];
  let messages = 0;
  for (let round = 1; waiting.length > 0; round++) {
    if (round > rounds) return null;
    const sent: typeof waiting = [];
    for (const { key, message, from, line } of waiting) {
      const done = bank(rows.get(key) ?? null, message, from);
      if ('error' in done || ('refuse' in done && from !== null)) return null;
      if ('refuse' in done) {
        refusals.push([key, line, done.refuse]);
        continue;
      }
      if (done.row === null) rows.delete(key);
      else rows.set(key, done.row);
      sent.push(...done.sends.map(([to, one]) => ({ key: to, message: one, from: key, line: 0 })));
    }
    messages += waiting.length;
    waiting = sent.sort((a, b) => byBytes(a.from!, b.from!));
  }
  return { rows: rows as Rows, refusals, messages };
}

/** Computes the root of the rows from its definition, top down. */
export function rootOf(rows: Rows, limits: PageLimits): Uint8Array {
  const bitsOf = (key: string): string =>
    [...hash('table-key', key)].map((byte) => byte.toString(2).padStart(8, '0')).join('');
  const all = [...rows]
    .sort(([a], [b]) => byBytes(a, b))
    .map((row) => ({ row, bits: bitsOf(row[0]) }));
  const pagesOf = (prefix: string, under: typeof all): readonly TablePage[] => {
    const blob = linesOf(under.map(({ row }) => row));
    if (under.length <= limits.rows && blob.length <= limits.bytes)
      return [{ prefix, cid: blobCid(blob), rows: under.length, bytes: blob.length }];
    return ['0', '1'].flatMap((bit) =>
      pagesOf(
        prefix + bit,
        under.filter(({ bits }) => bits[prefix.length] === bit),
      ),
    );
  };
  return listBlob(pagesOf('', all).map(pageCodec.encode)).cid;
}

export const centsOf = (rows: Rows): number =>
  [...rows.values()].reduce((sum, { cents }) => sum + cents, 0);

/** Includes keys that sort differently as UTF-16 and as UTF-8 bytes, and keys that JSON escapes. */
const oddKeys = [
  '\u{1f600}',
  '\uff5e',
  'a"b',
  'a\\',
  'a\nb',
  '",',
  '\u2028',
  '__proto__',
  '1',
  'é'.repeat(20),
];

export function drawKey({ below }: Stream, count: number): string {
  return below(6) === 0 ? oddKeys[below(oddKeys.length)]! : `k${below(count)}`;
}

export function drawRows(chance: Stream, count: number): Rows {
  return new Map(
    Array.from({ length: count }, () => [
      drawKey(chance, count),
      { cents: 20 + chance.below(200), seen: 0 },
    ]),
  );
}

/** A random request. About one in four fails. Some move all money to a few rows, so that pages merge. */
export function drawAsked(chance: Stream, keys: number): Asked {
  const { below } = chance;
  const isDoomed = below(4) === 0;
  const order = (): Order => {
    const kind = isDoomed && below(30) === 0 ? 'throw' : below(5) === 0 ? 'close' : 'pay';
    return {
      kind,
      cents: (isDoomed ? 10 : 14) + below(60),
      to: drawKey(chance, keys),
      hops: below(8) === 0 ? below(3) : 0,
    };
  };
  const each = [{ kind: 'touch' }, { kind: 'close', to: 'k0' }][below(8)] ?? null;
  const lines = Array.from(
    { length: below(40) + (each === null ? 1 : 0) },
    (): BatchLine => [below(4) === 0 ? 'k0' : drawKey(chance, keys), order()],
  );
  return { lines, each, rounds: isDoomed ? 1 + below(4) : 8 };
}
