/**
 * Writes the view of a collection, and the index of its ids, for SQLite and PostgreSQL.
 *
 * An index is computed when the mirror stores a row, so the expression of an id must not fail for any key.
 * The expression of a field fails for a row that a migration has yet to rewrite, instead of giving a wrong value.
 */
import {
  columnNamer,
  type SqlCollection,
  sqlNameBytesMax,
  type ValueColumn,
} from '../verifier/tables/collections.ts';
import type { MirrorDatabase } from './database.ts';

/** `body` follows `create KIND NAME`. */
export type ViewObject = {
  readonly kind: 'view' | 'index';
  readonly name: string;
  readonly body: string;
};

/** Except for `text` and `name`, the arguments that are strings are expressions. */
type ViewDialect = {
  readonly text: (text: string) => string;
  readonly name: (name: string) => string;
  /** The position of the key's first slash, or 0. */
  readonly slash: string;
  /** Decodes the escapes of JSON, with which keys are stored. */
  readonly unescaped: (text: string) => string;
  /** A part of an id after the first, from 1. */
  readonly laterPart: (at: number) => string;
  readonly integer: (text: string) => string;
  /** `type` is NULL if the value is missing. */
  readonly field: (field: string | null) => { readonly type: string; readonly value: string };
  readonly constant: (json: string) => string;
  /** What `converted` takes for the stored form of a `bigint`, or else `failure`. */
  readonly bigint: (json: string, failure: string) => string;
  readonly typeNames: Readonly<Record<ValueColumn['type'], readonly string[]>>;
  readonly converted: (value: string, type: ValueColumn['type']) => string;
  /** Fails with an error that quotes the message. It has the type of a JSON value. */
  readonly failure: (message: string) => string;
};

const sqlite: ViewDialect = {
  text: (text) => `('${text.replaceAll("'", "''").replaceAll('\0', "' || char(0) || '")}')`,
  name: (name) => `"${name.replaceAll('"', '""')}"`,
  slash: "instr(key, '/')",
  unescaped: (text) => elementOf(`'["' || ${text} || '"]'`, 0),
  laterPart: (at) =>
    elementOf(
      `'["' || replace(replace(substr(key, ${sqlite.slash} + 1), ' ', '","'), '!', '\\u00') || '"]'`,
      at - 1,
    ),
  integer: (text) => `cast(${text} as integer)`,
  field: (field) => {
    if (field === null || /^[A-Za-z_]\w*$/.test(field)) {
      const path = field === null ? "'$'" : `'$.${field}'`;
      return { type: `json_type(data, ${path})`, value: `json_extract(data, ${path})` };
    }
    // The syntax of a path with other characters depends on the version of SQLite.
    const member = `from json_each(data) where key = ${sqlite.text(field)}`;
    return { type: `(select type ${member})`, value: `(select value ${member})` };
  },
  constant: (json) => `json_extract(${json}, '$')`,
  bigint: (json, failure) => {
    const digits = `json_extract(${json}, '$."$bigint"')`;
    const integer = sqlite.integer(digits);
    const advice = 'read its digits from the stored row, or use PostgreSQL';
    const huge = sqlite.failure(`'the row ' || key || ' has more than 64 bits; ${advice}'`);
    return `case when cast(${integer} as text) = ${digits} then ${integer} when ${digits} is null then ${failure} else ${huge} end`;
  },
  typeNames: {
    string: ['text'],
    number: ['integer', 'real'],
    bigint: ['object'],
    boolean: ['true', 'false'],
    json: [],
  },
  converted: (value) => value,
  failure: (message) => `json_extract('0', ${message})`,
};

/** Versions of SQLite decode U+0000 differently, so they would disagree about an index that has it. */
function elementOf(list: string, at: number): string {
  const safe = String.raw`replace(replace(${list}, '\\', '\u005c'), '\u0000', '\ufffd')`;
  return `case when json_valid(${list}) then json_extract(${safe}, '$[${at}]') end`;
}

/** The connection takes each `?` for a parameter, and PostgreSQL's text cannot hold U+0000. */
const postgres: ViewDialect = {
  text: (text) =>
    `E'${text.replace(/['\\]/g, '$&$&').replaceAll('?', '\\x3f').replaceAll('\0', '\ufffd')}'`,
  name: (name) => `U&"${name.replace(/["\\]/g, '$&$&').replaceAll('?', '\\003f')}"`,
  slash: "strpos(key, '/')",
  unescaped: (text) =>
    String.raw`(('"' || replace(replace(${text}, E'\\\\', E'\\u005c'), E'\\u0000', E'\\ufffd') || '"')::jsonb #>> '{}')`,
  laterPart: (at) =>
    postgres.unescaped(
      String.raw`regexp_replace(split_part(substr(key, ${postgres.slash} + 1), ' ', ${at}), '!([0-2][0-9a-f])', E'\\\\u00\\1', 'g')`,
    ),
  integer: (text) => `substring(${text} from '^-{0,1}[0-9]{1,16}$')::bigint`,
  field: (field) => {
    const value = field === null ? 'data' : `(data -> ${postgres.text(field)})`;
    return { type: `jsonb_typeof(${value})`, value };
  },
  constant: (json) => `${json}::jsonb`,
  bigint: (json, failure) => `coalesce(${json} -> '$bigint', ${failure})`,
  typeNames: {
    string: ['string'],
    number: ['number'],
    bigint: ['object'],
    boolean: ['boolean'],
    json: [],
  },
  converted: (value, type) =>
    ({
      string: `${value} #>> '{}'`,
      number: `${value}::numeric`,
      bigint: `(${value} #>> '{}')::numeric`,
      boolean: `${value}::boolean`,
      json: value,
    })[type],
  failure: (message) => `to_jsonb((${message})::integer)`,
};

/** @see docs/reference/definition-format.md */
function idExpressions(sql: ViewDialect, { name, ids }: SqlCollection): readonly string[] {
  const start = name.length + 2;
  const first =
    ids.length === 1
      ? `substr(key, ${start})`
      : `substr(key, ${start}, abs(${sql.slash} - ${start}))`;
  return ids.map(({ type }, at) => {
    const text =
      at > 0
        ? sql.laterPart(at)
        : sql.unescaped(`replace(replace(${first}, '%2F', '/'), '%25', '%')`);
    if (type === 'string') return text;
    const number = sql.integer(text);
    if (at === 0) return number;
    return `case when ${text} like '-%' then -${number} - ${2 ** 53} else ${number} end`;
  });
}

const advice = '; finish the deployment with anwansi table deploy';

function valueExpression(sql: ViewDialect, collection: SqlCollection, column: ValueColumn): string {
  const { type, fallback } = column;
  const found = sql.field(column.field);
  const failure = sql.failure(`'the row ' || key || ' does not match the definition${advice}'`);
  const plain = (json: string): string => (type === 'bigint' ? sql.bigint(json, failure) : json);
  const given =
    fallback === null ? 'null' : plain(sql.constant(sql.text(JSON.stringify(fallback ?? null))));
  const cases = [
    `when '' then ${fallback === undefined ? failure : given}`,
    "when 'null' then null",
    ...sql.typeNames[type].map((name) => `when '${name}' then ${plain(found.value)}`),
    `else ${type === 'json' ? found.value : failure}`,
  ];
  const value = `case coalesce(${found.type}, '') ${cases.join(' ')} end`;
  const isOld = [
    ...collection.formerFields.map((field) => `${sql.field(field).type} is not null`),
    ...collection.filledFields.map((field) => `${sql.field(field).type} is null`),
  ].join(' or ');
  const checked = isOld ? `case when ${isOld} then ${failure} else ${value} end` : value;
  return sql.converted(`(${checked})`, type);
}

/** The mirror's own SQL tables whose names a collection can have. */
const takenNames = ['rows', 'changes', 'messages', 'versions', 'heads', 'separators'];
const indexSuffix = '_by_id';

export function viewName(prefix: string, { name }: SqlCollection): string {
  const lower = name.toLowerCase();
  const full = `${prefix}_${lower}${takenNames.includes(lower) ? '_view' : ''}`;
  return full.slice(0, sqlNameBytesMax - indexSuffix.length);
}

export function viewObjects(
  dialect: MirrorDatabase['dialect'],
  prefix: string,
  collection: SqlCollection,
): readonly ViewObject[] {
  const sql = { sqlite, postgres }[dialect];
  const { name, ids, columns, isOpen, moveKeys } = collection;
  const view = viewName(prefix, collection);
  const idTexts = idExpressions(sql, collection);
  const outputs = [
    ...ids.map((id, at) => `${idTexts[at]} as ${id.name}`),
    ...columns.map((one) => `${valueExpression(sql, collection, one)} as ${sql.name(one.name)}`),
    ...(isOpen ? [`data as ${sql.name(columnNamer([...ids, ...columns])('data'))}`] : []),
  ];
  const range = `key >= '${name}:' and key < '${name};' and ${sql.slash} ${ids.length === 1 ? '=' : '>'} 0`;
  const pending = sql.failure(
    `'a migration has not yet moved all rows, as ' || key || ' shows${advice}'`,
  );
  // As the outer loop, this is evaluated even if no row has moved yet.
  const guard = `(select (select ${pending} from ${prefix}_rows where key in (${moveKeys.map(sql.text).join()})) as pending) as moves`;
  const source =
    moveKeys.length === 0
      ? `${prefix}_rows where ${range}`
      : `${guard} cross join ${prefix}_rows where pending is null and ${range}`;
  const keys = idTexts.map((text) => `(${text})`).join(', ');
  return [
    { kind: 'view', name: view, body: `as select ${outputs.join(', ')} from ${source}` },
    { kind: 'index', name: view + indexSuffix, body: `on ${prefix}_rows (${keys}) where ${range}` },
  ];
}
