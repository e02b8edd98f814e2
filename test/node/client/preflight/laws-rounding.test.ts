// Goal: the statements that look for rounding refute a sum of floats for nearly every seed, even if the
// job's own numbers add up exactly, and never refute a sum of cents.
// Method: evaluate them here, with the same doubles that a program would use.
import { expect, test } from 'vitest';
import {
  roundingStatements,
  seededStream,
} from '../../../../node/client/preflight/laws/generate.ts';
import { utf8 } from '../../../../protocol/bytes.ts';

const seedCount = 20;

function refutations(rows: string, parse: (cell: string) => number): number {
  const item = utf8(`year\tamount\n${rows}`);
  return Array.from({ length: seedCount }, (_, seed) =>
    roundingStatements(item, { kind: 'rows-2' }, seededStream(`${seed}`, 'test')).some(
      ({ operands }) => {
        const [a, b, c] = operands.map((origin) => {
          const text = Buffer.from(origin.kind === 'made' ? origin.bytes : []).toString();
          return [...text.matchAll(/^2024\t(.*)/gm)].reduce(
            (sum, [, cell]) => sum + parse(cell!),
            0,
          );
        });
        return a! + b! + c! !== a! + (b! + c!);
      },
    ),
  ).filter(Boolean).length;
}

test.each(['2024\t10.5\n2024\t20\n2024\t0.25\n', '2024\t7\n2025\t8\n', '2024\t1200.50\n'])(
  'the rows %j',
  (rows) => {
    expect(refutations(rows, Number)).toBe(seedCount);
    expect(refutations(rows, (cell) => Math.round(100 * Number(cell)))).toBe(0);
  },
);
