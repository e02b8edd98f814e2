// Goal: `mean` adds up readings however they are split, and counts each cell that is not a number.
// Method: compare arbitrary cells with a reference that uses a regular expression and bigints, and
// merge readings in random groupings. Finding the cells in a file is tested in input.whole.test.ts.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { programPath } from '../../programs/build.ts';
import { openProgram } from '../support/execution/open-program.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

describe.each(['mean', 'mean-c'] as const)('%s', (name) => {
  const mean = openProgram(programPath(name));
  const read = (parameters: string, text: string): string =>
    mean.render(parameters, mean.map(parameters, bytes(text)));

  /** A reference parser: the number in a cell in units of 10^-digits, or null if it has none. */
  function numberAgain(cell: string, digits: number): bigint | null {
    const [all, sign, whole = '', part = ''] = /^(-?)(\d*)(?:\.(\d*))?$/.exec(cell) ?? [];
    const shown = part.slice(0, digits).padEnd(digits, '0');
    if (all === undefined || whole + part === '' || /[1-9]/.test(part.slice(digits))) return null;
    const number = BigInt(whole + shown);
    if (number >= 2n ** 61n) return null;
    return sign === '-' ? -number : number;
  }

  const digit = fc.constantFrom(...'0123456789');
  const digits = (most: number) => fc.array(digit, { maxLength: most }).map((all) => all.join(''));
  const cell = fc.oneof(
    fc
      .tuple(fc.constantFrom('', '-'), digits(21), fc.constantFrom('', '.'), digits(5))
      .map((parts) => parts.join('')),
    fc.array(fc.constantFrom(...'01.-+ x",\r'), { maxLength: 7 }).map((all) => all.join('')),
    fc.constantFrom('10000000000000000000', '2305843009213693951', '2305843009213693952', '1e3'),
    fc.constantFrom('"1"', '1,5', 'NaN', '0x1', '\uff11', '1 2', '--1', '1\\t'),
  );

  test('each cell is parsed as its number, or is skipped and counted', () => {
    fc.assert(
      fc.property(cell, fc.nat(4), fc.boolean(), (text, behind, isLast) => {
        const number = numberAgain(text, behind);
        const parameters = `{"column":2,"digits":${behind}}`;
        const shown = read(parameters, `7\t${text}${isLast ? '' : '\t8'}\n`);
        const { count, skipped } = JSON.parse(shown);
        expect([count, skipped]).toEqual(number === null ? [0, 1] : [1, 0]);
        if (number === null) return;
        const sum = /"sum":(-?)([\d.]+),/.exec(shown)!;
        expect(BigInt(sum[1]! + sum[2]!.replace('.', ''))).toBe(number);
      }),
      { numRuns: 2_000 },
    );
  });

  test('10000000000000000000 exceeds 61 bits and is skipped, not wrapped', () => {
    expect(JSON.parse(read('{"column":1}', '10000000000000000000\n7\n'))).toMatchObject({
      count: 1,
      skipped: 1,
      sum: 7,
    });
  });

  test('parameters beyond 62 bits are refused, not wrapped', () => {
    for (const bucket of ['4611686018427387904', '9500000000000000000', '18446744073709551617'])
      expect(() => read(`{"column":1,"bucket":${bucket}}`, '1\n'), bucket).toThrow();
    expect(read('{"column":1,"bucket":4611686018427387903}', '-1\n')).toContain(
      '"histogram":[[-4611686018427387903,1]]',
    );
  });

  test('sensor readings give the same sum and count in any merge order', () => {
    const given = '{"column":2,"digits":1,"bucket":50}';
    const readings = [21.5, 19, -3.2, 22.1, 20.4, 21.5, 18.9, 23.3].map((one, at) => {
      return mean.map(given, bytes(`sensor ${at}\t${one}\n`));
    });
    const known =
      '{"count":8,"skipped":0,"sum":143.5,"mean":17.9375000,"minimum":-3.2,"maximum":23.3,' +
      '"histogram":[[-5.0,1],[15.0,2],[20.0,5]]}';
    fc.assert(
      fc.property(fc.infiniteStream(fc.nat()), (choices) => {
        // Each partition holds one value. At each step, merge two of them at random.
        const clusters = readings.slice();
        const any = (): Uint8Array => {
          return clusters.splice(choices.next().value % clusters.length, 1)[0]!;
        };
        while (clusters.length > 1) clusters.push(mean.combine(any(), any()));
        expect(mean.render(given, clusters[0]!)).toBe(known);
      }),
      { numRuns: 60 },
    );
  });
});
