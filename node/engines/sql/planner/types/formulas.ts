/** Writes decimal arithmetic as calls of programs/runtime/sql/source/formulas.c. */
import { asDecimal, asPlain, type DecimalFormula, type TypedExpr } from './typed.ts';

const operandStep = '1';
export const formulaSteps: Readonly<Record<string, string>> = {
  Add: '2',
  Subtract: '3',
  Multiply: '4',
};
/** The steps of a formula must fit in an integer of 64 bits. */
const operandCountMax = 9;

function operand(value: TypedExpr): DecimalFormula {
  // The engine reads a short constant faster as a real than as a string.
  return {
    steps: operandStep,
    operands: [asDecimal(value).replace(/^'(-?\d{0,7}\.\d{1,8})'$/, '$1')],
  };
}

/** @param isFused - Whether the arithmetic of the operands becomes part of the formula. */
export function formulaOf(
  op: string,
  values: readonly TypedExpr[],
  isFused: boolean,
): DecimalFormula {
  const [left, right] = values.map((value) => (isFused && value.formula) || operand(value));
  const operands = [...left!.operands, ...right!.operands];
  if (operands.length > operandCountMax) return formulaOf(op, values, false);
  return { steps: formulaSteps[op]! + right!.steps + left!.steps, operands };
}

export function formulaText({ steps, operands }: DecimalFormula, name = 'decimal_formula'): string {
  return `${name}(${steps}, ${operands.join(', ')})`;
}

/** A call takes more of the engine's stack than an operator, so longer chains check only their result. */
const checkedDepthMax = 64;

/** A sum, difference or product that fails if two integers overflow, where SQLite would give a real. */
export function withoutOverflow(
  op: string,
  values: readonly TypedExpr[],
  print: (operands: readonly string[]) => string,
): readonly [text: string, rest: Partial<TypedExpr>] {
  const [a, b] = values.map(({ bound = Number.NaN }) => bound);
  const bound = op === 'Multiply' ? a! * b! : a! + b!;
  if (bound < 2 ** 62) return [print(values.map(asPlain)), { bound }];
  const chains = values.map(({ unchecked, text }) =>
    unchecked?.of === text ? unchecked : undefined,
  );
  const depth = 1 + Math.max(...chains.map((chain) => chain?.depth ?? 0));
  const text = print(values.map((value, at) => chains[at]?.text ?? asPlain(value)));
  const of =
    depth > checkedDepthMax
      ? `checked_range(${text})`
      : `checked_${op.toLowerCase()}(${values.map(asPlain).join(', ')})`;
  return [of, { unchecked: { text, depth, of } }];
}
