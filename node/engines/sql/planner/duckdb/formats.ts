/** Writes DuckDB's `printf` and `format` as concatenations, so that a NULL argument gives NULL. */
import { type DialectCall, literalArgument, refuseAt } from '../types/definition.ts';
import { strictText, strictType } from '../types/strict.ts';
import { asPlain, computed, stringLiteral, type TypedExpr } from '../types/typed.ts';

export function formatted(call: DialectCall): TypedExpr {
  const pieces = literalArgument(call, 0, 'format').split(
    call.name === 'printf' ? /(%[^a-z%]*.?)/is : /(\{\{|\}\}|\{[^{}]*\}?|\})/,
  );
  const values = call.args.slice(1);
  const refuseCount = (): never =>
    refuseAt(call, `${call.name}() needs one field for each argument, such as ${examplesOf(call)}`);
  const parts = pieces.map((piece, at) => {
    if (at % 2 === 0) return stringLiteral(piece);
    if (/^(%%|\{\{|\}\})$/.test(piece)) return `'${piece[0]}'`;
    const value = values.shift() ?? refuseCount();
    return (
      fieldText(piece, value, call) ??
      refuseAt(
        call,
        `${call.name}() does not support the field ${piece} for a value of type ${strictType(value)}; use a field such as ${examplesOf(call)}`,
      )
    );
  });
  return values.length > 0 ? refuseCount() : computed('text', `(${parts.join(' || ')})`);
}

function examplesOf({ name }: DialectCall): string {
  return name === 'printf'
    ? '%-9s for a string, %05d for an integer, or %.2f for a fraction'
    : '{} for a string or an integer, or {:.2f} for a fraction';
}

function fieldText(field: string, value: TypedExpr, call: DialectCall): string | undefined {
  const type = strictType(value);
  if (/decimal|double/.test(type)) {
    const places = /^(?:%|\{:)\.(\d\d?)f\}?$/.exec(field)?.[1];
    return places && `real_fixed(${asPlain(value)}, ${places})`;
  }
  if (field === '{}' || field === (type === 'integer' ? '%d' : '%s'))
    return `(${strictText(value, call)})`;
  const isPadded =
    type === 'integer'
      ? /^%(,|[-0]?[1-9]\d?)d$/.test(field)
      : type === 'text' && /^%-?[1-9]\d?s$/.test(field);
  return isPadded
    ? `iif((${value.text}) is null, null, printf('%!${field.slice(1)}', ${value.text}))`
    : undefined;
}
