/** Generates spec/vectors/trie.json. */

import { checkOutcome } from '../../../protocol/receipt/table/outcome.ts';
import { checkRange } from '../../../protocol/receipt/table/range.ts';
import { checkTrieRows } from '../../../protocol/receipt/table/trie-rows.ts';
import type { Gathered } from '../../../protocol/table/encoding/rounds.ts';
import { patchOf } from '../../../protocol/table/encoding/rounds.ts';
import { gather } from '../../../protocol/table/format.ts';
import { textAt } from '../../../protocol/table/row.ts';
import { runTransition, type TransitionResult } from '../../../protocol/table/table.ts';
import { summariesOf } from '../../../protocol/table/trie/node.ts';
import { pathBytes, triePathOf } from '../../../protocol/table/trie/path.ts';
import { TableHost } from '../tables/model.ts';
import { outcomeCases, rangeCases } from '../tables/part-proofs.ts';
import {
  type AnyRows,
  numberedRows,
  type Separator,
  viewOf,
  viewOfLines,
  witnessCases,
} from '../tables/trie-model.ts';
import { type Vectors, vectors } from './vector-cases.ts';

const oddKeys = ['a', 'a/', 'a/b', 'a/b/c', '/', 'a\0', 'a/\0', 'a:::b', 'a/\uff5e', 'a/\u{1f600}'];
const separators = [null, '/', '::', '\0'];

function hostWith(rows: AnyRows, separator: Separator) {
  const host = new TableHost();
  const view = viewOf(rows, separator);
  host.tries.add(view);
  return { host, root: view.root };
}

const pathVectors = (): Vectors =>
  vectors(
    'Z100',
    [
      ...oddKeys.map((key) => ({ separator: '/', key })),
      ...separators.map((separator) => ({ separator, key: 'a\0:::b' })),
    ],
    ({ separator, key }) => pathBytes(triePathOf(key, separator)),
  );

/** The table has the keys k0, k1 and so on. A change is a key with its number of letters, or null. */
function patchVectors(): Vectors {
  type Change = readonly [key: string, letters: number | null];
  const cases: { separator: Separator; rows: number; letters: number; changes: Change[] }[] = [
    { separator: null, rows: 0, letters: 0, changes: [['k0', 1]] },
    { separator: null, rows: 1, letters: 1, changes: [['k0', 1]] },
    { separator: '/', rows: 1, letters: 1, changes: [['k0', null]] },
    {
      separator: '1',
      rows: 20,
      letters: 1,
      changes: [
        ['k12', null],
        ['k1x', 2],
        ['none', null],
      ],
    },
    { separator: 'k', rows: 2, letters: 1, changes: [...numberedRows(17, 16_000)] },
  ];
  return vectors('Z106, Z111', cases, ({ separator, rows, letters, changes }) => {
    const { host, root } = hostWith(numberedRows(rows, 'x'.repeat(letters)), separator);
    const lines = changes.map(([key, count]) => [key, count === null ? null : 'x'.repeat(count)]);
    const zero = new Uint8Array(32);
    const terms = { table: zero, writer: zero, timeMs: 0, each: null, fuel: 1n, rounds: 1 };
    const input = { ...terms, root, batch: host.batch(lines), isEdit: true };
    const end = host.run(runTransition(input)) as TransitionResult;
    const patch = patchOf(end);
    return { root: end.root, patch: patch && host.get(patch) };
  });
}

/** The rows k0, k1 and so on have the value 1, and each of the keys gets the message 0. */
function partVectors(): Vectors {
  const keys = ['k3', 'k1', 'new', 'k3', 'k12', 'k0'];
  const cases = [
    { separator: null, rows: 0, isEach: true, fuel: 1n, keys: [] },
    { separator: null, rows: 0, isEach: false, fuel: 1_000n, keys },
    { separator: '1', rows: 20, isEach: false, fuel: 2n ** 29n, keys },
    { separator: null, rows: 4, isEach: true, fuel: 2n ** 30n, keys },
    { separator: 'k', rows: 2_100, isEach: true, fuel: 2n ** 21n, keys },
  ];
  return vectors('Z109', cases, ({ separator, rows, isEach, fuel, keys }) => {
    const { host, root } = hostWith(numberedRows(rows, 1), separator);
    const batch = host.batch(keys.map((key) => [key, 0]));
    const { gathered } = host.run(
      gather({ format: 2, root, batch, isEach, values: [], fuel, patch: null }),
    );
    const { parts, partBytes } = gathered as Extract<Gathered, { kind: 'done' }>;
    return { parts, partBytes };
  });
}

function rootVectors(): Vectors {
  const lines = oddKeys.map((key, at) => JSON.stringify([key, at]));
  const cases = [
    { separator: null, lines: [] },
    { separator: '/', lines: [] },
    { separator: null, lines: ['["a",{"b":"é"}]'] },
    ...separators.map((separator) => ({ separator, lines })),
  ];
  return vectors('Z101 to Z103', cases, ({ separator, lines }) => {
    const view = viewOfLines(lines, separator);
    return {
      depths: lines.map((line) => view.find(view.pathOf(textAt(line))).depth),
      summary: view.top && summariesOf([view.top]),
      root: view.root,
    };
  });
}

export function trieVectors(): Readonly<Record<string, Vectors>> {
  return {
    path: pathVectors(),
    proof: vectors(
      'Z104, Z114',
      Object.values(witnessCases()).flat(),
      ({ root, witness, keys }) => {
        const rows = checkTrieRows(root, witness, keys).value;
        return rows?.map(({ value }) => value) ?? 'AUDIT_ROW';
      },
    ),
    range: vectors('Z142, Z143', Object.values(rangeCases()).flat(), ({ root, range, witness }) => {
      const { value, code } = checkRange(root, range, witness);
      return (
        code ?? { rows: value!.rows.map((row) => [row.key, row.value]), hasMore: value!.hasMore }
      );
    }),
    outcome: vectors('Z145', Object.values(outcomeCases()).flat(), (given) => {
      const { value, code } = checkOutcome(given.root, given.size, given);
      return code ?? { key: value!.key, message: value!.message, isApplied: value!.cause === null };
    }),
    patch: patchVectors(),
    parts: partVectors(),
    root: rootVectors(),
  };
}
