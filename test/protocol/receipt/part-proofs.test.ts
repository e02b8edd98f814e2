// Goal: the proof of a range has exactly its rows, that of an outcome has one message, neither can be
// forged, and no report lets a part pass for the whole, or a refusal for a success.
// Method: compare random ranges with a sorted list, and verify valid and forged files from a bare ledger.

import { describe, expect, test } from 'vitest';
import { verify } from '../../../node/client/verify.ts';
import { reportDocument } from '../../../node/verifier/document.ts';
import { hex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { checkOutcome } from '../../../protocol/receipt/table/outcome.ts';
import { checkRange, rangeLimits } from '../../../protocol/receipt/table/range.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { TrieNode } from '../../../protocol/table/trie/node.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import { encodeWitness, witnessOf } from '../../../protocol/table/trie/witness.ts';
import { rounds } from '../../support/effort.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import {
  outcomeCases,
  partScene,
  rangeCases,
  rangeOf,
  rangeWitness,
} from '../../support/tables/part-proofs.ts';
import { drawOddKey, numberedRows, separators, viewOf } from '../../support/tables/trie-model.ts';

reachEveryLine('table', linesElsewhere('table', [[142, 145]]));

const inOrder = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

describe('a range', () => {
  const cases = rangeCases();

  test.each(cases.honest)('with $name is verified', ({ root, range, witness }) => {
    expect(checkRange(root, range, witness).code).toBeNull();
  });

  test.each(cases.forged)('with $name is refuted', ({ root, range, witness }) => {
    expect(checkRange(root, range, witness).code).toBe('AUDIT_ROW');
  });

  test.each(separators.filter((one) => one !== null))(
    'with the separator %j has the rows of a sorted list, and fails with any other set of rows',
    (separator) => {
      const seen = new Set<string>();
      for (let seed = 0; seed < rounds(2_000, 60); seed++) {
        const random = stream(hash('dev', 'range', process.env.SEED ?? '', separator, seed));
        const draw = (): string => drawOddKey(random, separator);
        const keys = [...new Set(Array.from({ length: random.below(80) }, draw))].sort(inOrder);
        const view = viewOf(new Map(keys.map((key, at) => [key, at])), separator);
        const ending = (): string => (random.below(2) === 0 ? '' : [...draw()][0]!);
        const prefix = `${random.below(2) === 0 ? '' : ending()}${separator}${ending()}`;
        const matching = keys.filter((key) => key.startsWith(prefix));
        const from = matching[random.below(2 * matching.length + 1)] ?? prefix + ending();
        const isAfter = random.below(3) === 0;
        const range = { prefix, from, isAfter, limit: random.below(4) || null };
        const wanted = matching.filter((key) => inOrder(key, from) >= Number(isAfter));
        const shown = wanted.slice(0, range.limit ?? Infinity);

        const { value } = checkRange(view.root, range, rangeWitness(view, range));
        expect(value, JSON.stringify({ seed, range })).toMatchObject({
          rows: shown.map((key) => ({ key, value: `${keys.indexOf(key)}` })),
          hasMore: shown.length < wanted.length,
        });
        if (value!.isComplete) expect(shown).toEqual(matching);
        seen.add(`${value!.isComplete} ${value!.hasMore} ${shown.length > 0}`);

        const rows = view.pieces(spanQuery(grains.rows));
        for (const toggled of [...matching.slice(0, 8), ...keys.slice(0, 2)]) {
          const paths = keys
            .filter((key) => shown.includes(key) !== (key === toggled))
            .map((key) => view.pathOf(key));
          const pieces = rows.map((row) => (paths.includes(row.prefix) ? row : TrieNode.stub(row)));
          const forged = checkRange(view.root, range, encodeWitness(separator, pieces));
          expect(forged.code).toBe('AUDIT_ROW');
        }
      }
      expect([...seen]).toEqual(
        expect.arrayContaining(['true false true', 'false true true', 'false false true']),
      );
    },
  );

  test('without a limit is refuted beyond the greatest limit, with or without its last row', () => {
    const view = viewOf(numberedRows(rangeLimits.rows + 1, 1, 'p/'), '/');
    const all = rangeOf('p/');
    const most = rangeWitness(view, all);
    const limited = checkRange(view.root, { ...all, limit: rangeLimits.rows }, most);
    expect(limited.value?.hasMore).toBe(true);
    for (const witness of [most, witnessOf(view, [spanQuery(grains.rows)])])
      expect(checkRange(view.root, all, witness).code).toBe('AUDIT_ROW');
  });
});

describe('an outcome', () => {
  const { honest, forged } = outcomeCases();

  test('shows its message in canonical form, with a reply or a cause', () => {
    expect(honest.map((one) => checkOutcome(one.root, one.size, one).value)).toEqual([
      { line: 1, key: 'a', message: '1', cause: null, refusal: null, reply: '{"left":2}' },
      {
        line: 2,
        key: 'b',
        message: '{"x":"é","y":1}',
        cause: 'refused',
        refusal: 'no',
        reply: null,
      },
      {
        line: 3,
        key: 'a',
        message: 'null',
        cause: 'out-of-fuel',
        refusal: 'out-of-fuel',
        reply: null,
      },
      { line: 1, key: 'a', message: '1', cause: null, refusal: null, reply: 'null' },
    ]);
  });

  test.each(forged)('with $name is refuted', (one) => {
    expect(checkOutcome(one.root, one.size, one).code).toBe('AUDIT_OUTCOME');
  });
});

describe('the report', () => {
  const { world, table, honest, forged } = partScene();
  const report = (bytes: Uint8Array, options: Partial<Parameters<typeof verify>[1]> = {}) =>
    verify(bytes, { trust: devTrust, ...options });
  const textsOf = async (bytes: Uint8Array) =>
    Object.fromEntries((await report(bytes)).facts.map(({ name, text }) => [name, text]));

  test.each(forged)('rejects %s', async (_, bytes, code) => {
    expect(await report(bytes)).toMatchObject({ code, proved: null });
  });

  test.each([
    ['complete', 'complete range of 2 rows', 'all rows with this prefix'],
    ['none', 'complete range of 0 rows', 'all rows with this prefix'],
    [
      'first',
      'partial range of 1 row',
      'only the rows with this prefix up to "ama/1"; more follow',
    ],
    ['rest', 'partial range of 1 row', 'only the rows with this prefix after "ama/1" to the end'],
  ] as const)('says how much the range "%s" shows', async (name, title, shows) => {
    expect((await report(honest[name])).title).toBe(`${title} in version 1`);
    expect(await textsOf(honest[name])).toMatchObject({ shows });
    const { code, findings } = await report(honest[name], { require: ['no-warnings'] });
    expect(JSON.stringify(findings).includes('none is missing')).toBe(title.startsWith('complete'));
    expect(code).toBe(title.startsWith('complete') ? null : 'AUDIT_WARNING');
  });

  test('of a range has its rows in JSON, and meets only the requirements for rows', async () => {
    expect(reportDocument(await report(honest.complete))).toMatchObject({
      about: 'range',
      proved: {
        table: hex(table),
        prefix: 'ama/',
        isComplete: true,
        hasMore: false,
        rows: [
          { key: 'ama/1', value: 'first' },
          { key: 'ama/2', value: { grade: 2 } },
        ],
      },
    });
    const met = { tableName: 'bank', rowKey: 'ama/2', submitter: hex(world.address(0)) };
    expect((await report(honest.complete, met)).code).toBeNull();
    expect((await report(honest.first, met)).code).toBe('AUDIT_OTHER_ROW_KEY');
    expect((await report(honest.complete, { require: ['success'] })).code).toBe('AUDIT_NO_SUCCESS');
  });

  test('of an applied message is a success, and proves no row', async () => {
    const required = { submitter: hex(world.address(1)), require: ['success', 'inputs'] } as const;
    const found = await report(honest.applied, required);
    expect(found).toMatchObject({ verdict: 'verified', title: 'transaction applied in version 1' });
    expect(reportDocument(found)).toMatchObject({
      about: 'outcome',
      proved: {
        line: 3,
        key: 'ama/2',
        message: { grade: 2 },
        cause: null,
        reply: { before: null },
      },
    });
    expect((await report(honest.applied, { rowKey: 'ama/2' })).code).toBe('AUDIT_OTHER_ROW_KEY');
  });

  test('of a refused message is a failure, although its order has succeeded', async () => {
    const found = await report(honest.refused);
    expect(found).toMatchObject({ verdict: 'failure-proved', hasFailed: true });
    expect(reportDocument(found).proved).toMatchObject({
      cause: 'refused',
      refusal: 'no',
      reply: null,
    });
    expect(await textsOf(honest.refused)).toMatchObject({
      table: expect.stringContaining('"bank"'),
      writer: expect.stringContaining(hex(world.address(1))),
      line: expect.stringMatching(/^2 of 4, in order \d of 3 in version 1$/),
      key: '"ama/1"',
      message: '"refuse"',
      outcome: 'no effect: the program refused it',
      reason: '"no"',
    });
    expect((await report(honest.refused, { require: ['success'] })).code).toBe('AUDIT_NO_SUCCESS');
  });

  test('of a receipt names the entry point and the outcome root of transactions', async () => {
    const entry = expect.stringContaining('transact');
    expect(await textsOf(honest.receipt)).toMatchObject({
      entry,
      messages: '4, of which 1 had no effect',
      outcomes: expect.stringMatching(/^root [\da-f]{64};/),
    });
    expect((await report(honest.receipt)).failureText).toBe('1 of 4 messages had no effect');
    expect((await report(honest.receipt, { require: ['success'] })).code).toBe('AUDIT_NO_SUCCESS');
    const failed = await textsOf(honest.failed);
    expect([failed.entry, failed.outcomes]).toEqual([entry, undefined]);
    expect((await textsOf(honest.stepped)).entry).toBeUndefined();
  });

  test('comes from a file without other rows or messages', () => {
    const has = (bytes: Uint8Array, text: string): boolean => Buffer.from(bytes).includes(text);
    for (const bytes of [honest.complete, honest.applied])
      expect([has(bytes, 'grade'), has(bytes, 'private')]).toEqual([true, false]);
    expect(has(honest.first, 'grade')).toBe(false);
  });
});
