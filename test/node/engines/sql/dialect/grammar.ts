/** Generates queries in DuckDB's dialect over the table of `duckdb.ts`. */

/** `<rule>` stands for one of that rule's lines, and `{a¦b}` for one of its choices. The first line ends the recursion. */
export const rules: Readonly<Record<string, string>> = {
  small: '{0¦1¦2¦3¦7¦(-1)¦(-2)¦k}',
  unit: '{century¦decade¦year¦quarter¦month¦week¦day¦hour¦minute¦second¦millisecond}',
  int: `{n¦k¦id¦t.n¦7}
    (<int> {+¦-} <int> // {2¦7¦-3})
    {x¦m¦p¦(-m)¦2.5¦'-3.5'¦b¦(p * 5)}::{int¦bigint¦INTEGER}
    try_cast({v¦n¦x¦p} as {tinyint¦int¦utinyint})
    extract({<unit>¦dow¦isodow¦doy¦isoyear¦yearweek¦millennium¦microseconds} from <moment>)
    {year¦month¦day¦quarter¦week¦dayofweek¦dayofyear¦hour¦minute}(<moment>)
    date_part('{year¦month¦day¦hour¦minute¦second}', {<span>¦<moment>})
    {date_diff¦datediff¦date_sub}('<unit>', <moment>, <moment>)
    (<date> - <date>)
    {len¦strlen¦ascii}(<text>)
    position(<part> in <text>)
    {greatest¦least}(<int>, <int>, <small>)
    case when <bool> then <int> else <int> end`,
  real: `{x¦m}
    <int>::double
    try_cast(v as double)
    (<real> // 4)
    (<small> {^¦**} 2)
    {epoch(<moment>)¦extract(epoch from <span>)}
    {x¦p¦n}::{numeric¦decimal(12, 1)¦decimal(9)}::double
    try_cast(v as decimal(4, 1))::double
    (p * (1 - p) * (k + 0.25) - p)::double
    {greatest¦least}(<real>, <real>)`,
  span: `interval {3 <unit>¦'2' <unit>¦(k) <unit>¦'1 month -2 days'¦'1.5 hours'¦'1.5 years'¦'2 weeks 01:30:00.5'}
    '{3 days¦90 min¦1 year ago¦1.5 months}'::interval
    (<stamp> - <moment>)
    (<span> {+¦-} <span>)
    (k * interval 1 {day¦month¦hour})
    (-<span>)`,
  date: `{d¦d¦date '2024-01-31'¦'2020-02-29'::date¦cast('1999-12-31' as date)}
    <stamp>::date
    (<date> {+¦-} {n¦k¦30})
    (k + <date>)
    last_day(<moment>)
    make_date(2000 + k, 2, 1 + id % 28)
    try_cast(v as date)
    time_bucket(interval {7 day¦5 month}, <date>)
    {greatest¦least¦coalesce}(<date>, <date>)`,
  stamp: `{ts¦ts¦timestamp '2024-03-31 23:59:59'}
    (<moment> {+¦-} <span>)
    (<span> + <moment>)
    date_trunc('<unit>', <moment>)
    <date>::timestamp
    {greatest(<date>, <stamp>)¦coalesce(<date>, <stamp>::timestamp)}
    (<date> + ts::time)
    time_bucket(interval {15 minute¦2 day¦1 year}, <stamp>)
    strptime(strftime(<moment>, '%d %b %y, %-I:%M %p'), '%d %b %y, %I:%M %p')
    try_strptime(v, '{%Y-%m-%d¦%d/%m/%Y¦%Y-%m-%d %H:%M}')
    epoch_ms(n::bigint * 123456789)`,
  moment: '{<date>¦<stamp>}',
  part: "'{a¦,¦ab¦é¦¦ }'",
  pattern: `{a¦b¦é¦.¦\\d¦\\w¦\\s¦\\W¦[a-c]¦[^a,]¦[[:upper:]]¦,}{¦¦+¦*¦?¦+?}
    <pattern><pattern>
    (<pattern>|<pattern>){¦?¦??}
    (?:<pattern>[ab1]){*¦+¦*?¦⟨2⟩¦⟨1,2⟩¦⟨0,⟩}
    {^¦\\b¦(?i)}<pattern>
    (<pattern>){$¦\\b}`,
  text: `{s¦s¦g¦v}
    {left¦right¦repeat}(<text>, <small>)
    split_part(<text>, <part>, <small>)
    substring(<text> from {0¦1¦3} {¦for 2¦for 0})
    {lpad¦rpad}(<text>, <small> + 4, '{0¦éx}')
    trim({both¦leading¦trailing} {'a,'¦} from <text>)
    {reverse¦lcase¦ucase}(<text>)
    translate(<text>, 'aé,', 'üb')
    {<int>¦<date>¦<stamp>¦<span>¦<bool>¦p::decimal(9, 3)}::varchar
    strftime(<moment>, '{%Y-%m¦%a %-d %B %y¦%j %U %W %V %G %u %w¦%c.%f¦%I%p %g%%}')
    ('Q' || <int> // 10 * 10 + 1 || <text>)
    {dayname¦monthname}(<moment>)
    regexp_extract(<text>, '<pattern>'{¦, 1¦, 0, 'i'})
    regexp_replace(<text>, '(<pattern>)', '{¦[\\1]¦\\0\\0}'{¦, 'g'¦, 'gi'})`,
  bool: `{b¦(n > 0)¦(k is not null)}
    (<text> {¦not} ilike '{%A%¦_b%¦%É%¦a%}')
    (<text> {~¦!~¦~*¦similar to} '<pattern>')
    {regexp_matches¦regexp_full_match}(<text>, '<pattern>')
    {starts_with¦ends_with¦contains}(<text>, <part>)
    (<moment> {<=¦=¦>} <moment>)
    (<moment> between <date> and <stamp>)
    (ts - d {>¦<=} interval 40 day)
    (<int> in [1, 2, 7])
    (<bool> {and¦or} not <bool>)`,
  value: '{<int>¦<real>¦<date>¦<stamp>¦<text>¦<text>¦<bool>¦<span>}',
  exact: '{<int>¦<date>¦<stamp>¦<text>}',
  number: '{x¦m¦n¦p¦(x + n)¦(p * k)}',
  aggregate: `{stddev¦stddev_pop¦variance¦var_pop¦sem¦mean}(<number>)
    {corr¦covar_pop¦covar_samp¦regr_slope¦regr_intercept¦regr_r2¦regr_count¦regr_avgx¦regr_avgy¦regr_sxx¦regr_syy¦regr_sxy}(<number>, <number>)
    {count_if¦bool_and¦bool_or}(<bool>)
    {arg_min¦arg_max¦max_by¦arg_min_null}(<value>, {id¦x¦-id * 0.5¦g || id¦date '2020-01-01' + id})
    quantile_cont({x¦m¦n}, {0¦0.25¦0.5¦0.9¦1})
    quantile_disc(<exact>, {0¦0.1¦0.28¦0.5¦0.7¦1})
    {min¦max}(<exact>)
    sum(p * (1 - p) * (1 + k))`,
  grouped: `<aggregate>
    <aggregate> filter ({where¦} <bool>)
    percentile_{cont¦disc}({0¦0.3¦0.5}) within group (order by {x¦n} {¦desc})
    {first¦last¦any_value}(<value> order by <exact> {¦desc¦nulls first}, id)
    string_agg(distinct s, '; ' order by s)
    count(distinct (k, <exact>))
    median(d)`,
  key: "{g¦k¦b¦year(d)¦left(s, 1)¦date_trunc('year', ts)¦n // 100}",
  query: `select id, <value>, <value>, <value> from t order by id
    select id, <value> as a from t where <bool> order by all {¦desc} {¦fetch first 5 rows only¦offset 3}
    select <key>, <grouped>, <grouped> from t group by all order by all
    select <grouped>, <grouped> from t where <bool>
    from t select <key> as a, <key> as c, count(*) as z, z * 2, group by all order by all desc
    select id, <aggregate> {¦filter (where b)} over ({partition by g¦order by id¦order by id rows 4 preceding}) from t order by id
    select id, count(*) over (order by {d¦ts} {¦desc} range between interval {40 day¦'900 hours'} preceding and current row) from t order by id
    select {*¦* exclude (s, x)¦id, <value>} from t qualify row_number() over (partition by <key> order by {n¦d desc¦s}, id) <= 2 order by id
    select <key> as a, sum(n) as z, rank() over (order by z desc) as r from t group by a qualify r < 4 order by all
    select distinct on (<key>) id, <value> from t order by {n¦ts desc¦s}, id
    select * replace (<value> as n) rename (g as h) from t order by id limit 9
    select a, c from (select id, <value>, g from t) as u(a, c) where a = any (select k from t) order by a
    (select id, <text> from t order by id limit 4) union {all¦distinct} (select k, <text> from t) order by all
    with u as (select g, <grouped> as z from t group by all) select * exclude (v) from t join u using (g) order by id`,
};
/** @param below - Draws an integer from 0 to below its argument. */
export function dialectQuery(below: (count: number) => number, grammar = rules): string {
  const pick = (list: readonly string[]): string => list[below(list.length)]!;
  const expand = (rule: string, depth: number): string => {
    const lines = grammar[rule]!.split(/\n */);
    return (depth > 2 + below(4) ? lines[0]! : pick(lines))
      .replace(/\{(.*?)\}/g, (_, list) => pick(list.split('¦')))
      .replace(/<(\w+)>/g, (_, name) =>
        expand(name, name === 'pattern' && rule !== name ? 1 : depth + 1),
      );
  };
  return expand('query', 0).replaceAll('⟨', '{').replaceAll('⟩', '}');
}
