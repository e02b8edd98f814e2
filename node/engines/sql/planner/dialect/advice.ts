/** What to write instead of the constructs and functions that are not available. */

const lists = 'docs/reference/sql.md has the list functions of SQL version 3';
const offsets = 'timestamps are in UTC, so add the offset, as in ts + INTERVAL 2 HOUR';

const needsVersion = 'needs SQL version 3';
export const noClock = 'the present time differs between validators; write the date into the query';

export const tooLong =
  'the query is too long once its parameters, aliases and types are written out; read long values from a file, or compute repeated expressions in a subquery';

export const constructAdvice = {
  anti: 'ANTI JOIN is not available; write WHERE NOT EXISTS (SELECT 1 FROM … WHERE …)',
  asof: 'ASOF JOIN is not available; write a JOIN with QUALIFY row_number() OVER (PARTITION BY … ORDER BY time DESC) = 1',
  byName:
    'UNION BY NAME is not available; list the columns in the same order, with NULL for missing ones',
  distinctWindow:
    'a window function does not take DISTINCT; compute the aggregate with GROUP BY in a subquery, and join that',
  exceptAll:
    'INTERSECT ALL and EXCEPT ALL are not available; leave out ALL, and to keep duplicates, number them with row_number() OVER (PARTITION BY …)',
  ignoreNulls:
    'IGNORE NULLS is not available; write arg_max(x, time) OVER (…) for the last value that is not NULL, or arg_min for the first',
  intersect:
    'databases differ on whether INTERSECT comes before UNION and EXCEPT; put the first operation in parentheses',
  lateral:
    'LATERAL is not available; write a subquery in the select list, or a JOIN with QUALIFY row_number() OVER (…) <= n',
  list: `a list is not available in this place; ${lists}`,
  method:
    "a dot only follows the name of a table; write lower(x) for x.lower(), and x ->> 'field' for a field",
  percent:
    'LIMIT takes a number of rows; for a share, write QUALIFY cume_dist() OVER (ORDER BY …) <= 0.1',
  pivot: `PIVOT ${needsVersion}`,
  positional: 'POSITIONAL JOIN is not available; join on row_number() OVER (ORDER BY …)',
  quantifier:
    'only = ANY (SELECT …) and <> ALL (SELECT …) are available; write IN (1, 2), EXISTS, or a comparison with (SELECT max(…) …)',
  rollup: `write GROUP BY ROLLUP (a, b), which ${needsVersion}`,
  sample:
    'a random sample differs between validators; write a condition such as WHERE id % 100 = 0',
  semi: 'SEMI JOIN is not available; write WHERE EXISTS (SELECT 1 FROM … WHERE …)',
  struct: "structs are not available; write separate columns, or json_object('name', value)",
  subscript:
    "this subscript is not available; write list_extract(list, n), substr(text, start, length), or x ->> 'field'",
  summarize: `SUMMARIZE ${needsVersion}`,
  symmetric: 'BETWEEN SYMMETRIC is not available; write BETWEEN least(a, b) AND greatest(a, b)',
  ties: 'WITH TIES is not available; write QUALIFY rank() OVER (ORDER BY …) <= n',
  timeZone: `AT TIME ZONE is not available; ${offsets}`,
  unnest:
    'a select list can have one unnest(), without aggregates or windows; otherwise write FROM t, unnest(t.tags) AS u(tag)',
  unpivot: `UNPIVOT ${needsVersion}`,
} as const;

const alternatives: readonly (readonly [names: string, advice: string, inDuckdb?: string])[] = [
  ['rollup|cube|grouping(_id)?', constructAdvice.rollup],
  ['(list|array)(_\\w+)?|(str(ing)?_)?split(_regex)?|string_to_array|regexp_split_to_\\w+', lists],
  [
    'regexp_(extract_all|substr|match)',
    'write regexp_extract(text, pattern, group) for the first match',
  ],
  [
    'unnest|explode|jsonb?_array_elements(_text)?',
    'write FROM t, json_each(t.column) for the elements of a JSON array',
    'write FROM t, unnest(t.tags) AS u(tag) for a list; JSON in a string needs the SQLite dialect',
  ],
  ['generate_series|range|approx_count_distinct', `it ${needsVersion}`],
  [
    'row|struct_\\w+|map(_\\w+)?|jsonb?_build_object',
    "write separate columns, or json_object('name', value)",
  ],
  ['jsonb?_agg', 'write json_group_array(x)', 'write to_json(list(x))'],
  [
    'json_keys',
    'select key FROM t, json_each(t.column)',
    "write x ->> 'field' for each field; listing the keys needs the SQLite dialect",
  ],
  ['to_json', 'write json_quote(x)'],
  ['columns', 'list the columns, or write * EXCLUDE (…)'],
  ['(approx|reservoir)_quantile', 'write quantile_cont(x, fraction)'],
  ['histogram|approx_top_k|entropy', 'start from SELECT x, count(*) … GROUP BY x'],
  ['width_bucket', 'write floor((x - low) / width) + 1'],
  ['mad', 'write median(abs(x - (SELECT median(x) FROM …)))'],
  ['product', 'write exp(sum(ln(x))) for positive numbers'],
  ['bit_(and|or|xor)', 'write min(x & 1), max(x & 1) or sum(x & 1) % 2 for each bit'],
  ['stdev|std|sd', 'write stddev(x)'],
  ['var', 'write variance(x)'],
  ['average', 'write avg(x)'],
  [
    'to_char|date_format|format_date',
    "write strftime(day, '%Y-%m-%d'), or printf('%.2f', x::double) for a number",
  ],
  ['to_date|str_to_date|parse_date', "write strptime(text, '%d/%m/%Y')::date"],
  ['to_number|convert|try', 'write try_cast(x AS double), or another type'],
  [
    'age|months_between|timestampdiff',
    "write date_sub('year', earlier, later) for complete years or another unit",
  ],
  ['dateadd|add_months|make_interval', 'write day + INTERVAL (n) MONTH, or another unit'],
  ['date_bin', 'write time_bucket(INTERVAL 15 MINUTE, ts)'],
  ['timezone|convert_timezone', offsets],
  ['nvl', 'write coalesce(a, b)'],
  ['charindex|locate', 'write strpos(text, part)'],
  ['regexp_like', 'write regexp_matches(text, pattern)'],
  ['initcap', 'write upper(left(x, 1)) || lower(substr(x, 2)) for one word'],
  ['overlay', 'write left(text, n) || part || substr(text, m)'],
  ['strip_accents|unaccent', "write translate(text, 'áé', 'ae')"],
  [
    'md5|sha1|sha256|hash',
    'group or join by the values themselves, or number them with dense_rank() OVER (ORDER BY x)',
  ],
  [
    '(damerau_)?levenshtein|jaro\\w+|jaccard|similarity',
    'compare strings with ILIKE or regexp_matches(text, pattern)',
  ],
  ['isnan', 'write x IS NULL, because NaN is read as NULL'],
];
const patterns = alternatives.map(([names]) => new RegExp(`^(${names})$`));

/** The reason for refusing a function of other databases, if it is a known one. */
export function functionAdvice(name: string, isDuckdb: boolean): string | undefined {
  if (/^(now|today|getdate|(get_)?current_(date|time|timestamp))$/.test(name)) return noClock;
  if (/^(random|uuid|gen_random)/.test(name)) return `${name}() differs between validators`;
  const [, advice, inDuckdb = advice] =
    alternatives[patterns.findIndex((pattern) => pattern.test(name))] ?? [];
  return advice && `the function ${name}() is not available; ${isDuckdb ? inDuckdb : advice}`;
}
