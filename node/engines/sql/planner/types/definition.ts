/** How a function of DuckDB is defined in terms of those of SQLite and of the engine. */
import type { SortedColumn } from 'sqlite3-parser';
import { errorAt } from '../syntax.ts';
import {
  asPlain,
  asString,
  computed,
  numberOperand,
  type TypedExpr,
  type TypeSite,
  type ValueKind,
} from './typed.ts';

export type DialectCall = TypeSite & {
  readonly name: string;
  readonly args: readonly [TypedExpr, ...TypedExpr[]];
  readonly isDistinct: boolean;
  readonly isWindow: boolean;
  /** The terms of an ORDER BY between the parentheses. */
  readonly order: readonly (SortedColumn & { readonly value: TypedExpr })[];
  /** Prints a call of an aggregate with the FILTER and OVER of this call. */
  readonly aggregate: (name: string, args: string) => string;
  /** Prints this call with all its clauses, but with other arguments and optionally another name. */
  readonly print: (args: readonly string[], name?: string) => string;
};

/**
 * The names, separated by spaces; the parameters as a message shows them, with `?` after an optional one
 * and `…` for any number; and the translation.
 */
export type FunctionDefinition = readonly [
  names: string,
  parameters: string,
  lower: (call: DialectCall) => TypedExpr,
];

export function refuseAt({ span }: TypeSite, reason: string): never {
  throw errorAt('SQL_UNSUPPORTED', span, reason);
}

export function asNumber(value: TypedExpr, site: TypeSite): string {
  return asPlain(numberOperand(value, site.span, site));
}

export function truthValue(text: string): TypedExpr {
  return computed('integer', text, { isTruth: true });
}

/** A translation in which `$0` stands for the first argument as a string, and `#0` for it as a number. */
export function fromTemplate(
  kind: ValueKind | 'truth',
  template: string,
  omitted = '',
): FunctionDefinition[2] {
  return (call) => {
    const text = template.replace(/([$#])(\d)/g, (_, form, at) => {
      const value = call.args[at];
      return value === undefined ? omitted : form === '$' ? asString(value) : asNumber(value, call);
    });
    return kind === 'truth' ? truthValue(text) : computed(kind, text);
  };
}

export function literalArgument(call: DialectCall, at: number, what: string): string {
  return (
    call.args[at]!.literal ??
    refuseAt(call, `${call.name}() takes its ${what} as a string in single quotes`)
  );
}
