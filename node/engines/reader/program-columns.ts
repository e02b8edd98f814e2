/** The columns that a program declares, and the reader's options in the parameters of its job. */
import type { TypedColumns } from '../../../protocol/input/form.ts';
import { SqlError } from '../../base/sql-error.ts';
import { checkColumn } from './check-column.ts';
import { nameKey } from './column-names.ts';
import type { DecidedColumn } from './column-type.ts';
import { acceptedLosses, type LossKind } from './losses.ts';
import { pickReadOptions, type ReadOptions, readOptionNames } from './options.ts';
import { decodeText } from './rows.ts';
import { currencyOf, isNumeric } from './tally.ts';

/** The reader's messages name the flags of `sql`. */
export const optionAdvice =
  `a program takes the options for reading in its parameters, as in --params '{"read":{"decimal":","}}'; ` +
  'likewise "dateFormat":"dmy", "nulls":["-"], "accept":["totals"], "headerLine":0, "sheet", "delimiter", "quote", "escape" ' +
  'and "comment", with "" for none. The types of its columns are in its program.json';

export type ProgramColumn = {
  readonly name: string;
  /** The key of its name in a file. */
  readonly key: string;
  readonly mayMixCurrencies: boolean;
};

export type ProgramReading = {
  readonly options: ReadOptions;
  readonly accept: readonly LossKind[];
  readonly declared: readonly ProgramColumn[];
};

function refuseOption(name: string, expected: string): never {
  throw new SqlError('SQL_TABLE', `"${name}" in the parameters is invalid: expected ${expected}`);
}

function givenOptions(parameters: Uint8Array): ReadOptions & Pick<ProgramReading, 'accept'> {
  let given: { readonly read?: unknown; readonly headerLine?: unknown } | null;
  try {
    given = JSON.parse(decodeText(parameters));
  } catch {
    return { accept: [] };
  }
  const read = given?.read ?? {};
  const known: readonly string[] = [...readOptionNames, 'accept'];
  if (typeof read !== 'object' || Object.keys(read).some((name) => !known.includes(name)))
    refuseOption('read', `an object with any of ${known.join(', ')}`);
  const all = { headerLine: given?.headerLine, accept: undefined, ...read };
  return {
    ...pickReadOptions(all, refuseOption),
    accept: acceptedLosses(all.accept, refuseOption),
  };
}

/** @throws SqlError SQL_TABLE for an invalid option */
export function programReading(columns: TypedColumns, parameters: Uint8Array): ProgramReading {
  const { accept, ...given } = givenOptions(parameters);
  const types = new Map(
    Object.entries(given.types ?? {}).map(([name, type]) => [nameKey(name), type]),
  );
  const declared = Object.entries(columns).map(([name, type], at): ProgramColumn => {
    const chosen = types.get(nameKey(name));
    if (chosen !== undefined && (type === 'number' ? !isNumeric(chosen) : chosen !== type))
      refuseOption(
        'types',
        `a type that fits ${JSON.stringify(name)}, which the program declares as ${type}`,
      );
    const key =
      given.headerLine === 0 && !/^column\d+$/i.test(name) ? `column${at + 1}` : nameKey(name);
    types.set(key, chosen ?? (type === 'number' ? 'real' : type));
    return { name, key, mayMixCurrencies: chosen !== undefined };
  });
  return { options: { ...given, types: Object.fromEntries(types) }, accept, declared };
}

/** Returns the warnings about a declared column. @throws SqlError if its values are uncertain */
export function checkDeclared(
  column: DecidedColumn,
  { name, mayMixCurrencies }: ProgramColumn,
  { nulls }: ReadOptions,
): readonly string[] {
  const { currency, otherCurrency } = column.evidence.examples;
  if (otherCurrency && !mayMixCurrencies)
    throw new SqlError(
      'SQL_CELL',
      `${otherCurrency.place} has ${JSON.stringify(otherCurrency.text)} in the column ${JSON.stringify(name)}, ` +
        `but ${currency!.place} is in ${currencyOf(currency)}: to ignore the currencies, add ` +
        `"read":${JSON.stringify({ types: { [name]: 'decimal' } })} to the parameters`,
    );
  return checkColumn(column, ['order'], nulls);
}
