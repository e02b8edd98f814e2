/** Answers queries with `node:sqlite` on whole tables, computing sums with exact arithmetic. */
import { DatabaseSync, type SQLOutputValue } from 'node:sqlite';
import type { SqlResult, SqlValue } from '../../../../node/engines/sql/result.ts';
import type { Table } from './run-query.ts';

/** Every double is an integer multiple of 2^-1074. */
const scale = 1074n;

function scaled(value: number | bigint): bigint {
  if (typeof value === 'bigint') return value << scale;
  const bits = new BigUint64Array(Float64Array.of(Math.abs(value)).buffer)[0]!;
  const [power, fraction] = [bits >> 52n, bits % 2n ** 52n];
  const magnitude = power === 0n ? fraction : (fraction + 2n ** 52n) << (power - 1n);
  return value < 0 ? -magnitude : magnitude;
}

const fives = 5n ** scale;
/** JavaScript rounds the exact decimal expansion. */
const rounded = (sum: bigint): number => Number(`${sum * fives}e-${scale}`);

type Numbers = readonly (number | bigint)[];

export function exactTotal(numbers: Numbers): number {
  const infinite = numbers.filter((one) => one === Infinity || one === -Infinity);
  if (infinite.length > 0) return floatTotal(infinite);
  return rounded(numbers.reduce<bigint>((sum, one) => sum + scaled(one), 0n));
}

type Total = (numbers: Numbers) => number;

const floatTotal: Total = (numbers) => numbers.reduce<number>((sum, one) => sum + Number(one), 0);

const sumsBy = (total: Total): Readonly<Record<string, (numbers: Numbers) => SqlValue>> => ({
  total,
  avg: (numbers) => (numbers.length === 0 ? null : total(numbers) / numbers.length),
  sum: (numbers) => {
    if (numbers.length === 0) return null;
    if (!numbers.every((one) => typeof one === 'bigint')) return total(numbers);
    return numbers.reduce((sum, one) => sum + one);
  },
});

const plain = new DatabaseSync(':memory:').prepare('select sum(?) as number');
plain.setReadBigInts(true);
/** Lets SQLite itself convert a string to a number. */
const numberOf = (value: SQLOutputValue): unknown =>
  typeof value === 'string' ? plain.get(value)!.number : value;

function replaceSums(db: DatabaseSync, total: Total): void {
  for (const [name, result] of Object.entries(sumsBy(total)))
    db.aggregate<never>(name, {
      ...{ useBigIntArguments: true, start: () => [] as never, result },
      step: (numbers: Numbers, value: SQLOutputValue) =>
        (value === null ? numbers : [...numbers, numberOf(value)]) as never,
      inverse: (numbers: Numbers, value: SQLOutputValue) =>
        (value === null ? numbers : numbers.slice(1)) as never,
    });
}

/** @param areSumsExact - False for the control case, which must fail. */
export function sqliteAnswer(
  tables: readonly Table[],
  text: string,
  areSumsExact = true,
): SqlResult {
  const db = new DatabaseSync(':memory:');
  try {
    // The generated queries round to one place, where the engine corrects SQLite's halves.
    db.function('round', { useBigIntArguments: true }, (value, _places) => {
      const x = Number(numberOf(value));
      return value === null
        ? null
        : Math.abs(10 * x) < 2 ** 52
          ? (Math.sign(x) * Math.round(Math.abs(10 * x))) / 10 + 0
          : x;
    });
    replaceSums(db, areSumsExact ? exactTotal : floatTotal);
    for (const { name, columns, values } of tables) {
      const titles = columns.map((one) => `"${one.name.replaceAll('"', '""')}" ${one.type}`);
      db.exec(`create table "${name}" (${titles})`);
      const insert = db.prepare(`insert into "${name}" values (${columns.map(() => '?')})`);
      for (const row of values) insert.run(...row);
    }
    const statement = db.prepare(text);
    statement.setReadBigInts(true);
    statement.setReturnArrays(true);
    const rows = statement.all() as unknown as SqlValue[][];
    return {
      columns: statement.columns().map(({ name }) => name),
      // The engine has no negative zero.
      rows: rows.map((row) => row.map((value) => (value === 0 ? 0 : value))),
    };
  } finally {
    db.close();
  }
}
