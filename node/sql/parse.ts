/** Parses a query, and refuses what the engine must not run. */
import { type AstNode, parse, type Select } from 'sqlite3-parser';
import { parameterBytesMax } from '../../protocol/params.ts';
import { SqlError } from '../reader/error.ts';
import { cutText, nearestWord } from '../text.ts';
import {
  allowedFunctions,
  dateFunctions,
  functionName,
  mergeableAggregates,
  tableFunctions,
} from './allowed-functions.ts';
import { depthMax, fileName, resolveNames, tooDeep } from './names.ts';
import { argumentsOf, bare, childrenOf, errorAt, folded, isCall, type SqlCall } from './syntax.ts';

export type SqlQuery = {
  readonly text: string;
  /** The distinct names of the files that the query reads, without quotes. */
  readonly tables: readonly string[];
  readonly select: Select;
};

/** Each SELECT uses space on SQLite's stack, and multiplies the planner's work. */
const selectCountMax = 200;

/** @throws SqlError SQL_SYNTAX, SQL_UNSUPPORTED, SQL_UNKNOWN_NAME, SQL_TOO_LARGE */
export function parseQuery(text: string): SqlQuery {
  if (text.length > parameterBytesMax)
    throw new SqlError('SQL_TOO_LARGE', `the query has more than ${parameterBytesMax} characters`);
  if (text.includes('\0') || !text.isWellFormed())
    throw new SqlError('SQL_SYNTAX', 'the query has a NUL character or half a surrogate pair');
  const select = parseSelect(text);
  checkTree(select);
  return { text, tables: [...new Set(resolveNames(text, select, null).references)], select };
}

/** Parses a statement without checking what it uses. @throws SqlError SQL_SYNTAX, SQL_UNSUPPORTED */
export function parseSelect(text: string): Select {
  const parsed = parse(text);
  if (parsed.status !== 'ok') {
    const { message, span, hints } = parsed.errors[0]!;
    const hint = syntaxHint(text, span.offset, hints?.[0]?.message);
    const reason = cutText(message, 200) + (hint === undefined ? '' : `; ${cutText(hint, 200)}`);
    throw errorAt('SQL_SYNTAX', span, reason);
  }
  const [statement, second] = parsed.root.cmds;
  if (statement === undefined) throw new SqlError('SQL_SYNTAX', 'the query is empty');
  if (statement.type !== 'SelectStmt' || second !== undefined)
    throw errorAt('SQL_UNSUPPORTED', (second ?? statement).span, 'a query is one SELECT statement');
  return statement.body;
}

/** Replaces the parser's own hints where they would suggest statements that modify tables. */
function syntaxHint(text: string, offset: number, given: string | undefined): string | undefined {
  const start = text.replace(/^(\s+|--.*|\/\*[\s\S]*?\*\/)*/, '');
  if (!/^(select|with|values)\b/i.test(start)) return 'a query begins with SELECT or WITH';
  if (/\b(from|join)\s+[\w.~-]*$/i.test(text.slice(0, offset).slice(-200)))
    return "write a file's name in single quotes";
  return given?.startsWith('expected delete') ? 'a query is one SELECT statement' : given;
}

function checkTree(select: Select): void {
  let selects = 0;
  const check = (node: AstNode, depth: number): void => {
    if (depth > depthMax) throw tooDeep(node.span);
    if (node.type === 'SelectFrom' && ++selects > selectCountMax)
      throw errorAt('SQL_TOO_LARGE', node.span, `a query has at most ${selectCountMax} SELECTs`);
    const reason = isCall(node) ? callRefusal(node) : refusal(node);
    const { span } = node.type === 'TableCallSelectTable' ? node.tblName : node;
    if (reason !== null) throw errorAt('SQL_UNSUPPORTED', span, reason);
    for (const child of childrenOf(node)) check(child, depth + 1);
  };
  check(select, 0);
}

const noClock = 'the present time differs between validators; write the date into the query';

function refusal(node: AstNode): string | null {
  switch (node.type) {
    case 'CurrentDateLiteral':
    case 'CurrentTimeLiteral':
    case 'CurrentTimestampLiteral':
      return noClock;
    case 'VariableExpr':
      return `the parameter ${node.name} has no value; write the value into the query`;
    case 'RaiseExpr':
      return 'RAISE is for triggers';
    case 'IndexedByIndexed':
      return 'a file has no index';
    case 'LikeExpr':
      if (node.op === 'Like' || node.op === 'Glob') return null;
      return `${node.op.toUpperCase()} is not available; use LIKE or GLOB`;
    case 'CollateExpr':
      if (/^["'`[]?(binary|nocase|rtrim)\W?$/i.test(node.collation)) return null;
      return `there is no collation ${node.collation}, only BINARY, NOCASE and RTRIM`;
    case 'InTableExpr':
      return node.args === undefined ? null : 'write IN (SELECT … FROM …) for a table function';
    case 'TableCallSelectTable':
      if (tableFunctions.includes(folded(fileName(node.tblName)))) return null;
      return `${fileName(node.tblName)}() is not a supported table function; name a file as in FROM 'data.csv'`;
    default:
      return null;
  }
}

function callRefusal(call: SqlCall): string | null {
  const name = functionName(call);
  const given = argumentsOf(call);
  if (!allowedFunctions.includes(name)) {
    if (name === 'now') return noClock;
    if (name.startsWith('random')) return `${name}() differs between validators`;
    const nearest = nearestWord(cutText(name, 64), allowedFunctions);
    const advice = nearest === null ? 'see docs/reference/sql.md' : `did you mean ${nearest}()?`;
    return `the function ${name}() is not available; ${advice}`;
  }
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
  return zone === undefined ? null : `validators have no time zone for '${zone}'; write '+2 hours'`;
}
