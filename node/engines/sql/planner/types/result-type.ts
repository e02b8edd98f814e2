/** Converts the static type of a result column to the type with which it is exported. */
import { dateOrders } from '../../../reader/options.ts';
import type { ResultType, ResultTypeName } from '../../result-types.ts';
import { strictType } from './strict.ts';
import type { StrictType, TypedExpr } from './typed.ts';

function nameOf(type: StrictType): ResultTypeName {
  if (type === 'null' || type === 'interval') return 'text';
  return type === 'double' ? 'real' : type;
}

export function resultType(value: TypedExpr, isStrict: boolean): ResultType {
  const { kind, element, scale, origins } = value;
  if (value.isJsonText) return { name: 'json' };
  // SQLite computes with doubles where only literals have a fraction.
  if (kind === 'constant' && !isStrict) return { name: 'real' };
  if (kind === 'real' && value.hasIntegers && !isStrict) return { name: 'number' };
  const name = nameOf(strictType(value));
  if (name === 'list') return { name, element: nameOf(element!) };
  if (name === 'decimal') return { name, scale };
  if (kind !== 'moment') return { name };
  // A column that unites files with different orders has no single one.
  const orders = dateOrders.filter((one) => origins.some(({ notation }) => notation === one));
  return {
    name,
    order: orders.length > 1 || value.hasMixedOrders ? undefined : (orders[0] ?? value.order),
  };
}
