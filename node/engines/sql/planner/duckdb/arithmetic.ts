/** The arithmetic of the DuckDB dialect. Decimals of text files stay exact, although DuckDB has doubles. */

import { dateArithmetic, scaledInterval } from '../types/dates.ts';
import { type DialectCall, refuseAt } from '../types/definition.ts';
import { formulaOf, formulaSteps, formulaText, withoutOverflow } from '../types/formulas.ts';
import {
  adapted,
  conversionAdvice,
  strictNumber,
  strictType,
  widestType,
} from '../types/strict.ts';
import {
  asPlain,
  computed,
  isDecimal,
  type TypedExpr,
  type TypeSite,
  typeError,
} from '../types/typed.ts';

const signs: Readonly<Record<string, string>> = {
  Add: '+',
  Subtract: '-',
  Multiply: '*',
  BitwiseAnd: '&',
  BitwiseOr: '|',
};

/** The operations of dates and intervals, with the types of their operands. */
const temporalOperations =
  /^(Add (date (integer|time)|(integer|time) date|interval (date|time\w*))|(Add|Subtract) (date|time\w*|interval) interval|Subtract (date integer|(date|timestamp) (date|timestamp))|Multiply (interval integer|integer interval))$/;

/** The value of a numeric literal; NaN for other expressions. */
export function constantOf({ text }: TypedExpr): number {
  return text.length > 80 ? Number.NaN : Number(text.replace(/^[(\s]+|[)\s]+$/g, ''));
}

/** @param op - An operator of the parser, or `Quotient` for `//`. */
export function arithmetic(
  op: string,
  first: TypedExpr,
  second: TypedExpr,
  site: TypeSite,
  isFused = false,
): TypedExpr {
  const types = [first, second].map(strictType);
  const refuse = (): never =>
    typeError(
      site.span,
      `this operator does not take the types ${types.join(' and ')}: ${conversionAdvice(types) ?? 'cast an operand'}`,
    );
  if (types.some((type) => /date|time|interval/.test(type)))
    return (
      (temporalOperations.test([op, ...types].join(' ')) &&
        dateArithmetic(op, first, second, site)) ||
      refuse()
    );
  const type = widestType([first, second], site);
  if (types.includes('boolean') || !/integer|decimal|double|null/.test(type)) refuse();
  const values = [first, second].map((value) =>
    value.kind === 'null' ? computed('integer', value.text) : adapted(value, type, site),
  );
  const [left, right] = values as [TypedExpr, TypedExpr];
  const [a, b] = values.map((value) => `(${asPlain(value)})`);
  const constant = constantOf(right);
  const isInferred = left.isInferred || right.isInferred;
  if (op === 'Divide')
    return computed(
      'real',
      constant && right.kind !== 'integer' ? `(${a} / ${b})` : `real_divide(${a}, ${b})`,
    );
  if (type === 'integer' || type === 'null')
    return (
      integerOperation(op, left, right) ?? refuseAt(site, 'a shift takes a literal from 0 to 62')
    );
  if (/Bitwise|Shift/.test(op)) refuse();
  if (op === 'Quotient') return computed('real', `checked_divide(1.0 * ${a}, ${b})`);
  if (op === 'Modulus' && (type === 'double' || isInferred))
    return computed('real', `mod(${a}, ${b})`);
  if (type === 'double') return computed('real', `(${a} ${signs[op]} ${b})`);
  const [x, y] = values.map(({ kind, scale }) => (kind === 'integer' ? 0 : scale));
  const scale =
    x === undefined || y === undefined ? undefined : op === 'Multiply' ? x + y : Math.max(x, y);
  if (op === 'Modulus')
    return computed('exact', `decimal_modulo(${left.text}, ${right.text})`, { scale });
  return computed('exact', formulaText(formulaOf(op, values, isFused)), {
    formula: formulaOf(op, values, true),
    scale,
    isInferred,
  });
}

function integerOperation(op: string, left: TypedExpr, right: TypedExpr): TypedExpr | undefined {
  const constant = constantOf(right);
  const infix = (sign: string): string => `((${left.text}) ${sign} (${right.text}))`;
  if (op in formulaSteps)
    return computed(
      'integer',
      ...withoutOverflow(op, [left, right], ([a, b]) => `((${a}) ${signs[op]} (${b}))`),
    );
  if (op in signs) return computed('integer', infix(signs[op]!));
  if (op === 'Quotient' || op === 'Modulus') {
    const [sign, name] = op === 'Quotient' ? ['/', 'divide'] : ['%', 'modulo'];
    return computed(
      'integer',
      constant > 0 ? infix(sign) : `checked_${name}(${left.text}, ${right.text})`,
    );
  }
  if (!(constant >= 0 && constant <= 62)) return undefined;
  return computed(
    'integer',
    op === 'RightShift' ? infix('>>') : `checked_multiply(${left.text}, ${1n << BigInt(constant)})`,
  );
}

export function signed(
  op: 'Negative' | 'Positive' | 'BitwiseNot',
  value: TypedExpr,
  site: TypeSite,
): TypedExpr {
  const type = strictType(value);
  if (op === 'Negative' && type === 'interval') return scaledInterval(value, '-1');
  if (!(op === 'BitwiseNot' ? /integer|null/ : /integer|decimal|double|null/).test(type))
    typeError(
      site.span,
      `this sign does not take the type ${type}: ${conversionAdvice([type, 'integer']) ?? 'cast the value'}`,
    );
  if (op === 'Positive') return { ...value, text: `(+${value.text})` };
  if (op === 'BitwiseNot') return computed('integer', `(~(${value.text}))`);
  if (type === 'double') return computed('real', `(-(${value.text}))`);
  return arithmetic('Subtract', strictNumber('0', '0'), value, site);
}

export function rounded(call: DialectCall): TypedExpr {
  const [value, given] = call.args;
  if (value.kind === 'real')
    return computed('real', `real_round(${value.text}, ${given?.text ?? 0})`);
  const places = given === undefined ? 0 : constantOf(given);
  if (!(places >= -9))
    refuseAt(
      call,
      'round() takes its places as a literal from -9 up; otherwise cast the number to double',
    );
  const tens = `decimal_tens(${value.text}, ${-places})`;
  if (value.kind === 'integer')
    return computed(
      'integer',
      places >= 0
        ? `(0 + ${value.text})`
        : `cast_integer(${tens}, 0, ${-(2n ** 63n)}, ${2n ** 63n - 1n})`,
    );
  const scale = places <= 0 ? 0 : value.scale && Math.min(value.scale, places);
  return computed('exact', places < 0 ? tens : `decimal_round(${value.text}, ${places})`, {
    scale,
    isInferred: value.isInferred,
  });
}

/** `floor`, `ceil` and `trunc`. */
export function wholeNumber({ name, args: [value] }: DialectCall): TypedExpr {
  const direction = name === 'trunc' ? 0 : name === 'floor' ? -1 : 1;
  if (isDecimal(value))
    return computed('exact', `decimal_whole(${value.text}, ${direction})`, {
      scale: 0,
      isInferred: value.isInferred,
    });
  return value.kind === 'integer' && direction !== 0
    ? computed('real', `cast_real(${value.text}, 0)`)
    : computed(value.kind, `${name}(${value.text})`);
}
