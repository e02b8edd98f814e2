/** The JSON functions of the DuckDB dialect. */
import { type DialectCall, literalArgument, refuseAt } from '../types/definition.ts';
import { jsonItem } from '../types/lists.ts';
import { ofType, strictType } from '../types/strict.ts';
import {
  computed,
  stringLiteral,
  type TypedExpr,
  type TypeSite,
  typeError,
} from '../types/typed.ts';

/** The steps that both engines read alike: `.key`, `."any key"`, `[0]` and `[#-1]`. */
const commonPath = /^\$(\.[\p{L}\w-]+|\."[^"\\]+"|\[\d{1,9}\]|\[#-[1-9]\d{0,8}\])*$/u;

function pathOf(value: TypedExpr, site: TypeSite): string {
  if (strictType(value) === 'integer') return value.text;
  const { literal = '' } = value;
  const path = /^[$/]/.test(literal) ? literal : `$."${literal}"`;
  if (!commonPath.test(path))
    refuseAt(site, "a JSON path must be an index, or a literal such as 'key' or '$.items[0].id'");
  return stringLiteral(path);
}

export function jsonField(
  json: TypedExpr,
  path: TypedExpr,
  isText: boolean,
  site: TypeSite,
): TypedExpr {
  if (!/text|json|nested|list|null/.test(strictType(json)))
    typeError(site.span, `JSON is expected, and this has the type ${strictType(json)}`);
  if (json.literal?.includes('\\u0000'))
    refuseAt(site, 'a JSON literal cannot have a NUL character');
  const field = `nested_respelled((${json.text}) -> (${pathOf(path, site)}))`;
  return isText ? computed('text', `nested_text(${field})`) : ofType('json', field);
}

export function jsonLength(call: DialectCall): TypedExpr {
  const [json, path = computed('text', '', { literal: '$' })] = call.args;
  return computed('integer', `json_array_length(${jsonField(json, path, false, call).text})`);
}

export function jsonObject(call: DialectCall): TypedExpr {
  if (call.args.length % 2 === 1) refuseAt(call, 'json_object() takes pairs of a key and a value');
  const parts = call.args.map((value, at) =>
    at % 2 === 1
      ? jsonItem(value, call)
      : stringLiteral(
          `${at === 0 ? '{' : ','}${JSON.stringify(literalArgument(call, at, 'keys'))}:`,
        ),
  );
  return ofType('json', `(${parts.join(' || ')} || '}')`);
}
