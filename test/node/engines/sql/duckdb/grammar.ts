/**
 * Generates typed queries with every operator and function of the DuckDB dialect.
 *
 * It extends the grammar of the extensions. An expression in ⟦ ⟧ can be NaN or -0 in DuckDB, which are the
 * documented differences, so DuckDB's copy of the query turns them into NULL and 0. Inexact functions and
 * extreme doubles occur only in `rough`, whose values are shown, but never rounded or compared.
 */
import { rules } from '../dialect/grammar.ts';

const added: Readonly<Record<string, string>> = {
  int: `{big¦null::bigint¦0}
    (<int>::bigint {+¦-¦*} <int>)
    (<int> {%¦//} {3¦-4¦nullif(k, 0)})
    {mod¦divide}(<int>, {5¦-2})
    (<int> {&¦|} <int> {>> 1¦+ 1¦})
    ({- ¦+ ¦~ }<int> + (id << 2))
    {abs¦trunc¦round}(<int>)
    round(<int>::bigint, {1¦-1¦-2})
    sign(<numeric>)::int
    {cast¦try_cast}({<decimal>¦<bool>¦x¦m} as bigint)
    try_cast({<text>¦<real>¦e} as bigint)
    {length¦char_length¦character_length¦unicode}(<text>)
    {instr¦strpos}(<text>, <part>)
    {coalesce¦ifnull¦nullif}(<int>, {<int>¦'3'¦null})
    if(<bool>, <int>, <int>)
    case <int> when <small> then <int> when 2 then '5' end
    {millennium¦century¦decade¦isoyear¦weekofyear¦yearweek¦dayofmonth¦weekday¦isodow¦second¦millisecond¦microsecond¦epoch_us¦epoch_ms}(<moment>)
    {datepart('day'¦datesub('day', d}, <moment>)
    {len¦length¦array_length¦list_unique}(<list>)::bigint
    {list_min¦list_max¦list_sum}(<ints>)::bigint
    {list_extract¦list_element¦array_extract}(<ints>, <small>)
    {list_position¦array_position}({<ints>, <int>¦<texts>, <text>})
    json_array_length(j{¦, <path>})::bigint`,
  decimal: `{p::decimal(6, 2)¦p::decimal(6, 2)¦2.50¦(-0.125)¦null::decimal(4, 1)}
    (<decimal> {+¦-¦*} {<decimal>¦k¦3})
    (<decimal> % {2¦0.3¦(-1.5)})
    {abs¦floor¦ceil¦ceiling¦trunc¦round¦ - }(<decimal>)
    round(<decimal>, {0¦1¦5¦-1})
    try_cast({<real>¦<text>¦<int>} as decimal(12, 2))
    {coalesce¦greatest¦least}(<decimal>, {<decimal>¦n})`,
  real: `⟦<real> {+¦-¦*} {<real>¦<int>}⟧
    ⟦<numeric> / <numeric>⟧
    ⟦<real> % <numeric>⟧
    ⟦{abs¦floor¦ceil¦trunc¦round¦ - ¦sqrt}(<real>::double)⟧
    ⟦round(<real>::double, <small>)⟧
    {floor¦ceiling}(<int>)
    {coalesce¦nullif}(<real>::double, <numeric>)
    case when <bool> then <real>::double else <int> end
    ⟦try_cast(<text> as double)⟧`,
  numeric: '{<int>¦<decimal>¦<real>}',
  rough: `{acos¦acosh¦asin¦asinh¦atan¦atanh¦cos¦cosh¦sin¦sinh¦tan¦tanh¦degrees¦radians¦exp¦sqrt¦cbrt¦ln¦log¦log2¦log10}({<numeric>¦e})
    {atan2¦pow¦power¦log}({<numeric>¦e}, <numeric>)
    (e {+¦-¦*¦/} {<numeric>¦pi()})
    {abs¦floor¦ceil¦round¦sign}(e)
    list_avg(<ints>)
    to_timestamp({n¦m})
    make_time(id % 24, 59, abs(m))`,
  span: 'to_{centuries¦decades¦years¦quarters¦months¦weeks¦days¦hours¦minutes¦seconds¦milliseconds¦microseconds}(<small>)',
  date: `date({<moment>¦'2024-02-29'})
    date_add(<date>, <small>)
    {coalesce¦nullif}(<date>, {d¦'2024-01-01'})`,
  stamp: `datetrunc('month', <moment>)
    date_add(<moment>, <span>)
    make_timestamp({n::bigint * 1234567¦2024, 1, 1 + id, 3, 4, 5.5})
    try_cast({v¦w} as timestamp)
    case when <bool> then <date> else <stamp> end`,
  path: "{'a'¦'b'¦'c d'¦'$.b[1]'¦'$.b[#-1]'¦'$.o.k'¦'$'¦'o'}",
  json: `(j -> {<path>¦0¦k})
    json_extract({j¦<json>}, <path>)
    {to_json¦json_array}({<exact>¦<bool>¦<real>¦<list>})
    json_object('a', <exact>, 'b', <json>)`,
  text: `{u¦u¦w¦null::text}
    {lower¦upper¦trim¦ltrim¦rtrim¦md5}(<text>)
    {trim¦ltrim¦rtrim}(<text>, <part>)
    {substr¦substring}(<text>, <small>{¦, <small>})
    (<text>)[<small>{¦:¦:<small>}]
    replace(<text>, <part>, <text>)
    (<shown> || <shown>)
    concat(<shown>, <shown>)
    concat_ws({'-'¦g}, <shown>, <shown>)
    cast({<shown>¦e¦<json>} as varchar)
    chr(id * 20 + 33)
    printf('{%d¦%05d¦%-4d¦%,d} {%s¦%6s¦%-6s} %.{0¦1¦3}f%%', <int>, <text>, <real>)
    format('⟨⟩: ⟨:.2f⟩', {<int>¦<text>¦<bool>¦<date>}, <real>)
    ({j¦<json>} ->> <path>)
    json_extract_string(j, <path>)
    {coalesce¦nullif¦greatest¦least}(<text>, <text>)
    strftime('%Y %f', <moment>)
    (<texts>)[<small>]
    array_to_string(<list>, <part>)`,
  shown: '{<text>¦<numeric>¦<moment>¦<bool>}',
  ints: `{l¦l¦[1, null, k]}
    {[<int>::bigint, <int>]¦list_value(<int>::bigint)}
    {range¦generate_series}(<small>{¦, <small>¦, <small>, -2})
    {list_sort¦list_reverse_sort¦list_reverse}(<ints>)
    list_sort(list_distinct(<ints>))
    {list_slice¦array_slice}(<ints>, <small>, <small>)
    {list_concat¦array_concat}(<ints>, <ints>)
    {list_append¦array_append}(<ints>, <int>)`,
  texts: `{tags¦['a', s]}
    {string_split¦str_split¦string_to_array¦split}(<text>, {<part>¦g})
    {list_sort¦list_reverse}(<texts>)
    (<texts>)[{¦<small>}:<small>]`,
  list: '{<ints>¦<texts>}',
  compare: '{=¦<>¦<¦<=¦>¦>=¦is distinct from¦is not distinct from}',
  bool: `(<numeric> <compare> <numeric>)
    ({<text> <compare> <text>¦<bool> <compare> <bool>¦<moment> <compare> <moment>})
    ({<int> <compare> '7'¦<moment> <compare> '2024-01-05 10:00:00'¦<bool> = 'true'¦<int>::text = 7})
    (<text> {¦not} like {'%A%'¦'_b%'¦'%é'¦'%1_%'¦u¦'%!%%' escape '!'})
    ({<text> glob '*a*'¦ilike_escape(<text>, 'A!_%', '!')})
    (<numeric> {¦not} {between <numeric> and <numeric>¦in (1, 2.5, <int>)})
    ({<text> in ('a', <text>)¦<text> not in ('a', s)¦<int> in [1, null, k]})
    ({¦not} <int> = <int> is {¦not} {null¦true¦false})
    (<value> is {¦not} null)
    try_cast({<text>¦<numeric>} as boolean)
    {isfinite¦isinf}(<real>)
    {prefix¦suffix}(<text>, <part>)
    {contains¦list_contains¦list_has¦array_contains}({<ints>, <int>¦<texts>, <text>})`,
  value: '{<decimal>¦<real>¦<bool>¦<int>¦<text>}',
  output: '{<value>¦<value>¦<value>¦<rough>¦<list>¦<json>}',
  aggregate: `{sum¦avg¦min¦max¦count}({<int>¦<decimal>¦<number>})
    {sum¦min¦max¦countif}(<bool>)
    {stddev_samp¦var_samp¦median}({x¦m¦n})
    {argmin¦argmax¦min_by¦arg_max_null}(<value>, id)
    quantile(<exact>, 0.5)
    count(*)`,
  grouped: `{string_agg¦group_concat¦listagg}(<shown>{¦, ';'} order by <exact> {¦desc}, id)
    {list¦array_agg}({<exact>¦<bool>¦<real>} order by <exact>, id)
    {count¦sum}(distinct <int>)
    {approx_count_distinct(b)¦mode(k * 0)}`,
  ranking: `{row_number¦rank¦dense_rank¦percent_rank¦cume_dist}()
    ntile(3)
    {lag¦lead}({<value>¦<value>, 2¦<int>, 1, 0¦<real>, 0, 1})
    {first_value¦last_value¦first¦last}(<value>)
    nth_value(<value>, 2)`,
  sets: '{rollup (a, c)¦cube (a, c)¦a, rollup (c)¦grouping sets ((a, c), a, (), ())¦rollup ((1, 2))}',
  query: `select id, <output>, <output> from t order by id
    select id, <output>, <output> from t order by id
    select id, <output> from t where <bool> order by <value> {¦desc}, id limit 12
    select {skewness¦kurtosis}(<number>) from t
    select id, <ranking> over ({¦partition by <key>} order by <exact> {¦desc}, id) from t order by id
    select {g¦left(s, 1)¦b} as a, {k¦year(d)¦p} as c, <aggregate> from t where <bool> group by <sets> having count(*) <> 2 order by {grouping¦grouping_id}(a, c), a, c
    select id, (select {<value>¦max(<exact>)} from t where t.id = o.k) from t o order by id
    select id, <int> {¦not} in (select <int> from t), exists (from t o where o.k = t.n) from t order by id
    select <numeric> from t {union¦union all¦except} select <numeric> from t {¦intersect select <numeric> from t} order by 1
    select <text> from t union select <shown> from t order by 1
    select count(*), count(a.id), count(c.id) from range(2), t a {¦left¦right¦full} join t c {on a.k = c.n % 3¦using (g)}
    select id, {unnest(<list>) from t¦z from t, unnest(<list>) as y(z)} order by all
    pivot (select g, k, n, x from t) on k in (0, 1, null) using {sum(n)¦count(*) as c, max(x) as m} group by g order by g
    unpivot (select id, <numeric> as a, <numeric> as c from t) on a, c order by id, name`,
};

export const duckdbGrammar = Object.fromEntries(
  Object.keys({ ...rules, ...added }).map((name) => [
    name,
    [rules[name] ?? [], added[name] ?? []].flat().join('\n'),
  ]),
);
