// Goal: `get` and `rows` return values of the type that the caller names, and `unknown` by default.
// Method: the type checker. The function below is compiled but never called.
import { expectTypeOf, test } from 'vitest';
import type { TableAccount } from '../../../../node/client/index.ts';

test('the value of a row has the type that the caller names', () => {
  const use = async (tables: TableAccount): Promise<void> => {
    expectTypeOf((await tables.get<number>('stock', 'nut')).value).toEqualTypeOf<number | null>();
    expectTypeOf((await tables.get('stock', 'nut')).value).toBeUnknown();
    for await (const row of await tables.rows<string>('stock'))
      expectTypeOf(row.value).toBeString();
    for await (const row of await tables.rows('stock')) expectTypeOf(row.value).toBeUnknown();
  };
  expectTypeOf(use).toBeFunction();
});
