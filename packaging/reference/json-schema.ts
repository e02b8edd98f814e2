/** Describes JSON schemas in words, for the pages of settings and HTTP routes. */
import { headingLink, inlineCode, prose } from './markdown.ts';

/** The parts of JSON Schema that the settings and the API use. */
export type JsonSchema = {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly default?: unknown;
  readonly enum?: readonly unknown[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxItems?: number;
  readonly items?: JsonSchema;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly additionalProperties?: JsonSchema | boolean;
  readonly required?: readonly string[];
} & { readonly [kind in 'anyOf' | 'oneOf' | 'allOf']?: readonly JsonSchema[] };

export const numberText = (value: number): string => value.toLocaleString('en-US');

export const valueText = (value: unknown): string =>
  value === undefined ? '' : inlineCode(JSON.stringify(value));

/** A link to the section of a named type. The suffix distinguishes it from sections of routes. */
export const typeLink = (name: string): string => headingLink(`${name} type`, name);

/** The allowed values, such as "integer (1 to 16)" or "array of string". */
export function typeText(schema: JsonSchema): string {
  return [...new Set(alternatives(schema))].join(' or ');
}

function alternatives(schema: JsonSchema): string[] {
  if (schema.$ref) return [typeLink(schema.$ref.split('/').at(-1)!)];
  if (schema.enum) return schema.enum.map(valueText);
  if (schema.allOf) return [schema.allOf.map(typeText).join(' and ')];
  const variants = schema.anyOf ?? schema.oneOf;
  if (variants) return variants.flatMap(alternatives);
  const { items = {}, maxItems, additionalProperties: values } = schema;
  return [schema.type ?? 'any value'].flat().map((type) => {
    if (type === 'integer' || type === 'number') return type + rangeText(schema);
    if (type === 'object' && typeof values === 'object') return `map of ${elementText(values)}`;
    if (type !== 'array') return type;
    return `array of ${elementText(items)}${maxItems ? ` (up to ${numberText(maxItems)})` : ''}`;
  });
}

function elementText(schema: JsonSchema): string {
  return new Set(alternatives(schema)).size > 1 ? `(${typeText(schema)})` : typeText(schema);
}

function rangeText({ minimum, maximum = Number.MAX_SAFE_INTEGER }: JsonSchema): string {
  if (minimum === undefined) return '';
  if (maximum < Number.MAX_SAFE_INTEGER)
    return ` (${numberText(minimum)} to ${numberText(maximum)})`;
  return minimum > 0 ? ` (at least ${numberText(minimum)})` : '';
}

/** Describes a field whose schema has no description. */
export type DescribeField = (path: string) => string | undefined;

/** The path, type and description of every field, including nested ones. Named types are not expanded. */
export function fieldRows(schema: JsonSchema, describe: DescribeField, path = ''): string[][] {
  const { properties = {}, required = [], items, allOf = [], anyOf, oneOf } = schema;
  const variants = (anyOf ?? oneOf ?? [])
    .map((variant) => fieldRows(variant, describe, path))
    .filter((rows) => rows.length > 0);
  return [
    ...Object.entries(properties).flatMap(([name, field]) => {
      const fieldPath = path === '' ? name : `${path}.${name}`;
      const type = typeText(field) + (required.includes(name) ? '' : ', optional');
      return [
        [inlineCode(fieldPath), type, prose(field.description ?? describe(fieldPath) ?? '')],
        ...fieldRows(field, describe, fieldPath),
      ];
    }),
    ...(items ? fieldRows(items, describe, `${path}[]`) : []),
    ...allOf.flatMap((part) => fieldRows(part, describe, path)),
    ...variants.flatMap((rows, index) =>
      variants.length === 1
        ? rows
        : rows.map(([name, ...rest]) => [`${name} (variant ${index + 1})`, ...rest]),
    ),
  ];
}
