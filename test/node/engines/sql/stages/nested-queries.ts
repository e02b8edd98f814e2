/** Generates nested queries: joins, subqueries, WITH, groups, windows and set operations. */
import { type Draw, pick, some } from '../generated.ts';
import { type Table, table } from '../run-query.ts';

/** Every table and every generated SELECT has the integers k and n, and the string s. */
export function nestedTables(draw: Draw): Table[] {
  const cell = <T>(value: T) => (draw(8) === 0 ? null : value);
  const row = () => [
    cell(BigInt(draw(5))),
    cell(BigInt(draw(9) - 2)),
    cell(pick(draw, ['a', 'A', 'b', 'b ', '1', '2', '02'])),
  ];
  return [...'abc'].map((name) =>
    table(name, 'k integer, n integer, s text', some(pick(draw, [0, 1, 4, 6, 8, 8, 12, 12]), row)),
  );
}

/** With `isOpen`, it also uses what SQL leaves open, such as ties and bare columns. */
export function nestedQuery(draw: Draw, isOpen: boolean): string {
  type Make = () => string;
  const oneOf = (fixed: Make[], open: Make[] = []) =>
    pick(draw, isOpen ? [...fixed, ...open] : fixed)();
  const word = (words: string) => pick(draw, words.split('|'));
  const tables = [...'abc'];
  let aliases = 0;
  let subqueries = 3;
  const column = (scope: string[]) => `${pick(draw, scope)}.${word('k|k|n')}`;
  const number = (scope: string[]) =>
    draw(4)
      ? column(scope)
      : oneOf(
          [() => `${column(scope)} % 3`, () => `ifnull(${column(scope)}, 1)`],
          [() => `iif(${column(scope)} > 1, 1, 1.0)`],
        );
  const text = (scope: string[]) => {
    const own = `${pick(draw, scope)}.s`;
    return draw(4)
      ? own
      : oneOf([() => `lower(${own})`], [() => `${own} collate ${word('nocase|rtrim')}`]);
  };
  const link = (a: string[], b: string[]): string =>
    draw(3)
      ? `${number(a)} = ${number(b)}`
      : oneOf([
          () => `${text(a)} = ${text(b)}${word('|| collate nocase')}`,
          () => `${number(a)} ${word('<|<>|is')} ${number(b)}`,
          () => `${link(a, b)} and ${link(b, a)}`,
          () => `${link(a, b)} and ${number(draw(2) ? a : b)} > 0`,
          () =>
            `(${a[0]}.k = ${b[0]}.k and ${column(a)} > 1 or ${a[0]}.k = ${b[0]}.k and ${column([...a, ...b])} < 3)`,
        ]);
  const aggregate = (scope: string[]) =>
    oneOf([
      () => 'count(*)',
      () =>
        `${word('sum|min|max|count')}(${word('|distinct ')}${number(scope)})${draw(5) ? '' : ` filter (where ${number(scope)} > 1)`}`,
      () => `count(distinct ${text(scope)})`,
      () => `length(group_concat(${text(scope)}))`,
    ]);
  const correlated = (scope: string[], list: (own: string[]) => string) => {
    const { from, own } = source(draw(2));
    return `select ${list(own)} from ${from} where ${draw(3) ? link(own, scope) : 1}${draw(3) ? '' : ` and ${condition([...own, ...scope])}`}`;
  };
  const scalar = (scope: string[]): string =>
    subqueries-- <= 0
      ? number(scope)
      : oneOf(
          [
            () => `(${correlated(scope, aggregate)})`,
            () =>
              `(${correlated(scope, number)} order by 1 desc${word('| limit 1| limit 2 offset 1')})`,
            () => `(${condition(scope)})`,
          ],
          [() => `(${correlated(scope, number)})`],
        );
  const condition = (scope: string[]): string =>
    draw(2) || subqueries-- <= 0
      ? `${number(scope)} ${word('> 0|< 4|<> 2|is not null|is not 1|in (0, 1, 2)')}`
      : oneOf([
          () => `${word('|not ')}exists (${correlated(scope, () => '*')})`,
          () => `${number(scope)} ${word('||not ')}in (${correlated(scope, number)})`,
          () => `(${number(scope)}, ${text(scope)}) in (select k, s from ${pick(draw, tables)})`,
          () => `${number(scope)} in (${correlated(scope, number)} union select 1)`,
          () => `${number(scope)} <= ${scalar(scope)}`,
          () => `(${condition(scope)} or ${condition(scope)})`,
        ]);
  const source = (depth: number) => {
    const own: string[] = [];
    const next = () => {
      const name = depth > 0 && draw(3) === 0 ? `(${select(depth - 1)})` : pick(draw, tables);
      own.push(`t${aliases++}`);
      return `${name} ${own.at(-1)}`;
    };
    let from = next();
    for (let joins = pick(draw, [0, 0, 0, 1, 1, depth]); joins > 0; joins--) {
      const left = [...own];
      const right = draw(10)
        ? next()
        : `(${next()} ${word('|left ')}join ${next()} on ${link(own.slice(-2, -1), own.slice(-1))})`;
      const on =
        own.length === 2 && draw(5) === 0
          ? 'using (k)'
          : `on ${link(left, own.slice(left.length))}${draw(8) ? '' : ` and ${condition(own)}`}`;
      from += ` ${word('|||left |left |right |full ')}join ${right} ${on}`;
    }
    return { from, own };
  };
  const window = (value: Make) => {
    const over = `over (${draw(4) ? `partition by ${value()} ` : ''}order by ${value()}${word('| desc')}`;
    return oneOf(
      [
        () => `${word('rank|dense_rank')}() ${over})`,
        () => `sum(${value()}) ${over}${word('| groups 1 preceding exclude group')})`,
      ],
      [
        () => `row_number() ${over})`,
        () => `lag(${value()}) ${over})`,
        () => `max(${value()}) ${over} rows between 1 preceding and 1 following)`,
      ],
    );
  };
  const core = (depth: number): string => {
    const { from, own } = source(depth);
    const rest = `from ${from}${draw(2) ? '' : ` where ${condition(own)}`}`;
    const head = `select ${draw(6) ? '' : 'distinct '}`;
    const value = () =>
      draw(2) ? number(own) : oneOf([() => scalar(own), () => window(() => number(own))]);
    if (draw(3)) return `${head}${value()} as k, ${value()} as n, ${text(own)} as s ${rest}`;
    const keys = draw(5)
      ? [draw(8) ? number(own) : scalar(own), text(own)].slice(0, 1 + draw(2))
      : [];
    const label =
      keys[1] ??
      oneOf([() => `max(${text(own)})`], [() => text(own), () => `group_concat(${text(own)})`]);
    const count = draw(5) ? aggregate(own) : window(() => aggregate(own));
    const having = draw(4) ? '' : ` having ${aggregate(own)} > ${word('1|(select min(k) from a)')}`;
    return `${head}${keys[0] ?? aggregate(own)} as k, ${count} as n, ${label} as s ${rest}${['', ' group by 1', ' group by 1, 3'][keys.length]}${having}`;
  };
  const select = (depth: number): string => {
    const others = some(
      pick(draw, [0, 0, 0, 0, 0, 1, 1, 2]),
      () => ` ${word('union|union all|union all|except|intersect')} ${core(0)}`,
    );
    const order = draw(4)
      ? ''
      : oneOf(
          [() => ` order by 2 desc, 1, 3 limit ${word('3|4 offset 1|1 + 2')}`],
          [() => ' order by 3 desc', () => ' limit 4'],
        );
    return core(depth) + others.join('') + order;
  };
  const definitions = some(pick(draw, [0, 0, 1, 2]), () => {
    const name = `w${tables.length}`;
    const body = draw(8)
      ? select(0)
      : `select k, n, s from ${pick(draw, tables)} union select k + 1, n, s from ${name} where k between 2 and 3`;
    tables.push(name, name);
    return `${name} as (${body})`;
  });
  return `${definitions.length > 0 ? `with ${definitions.join(', ')} ` : ''}${select(2)}`;
}
