/** Parses a query, and refuses what the engine must not run. */

import { type AstNode, parse, type Select } from 'sqlite3-parser';
import { parameterBytesMax } from '../../../../protocol/params.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { cutText, nearestWord } from '../../../base/text.ts';
import type { ReadOptions } from '../../reader/options.ts';
import { currentVersions, plannerFeatures, type SqlVersions } from '../features.ts';
import { pickSettings, type QuerySettings } from '../settings.ts';
import type { SqlTable } from '../table.ts';
import {
  allowedFunctions,
  dateFunctions,
  functionName,
  mergeableAggregates,
  tableFunctions,
} from './allowed-functions.ts';
import { noClock } from './dialect/advice.ts';
import { type QuerySyntax, SyntaxMismatch } from './dialect/tokens.ts';
import { type QueryTranslation, translateQuery } from './dialect/translate.ts';
import { duckdbFunctions } from './duckdb/functions.ts';
import { depthMax, fileName, resolveNames, tooDeep } from './names.ts';
import { argumentsOf, bare, childrenOf, errorAt, folded, isCall, type SqlCall } from './syntax.ts';
import {
  basicFunctions,
  type DialectFunction,
  dialectFunctions,
} from './types/dialect-functions.ts';

export type SqlQuery = {
  /** As the user wrote it. */
  readonly text: string;
  /** The distinct names of the files that the query reads, without quotes. */
  readonly tables: readonly string[];
  /** Shows which names the query mentions. Only the statement from `lowerQuery` can be planned. */
  readonly select: Select;
  /** The options of `read_csv`. */
  readonly reading: ReadOptions;
  readonly settings: QuerySettings;
};

/** A query in SQLite's syntax. The lines and columns in its tree are those of the user's text. */
export type ParsedStatement = Omit<SqlQuery, 'tables' | 'settings'>;

/** Each SELECT uses space on SQLite's stack, and multiplies the planner's work. */
const selectCountMax = 200;

/**
 * @param versions - With the options that have the dialect and the parameters.
 * @throws SqlError SQL_SYNTAX, SQL_UNSUPPORTED, SQL_UNKNOWN_NAME, SQL_TOO_LARGE
 */
export function parseQuery(
  text: string,
  versions: SqlVersions & { readonly options?: unknown } = currentVersions,
): SqlQuery {
  if (text.length > parameterBytesMax)
    throw new SqlError('SQL_TOO_LARGE', `the query has more than ${parameterBytesMax} characters`);
  if (text.includes('\0') || !text.isWellFormed())
    throw new SqlError('SQL_SYNTAX', 'the query has a NUL character or half a surrogate pair');
  const settings = plannerFeatures(versions).settings ? pickSettings(versions.options) : {};
  const statement = parseStatement({ text, settings }, [], versions);
  const { references } = resolveNames(statement.text, statement.select, null);
  return { ...statement, text, settings, tables: [...new Set(references)] };
}

/** Translates and checks a query. @param files - Empty if they have not been read. @throws SqlError */
export function parseStatement(
  query: Pick<SqlQuery, 'text' | 'settings'>,
  files: readonly SqlTable[],
  versions: SqlVersions,
): ParsedStatement {
  const { dialect, reshaping, settings, sheets } = plannerFeatures(versions);
  const syntax = {
    hasReshaping: reshaping,
    hasSheets: sheets,
    isDuckdb: query.settings.dialect === 'duckdb',
    params: settings ? new Map(Object.entries(query.settings.params ?? {})) : null,
  };
  const { text, reading, locate }: QueryTranslation = dialect
    ? translated(query.text, files, syntax)
    : { text: query.text, reading: {} };
  const select = parseSelect(text, locate);
  const added = reshaping ? dialectFunctions : dialect ? basicFunctions : new Map();
  checkTree(select, added, syntax.isDuckdb, locate);
  return { text, select, reading };
}

/** If neither grammar accepts a query, the one that gets further reports the error. */
function translated(
  text: string,
  files: readonly SqlTable[],
  syntax: QuerySyntax,
): QueryTranslation {
  try {
    return translateQuery(text, files, syntax);
  } catch (error) {
    if (!(error instanceof SyntaxMismatch)) throw error;
    if (syntax.isDuckdb || syntax.params?.size) throw error.refusal;
    const parsed = parse(text);
    if (parsed.status !== 'ok' && parsed.errors[0]!.span.offset < error.offset) throw error.refusal;
    return { text, reading: {} };
  }
}

/** Parses a statement without checking what it uses. @throws SqlError SQL_SYNTAX, SQL_UNSUPPORTED */
export function parseSelect(text: string, locate?: QueryTranslation['locate']): Select {
  const parsed = parse(text);
  if (parsed.status !== 'ok') {
    const { message, span, hints } = parsed.errors[0]!;
    const hint = syntaxHint(text, span.offset, hints?.[0]?.message);
    const reason = cutText(message, 200) + (hint === undefined ? '' : `; ${cutText(hint, 200)}`);
    throw errorAt('SQL_SYNTAX', locate?.(span.offset) ?? span, reason);
  }
  const [statement, second] = parsed.root.cmds;
  if (statement === undefined) throw new SqlError('SQL_SYNTAX', 'the query is empty');
  if (statement.type !== 'SelectStmt' || second !== undefined)
    throw errorAt(
      'SQL_UNSUPPORTED',
      (second ?? statement).span,
      'a query must be one SELECT statement',
    );
  return statement.body;
}

/** Replaces the parser's own hints where they would suggest statements that modify tables. */
function syntaxHint(text: string, offset: number, given: string | undefined): string | undefined {
  const start = text.replace(/^(\s+|--.*|\/\*[\s\S]*?\*\/)*/, '');
  if (!/^(select|with|values)\b/i.test(start)) return 'a query must begin with SELECT or WITH';
  if (/\b(from|join)\s+[\w.~-]*$/i.test(text.slice(0, offset).slice(-200)))
    return "write a file's name in single quotes";
  return given?.startsWith('expected delete') ? 'a query must be one SELECT statement' : given;
}

type AddedFunctions = ReadonlyMap<string, DialectFunction>;

/** Also moves the line and column of each node to the user's text. */
function checkTree(
  select: Select,
  added: AddedFunctions,
  isDuckdb: boolean,
  locate: QueryTranslation['locate'],
): void {
  let selects = 0;
  const check = (node: AstNode, depth: number): void => {
    if (locate !== undefined) {
      const { line, col } = locate(node.span.offset);
      Object.assign(node, { span: { ...node.span, line, col } });
    }
    if (depth > depthMax) throw tooDeep(node.span);
    if (node.type === 'SelectFrom' && ++selects > selectCountMax)
      throw errorAt(
        'SQL_TOO_LARGE',
        node.span,
        `a query can have at most ${selectCountMax} SELECTs`,
      );
    const reason = isCall(node)
      ? callRefusal(node, added, isDuckdb)
      : refusal(node, added, isDuckdb);
    const { span } = node.type === 'TableCallSelectTable' ? node.tblName : node;
    if (reason !== null) throw errorAt('SQL_UNSUPPORTED', span, reason);
    for (const child of childrenOf(node)) check(child, depth + 1);
  };
  check(select, 0);
}

function refusal(node: AstNode, added: AddedFunctions, isDuckdb: boolean): string | null {
  switch (node.type) {
    case 'CurrentDateLiteral':
    case 'CurrentTimeLiteral':
    case 'CurrentTimestampLiteral':
      return noClock;
    case 'VariableExpr':
      return `the parameter ${node.name} has no value; write it as $name, and add --param name=VALUE`;
    case 'RaiseExpr':
      return 'RAISE is for triggers';
    case 'IndexedByIndexed':
      return 'a file has no index';
    case 'LikeExpr':
      if (node.op === 'Like' || node.op === 'Glob') return null;
      return `${node.op.toUpperCase()} is not available; use LIKE or GLOB`;
    case 'CollateExpr':
      if (/^["'`[]?(binary|nocase|rtrim)\W?$/i.test(node.collation)) return null;
      return `there is no collation ${node.collation}${isDuckdb ? '; write lower(x)' : ', only BINARY, NOCASE and RTRIM'}`;
    case 'InTableExpr':
      return node.args === undefined ? null : 'write IN (SELECT … FROM …) for a table function';
    case 'TableCallSelectTable':
      if (fileName(node.tblName) === 'unnest' && node.args?.length === 1 && added.has('list'))
        return null;
      if (tableFunctions.includes(folded(fileName(node.tblName)))) return null;
      return `${fileName(node.tblName)}() is not a supported table function; name a file as in FROM 'data.csv'`;
    default:
      return null;
  }
}

/** Suggests only what a typing error can explain: `corr` is as near to `cos` as `lenght` is to `length`. */
function unknownFunction(name: string, isDuckdb: boolean): string {
  if (dialectFunctions.has(name)) return `the function ${name}() needs a later SQL version`;
  const letters = (word: string): string => [...word].sort().join('');
  const lacksOne = (short: string, long: string): boolean =>
    [...long].some((_, at) => long.slice(0, at) + long.slice(at + 1) === short);
  const isMistyped = (known: string): boolean =>
    known[0] === name[0] &&
    (letters(known) === letters(name) ||
      (known.length > 3 && (lacksOne(name, known) || lacksOne(known, name))));
  const nearest = nearestWord(
    name,
    [...allowedFunctions, ...dialectFunctions.keys()].filter(
      (known) => isMistyped(known) && (!isDuckdb || duckdbFunctions.has(known)),
    ),
  );
  const advice =
    nearest === null
      ? 'docs/reference/sql.md lists the functions that you can use'
      : `did you mean ${nearest}()?`;
  return `the function ${name}() is not available; ${advice}`;
}

function usageRefusal(call: SqlCall, { kind, parameters }: DialectFunction): string | null {
  const name = functionName(call);
  const all = parameters.split(', ');
  const { length } = argumentsOf(call);
  if (
    length < all.filter((one) => !/[?…]$/.test(one)).length ||
    (length > all.length && all.at(-1) !== '…')
  )
    return `${name}() has the wrong number of arguments; write ${name}(${parameters.replace(/, (\w+)\?/g, '[, $1]')})`;
  const hasClauses =
    call.type === 'FunctionCallExpr' && (call.filterOver ?? call.distinctness ?? call.orderBy);
  return kind === 'scalar' && hasClauses
    ? `${name}() is not an aggregate; leave out DISTINCT, ORDER BY, FILTER and OVER`
    : null;
}

function callRefusal(call: SqlCall, added: AddedFunctions, isDuckdb: boolean): string | null {
  const name = functionName(call);
  const given = argumentsOf(call);
  if (added.has(name)) return usageRefusal(call, added.get(name)!);
  if (!allowedFunctions.includes(name)) return unknownFunction(cutText(name, 64), isDuckdb);
  if (mergeableAggregates.has(name)) {
    const isDistinct = call.type === 'FunctionCallExpr' && call.distinctness === 'Distinct';
    const isChoice = (name === 'min' || name === 'max') && given.length > 1;
    const countsRows = name === 'count' && given.length === 0 && !isDistinct;
    if (given.length !== 1 && !isChoice && !countsRows) return `${name}() takes one argument`;
  }
  if (!dateFunctions.includes(name)) return null;
  const values = given.slice(name === 'strftime' ? 1 : 0).map(bare);
  const texts = values.map((value) => (value.type === 'StringLiteral' ? folded(value.value) : ''));
  if (values.length === 0 || texts.includes('now')) return noClock;
  const zone = texts.find((text) => text === 'localtime' || text === 'utc');
  const advice = isDuckdb ? 'ts + INTERVAL 2 HOUR' : "'+2 hours'";
  return zone === undefined ? null : `validators have no time zone for '${zone}'; write ${advice}`;
}
