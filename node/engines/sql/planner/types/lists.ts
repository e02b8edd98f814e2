/** DuckDB's lists, which the engine keeps as JSON arrays. Their elements have a static type. */

import { fieldsOf, momentType } from './calendar.ts';
import { momentCast } from './casts.ts';
import { microsOf } from './dates.ts';
import {
  type DialectCall,
  type FunctionDefinition,
  fromTemplate,
  refuseAt,
  truthValue,
} from './definition.ts';
import { adapted, castTo, ofType, strictText, strictType, unified, widestType } from './strict.ts';
import {
  asPlain,
  computed,
  isMoment,
  type StrictType,
  type TypedExpr,
  type TypeSite,
  typeError,
} from './typed.ts';

/** A value as JSON text, or NULL. */
export function jsonOf(value: TypedExpr, site: TypeSite): string {
  const type = strictType(value);
  if (/^(json|nested|list)$/.test(type)) return `nested_respelled(json(${value.text}))`;
  if (type === 'boolean') return strictText(value, site);
  if (type === 'double' || type === 'decimal') return `nested_item(1.0 * (${asPlain(value)}))`;
  return `nested_item(${isMoment(value) ? momentCast(value, momentType(value), site).text : asPlain(value)})`;
}

export function jsonItem(value: TypedExpr, site: TypeSite): string {
  return `ifnull(${jsonOf(value, site)}, 'null')`;
}

export function jsonArray(values: readonly TypedExpr[], site: TypeSite): string {
  return `('[' || ${values.map((value) => jsonItem(value, site)).join(" || ',' || ") || "''"} || ']')`;
}

function listOf(element: StrictType | undefined, text: string): TypedExpr {
  return computed('text', text, { element });
}

/** The type that a value has inside a list. */
function elementType(value: TypedExpr, site: TypeSite): StrictType {
  const type = strictType(value);
  if (type === 'interval' || type === 'json')
    refuseAt(site, `lists of the type ${type} are not available`);
  if (type === 'decimal' && value.isInferred) return 'double';
  return type === 'list' ? 'nested' : type;
}

/** An element of a list, from the expression that reads it. */
export function elementOf({ element = 'unknown' }: TypedExpr, text: string): TypedExpr {
  return ofType(element, text);
}

/** In the SQLite dialect, a string that holds a JSON array is a list too. */
export function listOperand(value: TypedExpr, site: TypeSite): TypedExpr {
  if (value.element !== undefined || value.kind === 'null')
    return { ...value, element: value.element ?? 'null' };
  if (site.rules.isStrict || !/text|unknown/.test(value.kind))
    typeError(site.span, `a list is expected, and this has the type ${strictType(value)}`);
  return { ...value, element: 'unknown' };
}

/** As in `fromTemplate`. `$0` is a list, whose elements must match `allowed`. */
function overList(
  result: StrictType | 'element',
  template: string,
  allowed = /./,
): FunctionDefinition[2] {
  return (call) => {
    const list = listOperand(call.args[0], call);
    if (!allowed.test(list.element!))
      refuseAt(call, `${call.name}() does not take a list of the type ${list.element}`);
    const { text } = fromTemplate('text', template)(call);
    if (result === 'element') return elementOf(list, text);
    return result === 'list' ? listOf(list.element, text) : ofType(result, text);
  };
}

export function listValue(args: readonly TypedExpr[], site: TypeSite): TypedExpr {
  const { values, type } = unified(args, site);
  return listOf(elementType(type, site), jsonArray(values, site));
}

function concatenated(lists: readonly TypedExpr[], call: DialectCall): TypedExpr {
  const { values, type } = unified(
    lists.map((list) => listOperand(list, call)),
    call,
  );
  const text = values.reduce(
    (all, list) => `list_concat(${all}, ifnull(${list.text}, '[]'))`,
    "'[]'",
  );
  return listOf(type.element ?? 'null', text);
}

/** The place of the second argument in the first, or 0. */
function placeIn(call: DialectCall, write: typeof jsonOf): string {
  const list = listOperand(call.args[0], call);
  const type = list.element!;
  let sought = call.args[1]!;
  if (type !== 'unknown' && type !== 'null') {
    const widest = widestType([ofType(type, ''), sought], call);
    if (type === 'nested' || (type === 'date' && widest !== type))
      refuseAt(call, `${call.name}() cannot compare these types`);
    sought = castTo(adapted(sought, widest, call), widest, call);
  }
  return `list_place(${list.text}, ${write(sought, call)})`;
}

const listContains = (call: DialectCall): TypedExpr => truthValue(`(${placeIn(call, jsonOf)} > 0)`);
const listLength = overList('integer', 'list_length($0)');

/** `len` and `contains` of a list; undefined for other calls. */
export function measuredList(call: DialectCall): TypedExpr | undefined {
  const { element, nesting } = call.args[0];
  if (call.name !== 'len' && call.name !== 'contains') return undefined;
  const measure = call.name === 'len' ? listLength : listContains;
  if (nesting !== 'nested') return element && measure(call);
  // Only some cells of such a column may be arrays.
  const ofList = measure(call);
  const part = (template: string): string => fromTemplate('text', template)(call).text;
  const ofString = part(call.name === 'len' ? 'length($0)' : 'instr($0, $1) > 0');
  return {
    ...ofList,
    text: `iif(${part("($0) like '[%' and json_valid($0)")}, ${ofList.text}, ${ofString})`,
  };
}

/** A subscript also takes a string, as the list of its characters. */
function subscript(result: 'element' | 'list', template: string): FunctionDefinition[2] {
  return (call) => {
    if (strictType(call.args[0]) !== 'text') return overList(result, template)(call);
    return fromTemplate(
      'text',
      `list_joined(list_slice(list_split($0, ''), #1, #${call.args.length - 1}), '')`,
    )(call);
  };
}

function series(call: DialectCall): TypedExpr {
  const { args } = call;
  const includesStop = Number(call.name !== 'range');
  if (args[2]?.kind === 'interval') {
    const [start, stop] = args.map((value) => microsOf(value, call));
    return listOf(
      'timestamp',
      `list_moments(${start}, ${stop}, ${includesStop}, ${fieldsOf(args[2]).join(', ')})`,
    );
  }
  const numbers = args.map((value) => adapted(value, 'integer', call));
  if (numbers.some((value) => !/integer|null|unknown/.test(strictType(value))))
    refuseAt(call, `${call.name}() takes integers, or two dates and an interval`);
  const [start, stop, step = '1'] = [...(args.length === 1 ? ['0'] : []), ...numbers.map(asPlain)];
  return listOf('integer', `list_series(${start}, ${stop}, ${includesStop}, ${step})`);
}

/** The same bits as in programs/runtime/sql/source/lists.c. */
const sorts = 1;
const reverses = 2;
const distinct = 4;
const simple = /^(?!nested)/;
const numeric = /integer|double|decimal|null|unknown/;

export const listDefinitions: readonly FunctionDefinition[] = [
  ['list_value', '…', (call) => listValue(call.args, call)],
  ['generate_series range', 'start, stop?, step?', series],
  [
    'string_split str_split string_to_array split',
    'text, separator',
    // The byte F5 does not occur in UTF-8, so a separator of NULL leaves the string whole.
    (call) => listOf('text', fromTemplate('text', "list_split($0, ifnull($1, x'f5'))")(call).text),
  ],
  ['array_length', 'list', listLength],
  [
    'list_extract list_element array_extract',
    'list, place',
    subscript('element', 'list_element($0, #1)'),
  ],
  ['list_slice array_slice', 'list, first, last', subscript('list', 'list_slice($0, #1, #2)')],
  ['list_contains list_has array_contains', 'list, value', listContains],
  [
    'list_position array_position',
    'list, value',
    (call) => computed('integer', `nullif(${placeIn(call, jsonItem)}, 0)`),
  ],
  ['list_concat array_concat', 'list, other', (call) => concatenated(call.args, call)],
  [
    'list_append array_append',
    'list, value',
    (call) => concatenated([call.args[0], listValue(call.args.slice(1), call)], call),
  ],
  ['list_sort', 'list', overList('list', `list_arranged($0, ${sorts})`, simple)],
  ['list_reverse_sort', 'list', overList('list', `list_arranged($0, ${sorts | reverses})`, simple)],
  ['list_reverse', 'list', overList('list', `list_arranged($0, ${reverses})`)],
  ['list_distinct', 'list', overList('list', `list_arranged($0, ${sorts | distinct})`, simple)],
  [
    'list_unique',
    'list',
    overList('integer', `list_length(list_arranged($0, ${sorts | distinct}))`, simple),
  ],
  ['list_min', 'list', overList('element', `list_element(list_arranged($0, ${sorts}), 1)`, simple)],
  [
    'list_max',
    'list',
    overList('element', `list_element(list_arranged($0, ${sorts | reverses}), 1)`, simple),
  ],
  ['list_sum', 'list', overList('element', 'list_summed($0, 0)', /integer|double|null|unknown/)],
  ['list_avg', 'list', overList('double', 'list_summed($0, 1)', numeric)],
  [
    'array_to_string',
    'list, separator',
    overList('text', "list_joined($0, ifnull($1, ','))", /^(?!nested|double|decimal)/),
  ],
];

/** The aggregate `list`. */
export function collectedList(call: DialectCall): TypedExpr {
  const [value] = call.args;
  const items = call.print([jsonItem(value, call)], 'group_concat');
  return listOf(elementType(value, call), `('[' || ${items} || ']')`);
}
