/** Tells columns of lists and objects, whose cells are JSON text, from columns of strings. */

/** For each type of element, the pattern of one, in a list whose strings are emptied. */
const elementPatterns = {
  text: /"/,
  double: /\d[.eE]/,
  integer: /\d/,
  boolean: /true|false/,
} as const;

/** `nested` is an object, or a mix of types. The elements of a `nested[]` are lists or objects. */
export type Nesting = 'nested' | `${keyof typeof elementPatterns | 'nested' | 'null'}[]`;

/** @param json - An array or an object. */
export function nestingsOf(json: string): readonly Nesting[] {
  if (json[0] !== '[') return ['nested'];
  const elements = json
    .slice(1)
    .replace(/\\./g, '')
    .replace(/"[^"]*"/g, '""');
  if (/[[{]/.test(elements)) return ['nested[]'];
  const found = Object.entries(elementPatterns).filter(([, pattern]) => pattern.test(elements));
  return ['null[]', ...found.map(([type]) => `${type}[]` as Nesting)];
}

/** @param has - Whether a column has such a cell. */
export function commonNesting(
  has: (trait: Nesting | 'declaredString' | 'number' | 'declaredBoolean') => boolean,
): Nesting | undefined {
  const typed = (
    ['text[]', has('double[]') ? 'double[]' : 'integer[]', 'boolean[]', 'nested[]'] as const
  ).filter(has);
  if (has('nested') || typed.length > 1) return 'nested';
  const list = typed[0] ?? (has('null[]') ? 'null[]' : undefined);
  return list && (has('declaredString') || has('number') || has('declaredBoolean'))
    ? 'nested'
    : list;
}
