// Goal: the field tables in spec/protocol match the structs that are encoded and decoded.
// Method: compare each table with a value of its type, field by field. Try its limits in the codec, at
// both ends and one step beyond.

import { readFileSync } from 'node:fs';
import * as dagCbor from '@ipld/dag-cbor';
import { expect, test } from 'vitest';
import { concatBytes, utf8 } from '../../protocol/bytes.ts';
import { type Codec, tryDecode } from '../../protocol/codec/codec.ts';
import type { Wire } from '../../protocol/codec/schema.ts';
import { hash, uint64 } from '../../protocol/crypto/hash.ts';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { keyShape, methodsShape, tagShape } from '../../protocol/machine/value.ts';
import { projectFiles } from '../support/project-files.ts';
import { sevenTypes } from '../support/spec/certificate-cases.ts';
import { machineTypes } from '../support/spec/machine-cases.ts';
import { eightTypes } from '../support/spec/schedule-cases.ts';
import { sixTypes, tableTypes, trieTypes } from '../support/spec/table-cases.ts';
import { fourTypes, wireTypes } from '../support/spec/wire-cases.ts';
import { withoutTags } from '../support/spec/wire-of-form.ts';

type Step = string | number;

/** For types without their own codec: an enclosing codec, and the path to a value inside it. */
const within: Readonly<Record<string, readonly [string, ...Step[]]>> = {
  parameters: ['genesis', 'parameters'],
  plan: ['job record', 'plan'],
  'closed lane': ['job record', 'lanes', 0],
  'closed wave': ['job record', 'lanes', 0, 'waves', 0],
  wave: ['lane', 'waves', 0],
  slot: ['lane', 'slots', 0],
  'hidden wave': ['hidden lane', 'waves', 0],
  'hidden slot': ['hidden lane', 'slots', 0],
  transaction: ['signed transaction', 'transaction'],
  member: ['members', 0],
  opening: ['signed statement', 'statement', 'openings', 0],
  link: ['capability', 'links', 0],
  update: ['turn result', 0, 'update'],
  write: ['turn result', 0, 'update', 'writes', 0],
  envelope: ['entry', 'envelope'],
  'applied outcome': ['turn result', 0],
  'failed outcome': ['turn result', 0],
  'waiting batch': ['machine', 'inbox', 0],
  failure: ['machine', 'lastFailure'],
  'table failure': ['transition', 'outcome', 'failure'],
  'waiting order': ['group log in rules 7', 'orders', 0],
  'ended order': ['order in rules 6'],
  terms: ['group log in rules 8', 'terms'],
  'schedule terms': ['group log in rules 8', 'terms', 'schedule'],
  'scan input': ['table schedule', 'scan', 'input'],
  report: ['group result in rules 8', 'schedule'],
  result: ['group result in rules 6', 'results', 0],
  profile: ['group result in rules 7', 'profile'],
  signer: ['block item in rules 4', 'signers', 0],
};

/** Tables of fields added by later rules, and the number of fields that precede them. */
const added: Readonly<Record<string, number>> = {
  'header in rules 4': 13,
  'job record in rules 4': 21,
  'job record in rules 7': 26,
};

type Row = { readonly name: string; readonly values: string };
type Table = { readonly type: string; readonly rows: readonly Row[] };

/** The field tables on a page, recognized by the header row `type | values |`. */
function tablesOf(page: string): readonly Table[] {
  const found = page.matchAll(/^\| ([a-z\d ]+) \| values \| \|\n\|[-|]+\|\n((?:\|.*\n)+)/gm);
  return [...found].map(([, type, body]) => {
    const lines = body!.trimEnd().split('\n');
    const rows = lines.map((line) => line.slice(2).split(' | '));
    return { type: type!, rows: rows.map(([name, values]) => ({ name: name!, values: values! })) };
  });
}

/** A struct inside a sample value: its fields, and a way to encode the value with one replaced. */
type Found = {
  readonly codec: Codec<unknown>;
  readonly names: readonly string[];
  readonly fields: readonly Wire[];
  readonly write: (at: number, field: Wire) => Uint8Array;
  readonly read: (value: unknown) => Record<string, unknown>;
};

type Fields = Record<Step, unknown>;

function find(type: string): Found {
  const [name, ...way] = within[type] ?? [type];
  const { codec, value } = [
    ...wireTypes,
    ...machineTypes,
    ...fourTypes,
    ...tableTypes,
    ...trieTypes,
    ...sixTypes,
    ...sevenTypes,
    ...eightTypes,
  ].find((one) => one.name === name)!;
  const encodedFields = (from: unknown): Fields => withoutTags(from, codec.shape) as Fields;
  const read = (from: unknown): Fields | null =>
    way.reduce<Fields | null>(
      (at, step) => (at?.[step] ?? null) as Fields | null,
      encodedFields(from),
    );
  // The table for one variant of a union is named after that variant.
  const kind = /^(applied|failed|ended) /.exec(type)?.[1];
  const all = Array.from({ length: 256 }, (_, index) => value(index)).filter(
    (one) => read(one) !== null && (kind === undefined || read(one)!.kind === kind),
  );
  // A table lists the optional fields too.
  const fieldCount = (one: unknown): number => Object.keys(read(one)!).length;
  const most = Math.max(...all.map(fieldCount));
  const samples = all.filter((one) => fieldCount(one) === most);
  // A list's limits can be tested only if the sample has at least one entry.
  const isFull = (one: unknown): boolean =>
    Object.values(read(one)!).every((field) => field !== null && `${field}` !== '');
  const sample = codec.encode(samples.find(isFull) ?? samples[0]);
  const whole = dagCbor.decode<Wire>(sample);
  const path: number[] = [];
  let at = encodedFields(codec.decode(sample));
  let wire = whole as readonly Wire[];
  for (const step of way) {
    const names = Object.keys(at);
    // A union is encoded as its kind followed by a struct of the other fields.
    const isUnion = names[0] === 'kind';
    const place = names.indexOf(`${step}`) - (isUnion ? 1 : 0);
    path.push(...(isUnion ? [1] : []), place);
    wire = (isUnion ? (wire[1] as readonly Wire[]) : wire)[place] as readonly Wire[];
    at = at[step] as Fields;
  }
  if (kind !== undefined) path.push(1);
  return {
    codec,
    names: Object.keys(at).slice(kind === undefined ? 0 : 1),
    fields: kind === undefined ? wire : (wire[1] as readonly Wire[]),
    write: (place, field) => dagCbor.encode(replaced(whole, [...path, place], field)),
    read: (from) => read(from)!,
  };
}

function replaced(wire: Wire, [at, ...path]: readonly number[], field: Wire): Wire {
  if (at === undefined) return field;
  const entries = wire as readonly Wire[];
  return entries.with(at, replaced(entries[at]!, path, field));
}

/** Parses a number such as `4,096`, `2^48` or `2^63-1`. */
function integer(text: string): bigint {
  const [, base = '', power = '1', less = '0'] = /^([\d,]+)(?:\^(\d+))?(?:-(\d+))?$/.exec(text)!;
  return BigInt(base.replaceAll(',', '')) ** BigInt(power) - BigInt(less);
}

/** Values at a field's limits and just beyond them, or null if the cell states no limits. */
function limits(cell: string, field: Wire): { good: Wire[]; bad: Wire[] } | null {
  const isNullable = cell.endsWith(', or null');
  const nothing = isNullable ? { good: [null], bad: [] } : { good: [], bad: [null] };
  const values = cell.replace(/, or null$/, '');
  const range = /^(?:([\d,^]+)\.\.)?([\d,^-]+)(?: (.+))?$/.exec(values);
  const words = [...values.matchAll(/`[^`]+`/g)].length;
  if (range === null) {
    if (values === 'true, false') return { good: [true, false, ...nothing.good], bad: [0] };
    if (!/^`/.test(values)) return null;
    return { good: [0, words - 1, ...nothing.good], bad: [words, ...nothing.bad] };
  }
  const [, from, to, unit] = range;
  const [least, most] = [integer(from ?? to!), integer(to!)];
  const sized = (size: bigint): Wire => {
    if (unit === undefined) return size;
    if (unit === 'bytes') return new Uint8Array(Number(size));
    if (unit === 'units') return 'x'.repeat(Number(size));
    return Array.from({ length: Number(size) }, () => (field as Wire[])[0]!);
  };
  if (unit !== undefined && !/^(bytes|units)$/.test(unit) && (field as Wire[] | null)?.length === 0)
    return null;
  const beyond = [least - 1n, most + 1n].filter((size) => size >= 0n && size < 2n ** 64n);
  return {
    good: [sized(least), sized(most), ...nothing.good],
    bad: [...beyond.map(sized), ...nothing.bad],
  };
}

/** Lists the differences between a table and its type. */
function differences({ type, rows }: Table): readonly string[] {
  const { codec, names, fields, write, read } = find(type);
  const told = rows.map(({ name }) => name);
  const first = added[type] ?? 0;
  if (told.join() !== names.slice(first).join())
    return [`${type} has ${names.join()}, not ${told.join()}`];
  return rows.flatMap(({ name, values }, row) => {
    const at = first + row;
    const { good, bad } = limits(values, fields[at]!) ?? { good: [], bad: [] };
    const accepted = (field: Wire) => tryDecode(codec, write(at, field)) !== null;
    const words = [...values.matchAll(/`([^`]+)`/g)].map(([, word]) => word);
    const isOther = ([word, place]: readonly [string | undefined, number]): boolean =>
      read(codec.decode(write(at, place)))[name] !== word;
    return [
      ...(good.every(accepted) ? [] : [`${type}.${name} is narrower than ${values}`]),
      ...(bad.some(accepted) ? [`${type}.${name} is wider than ${values}`] : []),
      ...(/^`/.test(values) && words.map((word, place) => [word, place] as const).some(isOther)
        ? [`${type}.${name} has other words than ${values}`]
        : []),
    ];
  });
}

const tables = projectFiles('spec/protocol/*.md').flatMap((path) =>
  tablesOf(readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')),
);

test('every struct that another implementation must read has a table', () => {
  const types = [
    'job',
    'header',
    'genesis',
    'seat',
    'job record',
    'lane',
    'hidden lane',
    'certified lane',
    'epoch',
    'lane claim',
    'log entry',
    'handover',
    ...['capability', 'value', 'message', 'batch', 'entry', 'machine'],
  ];
  const named = [
    ...types,
    'receipt',
    'state proof',
    'ready',
    'table schedule',
    ...['table', 'table page', 'transition', 'table proof', 'table history', 'table patch'],
    ...Object.keys({ ...within, ...added }),
  ];
  expect(tables.map(({ type }) => type).sort()).toEqual(named.sort());
});

test.each(tables)('$type', (table) => {
  expect(differences(table)).toEqual([]);
});

const machinePage = readFileSync(
  new URL('../../spec/protocol/machine.md', import.meta.url),
  'utf8',
);

test('the state keys of machines and their value size limits match the spec', () => {
  // A stub in place of the state records the key and size limit of each store location.
  const places: { key: Uint8Array; bytesMax: number }[] = [];
  const place = ({ bytesMax }: Codec<unknown>, key: Uint8Array) => places.push({ key, bytesMax });
  const { cursor, counts, count, credit, ...named } = machineStore({ place } as never);
  const digest = hash('dev', 'a name');
  /** For each name on the page: the store's arguments, and the key bytes that follow the prefix. */
  const names: Readonly<Record<string, readonly [unknown[], ...Uint8Array[]]>> = {
    '': [[]],
    address: [[digest], digest],
    id: [[digest], digest],
    number: [[258], uint64(258)],
    second: [[258], uint64(258)],
    'address, page': [[digest, 258], digest, uint64(258)],
    'address, key': [[digest, 'é'], digest, utf8('é')],
    'H(`link`, maker, tag)': [[digest, 'é'], hash('link', digest, 'é')],
  };
  const rows = [...machinePage.matchAll(/^\| `(\w+)(\/?)` ?([^|]*?) ?\| .* \| ([\d,]+) \|$/gm)];
  expect(rows.map(([, word]) => word).sort()).toEqual([...Object.keys(named), 'counters'].sort());
  for (const [, word, slash, name, most] of rows) {
    const [asked, ...parts] = names[name!]!;
    if (word !== 'counters') Reflect.apply(named[word as keyof typeof named], null, asked);
    expect(word === 'counters' ? places[0] : places.at(-1), word).toEqual({
      key: concatBytes(utf8(`${word}${slash}`), ...parts),
      bytesMax: Number(integer(most!)),
    });
  }
});

test.each([
  ['method', (text: string) => methodsShape.write([text])],
  ['key', keyShape.write],
  ['tag', tagShape.write],
] as const)('the length limits of a %s match the spec', (name, write) => {
  const said = new RegExp(`\\*${name}\\* (?:is )?(\\d+)\\.\\.(\\d+) bytes`).exec(machinePage)!;
  const [least, most] = [Number(said[1]), Number(said[2])];
  for (const size of [least, most]) expect(() => write('x'.repeat(size))).not.toThrow();
  for (const size of [least - 1, most + 1].filter((one) => one >= 0))
    expect(() => write('x'.repeat(size))).toThrow();
});

test('each kind of difference is reported', () => {
  const [plan] = tables.filter(({ type }) => type === 'plan');
  const [first, ...rest] = plan!.rows;
  const changed = (values: string): readonly string[] =>
    differences({ type: 'plan', rows: [{ name: first!.name, values }, ...rest] });
  expect(differences({ type: 'plan', rows: rest })[0]).toContain('plan has seats,');
  expect(changed('0..4,095')).toEqual(['plan.seats is wider than 0..4,095']);
  expect(changed('0..4,097')).toEqual(['plan.seats is narrower than 0..4,097']);
  expect(changed('0..4,096, or null')).toEqual(['plan.seats is narrower than 0..4,096, or null']);
});
