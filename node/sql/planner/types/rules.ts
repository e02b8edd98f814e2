/** What the version and the settings of a query decide about its types. */

import type { Expr } from 'sqlite3-parser';
import type { SqlOrigin } from '../names.ts';
import type { ComparisonSite } from './compare.ts';
import type { DialectCall } from './definition.ts';
import type { QueryTyper } from './expressions.ts';
import type { TypedExpr, TypeSite } from './typed.ts';

/** The places where a dialect with strict types replaces SQLite's meaning. */
export type StrictRules = {
  /** Undefined leaves the expression to the common code. */
  readonly expression: (expr: Expr, typer: QueryTyper) => TypedExpr | undefined;
  readonly call: (call: DialectCall) => TypedExpr;
  readonly comparable: (values: readonly TypedExpr[], site: ComparisonSite) => readonly string[];
  /** The type of a column of a UNION, and the conversion of one part to it. */
  readonly unitedType: (values: readonly TypedExpr[], site: TypeSite) => TypedExpr;
  readonly toType: (value: TypedExpr, type: TypedExpr, site: TypeSite) => string;
};

export type TypeRules = {
  readonly hasCorrections: boolean;
  readonly isDialectNamed: boolean;
  /** Whether an option gives the column's type. */
  readonly isDeclared: (column: SqlOrigin) => boolean;
  readonly strict: StrictRules | undefined;
};
