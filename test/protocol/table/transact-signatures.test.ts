// Goal: the native and the portable verifier accept exactly the signatures that the specification allows, and a
// request for a check exists only from rules 7, and is paid for before any work.
// Method: Wycheproof's cases, and seeded cases whose verdicts follow from how they are built.
// test/node/authoring/crypto.whole.test.ts runs the same cases inside a program.
import * as crypto from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { nativeVerifier } from '../../../node/sandbox/executor/native-verifier.ts';
import { portableVerifier } from '../../../node/sandbox/executor/portable-verifier.ts';
import { textOf, utf8 } from '../../../protocol/bytes.ts';
import { runMessage, type SignatureHost } from '../../../protocol/table/transact/message.ts';
import { isValidSignature } from '../../../protocol/table/transact/signatures.ts';
import { signatureCases } from '../../support/spec/signature-vectors.ts';
import { seededSignatures, wycheproofSignatures } from '../../support/tables/signature-cases.ts';

const ordinary = signatureCases('a').filter(({ name }) => name === 'an ordinary signature');

describe.each([
  ['native', () => nativeVerifier(crypto)],
  ['portable', () => portableVerifier],
])('the %s verifier', (_, open) => {
  test.each([
    ['the cases of Wycheproof', wycheproofSignatures],
    ['unusual points and scalars', seededSignatures],
  ])('decides %s', (_, make) => {
    const verifier = open();
    const cases = make();
    expect(cases.filter((one) => isValidSignature(one, verifier) !== one.isValid)).toEqual([]);
    expect(new Set(cases.map(({ kind, isValid }) => `${kind} ${isValid}`)).size).toBe(4);
  });

  test.each(ordinary)('never takes a stack overflow for a wrong $kind signature', (check) => {
    const seen = new Set<unknown>();
    expect(isValidSignature(check, open())).toBe(true);
    // Tries at each depth, from the end of the stack upward, until there is enough room.
    const descend = (): boolean => {
      try {
        if (descend()) return true;
      } catch {}
      try {
        const verdict = isValidSignature(check, open());
        seen.add(verdict);
        return verdict;
      } catch (error) {
        seen.add((error as Error).name);
        return false;
      }
    };
    descend();
    expect(seen).toEqual(new Set(['RangeError', true]));
  });
});

test('a P-256 key has exactly two coordinates, which are below the prime', () => {
  const prime = 'ffffffff00000001000000000000000000000000ffffffffffffffffffffffff';
  // The curve has a point with this y and an x of 0.
  const y = '66485c780e2f83d72433bd5d84a06bb6541c2af31dae871728bf856a174f93f4';
  const zero = '0'.repeat(64);
  const check = { kind: 'p256', signature: '01'.repeat(64), message: '' } as const;
  const verdicts = [zero + y, prime + y, `${zero}${y}00`].map((point) =>
    isValidSignature({ ...check, publicKey: `04${point}` }, () => true),
  );
  expect(verdicts).toEqual([true, false, false]);
});

describe('a request', () => {
  const allowance = { fuel: 2n ** 33n, bytes: 2 ** 24 };
  const noRows = () => expect.unreachable();

  /** Returns the outcome, and what the host was asked for. */
  function ask(request: unknown, checksSignatures = true) {
    const asked: (number | 'verify')[] = [];
    const host: SignatureHost = {
      charge: (units) => void asked.push(units),
      verifier: (check) => asked.push('verify') > 0 && portableVerifier(check),
    };
    const terms = { input: '{}', separator: '/', checksSignatures, fuel: 1n, allowance };
    const run = runMessage(terms, { row: noRows, range: noRows }, (_input, _fuel, read) => {
      const answer = read(utf8(JSON.stringify(request)), host);
      if (answer === null) return { kind: 'failed', class: 'trap' };
      return { kind: 'ok', value: utf8(`<${textOf(answer)}\n`), fuel: 0n };
    });
    return [JSON.parse(run.outcome!), asked];
  }
  const invalid = [['invalid', 'a read asks for neither a key nor an allowed range'], []];

  test.each(ordinary)('for $kind is paid for first', ({ kind, publicKey, signature, message }) => {
    const price = { ed25519: 800_000, p256: 1_000_000 }[kind];
    const request = [kind, publicKey, signature, message];
    expect(ask(request)).toEqual([
      ['done', true],
      [price, 'verify'],
    ]);
    expect(ask(request.with(3, ''))).toEqual([
      ['done', false],
      [price, 'verify'],
    ]);
    expect(ask(request.with(1, ''))).toEqual([['done', false], [price]]);
    expect(ask(request, false), 'before rules 7').toEqual(invalid);
  });

  const valid: readonly unknown[] = ['p256', 'ab', 'ab', 'ab'];
  test.each([
    [valid.with(0, 'passkey')],
    [valid.with(0, ['p256'])],
    [[...valid, 'ab']],
    [valid.with(3, 'ab'.repeat(2_038))],
    ...[1, 2, 3].flatMap((at) =>
      ['AB', 'abc', 'ab\n\n', 12, null, ['ab']].map((part) => [valid.with(at, part)]),
    ),
  ])('is invalid in case %#', (request) => {
    expect(ask(request)).toEqual(invalid);
    expect(ask(valid.with(3, 'ab'.repeat(2_037)))[0]).toEqual(['done', false]);
  });
});
