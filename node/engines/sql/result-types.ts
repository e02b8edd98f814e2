/**
 * The types of a result's columns.
 *
 * The planner writes them as a short code, such as `TIDdN2`, which the engine copies into the result.
 * Each column has a capital letter, and perhaps a detail after it.
 */
import { type DateOrder, dateOrders } from '../reader/options.ts';

const letters = {
  unknown: 'U',
  text: 'T',
  integer: 'I',
  decimal: 'N',
  real: 'R',
  number: 'M',
  boolean: 'B',
  date: 'D',
  time: 'C',
  timestamp: 'S',
  json: 'J',
  nested: 'O',
  list: 'L',
} as const;

/** The name of a type in the result of a query. */
export type ResultTypeName = keyof typeof letters;

/** The type that the planner expects. In the SQLite dialect, a cell can still have another. */
export type ResultType = {
  /** A `number` is an integer or a real. `nested` has objects or lists as JSON text, perhaps beside plain strings. */
  readonly name: ResultTypeName;
  /** For a date or timestamp: the order of day, month and year in its cells. */
  readonly order?: DateOrder | undefined;
  /** For a decimal: its places, if the query states them. */
  readonly scale?: number | undefined;
  readonly element?: ResultTypeName | undefined;
};

export function typeCode({ name, order, scale, element }: ResultType): string {
  return letters[name] + (order?.[0] ?? scale ?? (element ? letters[element].toLowerCase() : ''));
}

function nameOf(letter: string): ResultTypeName {
  const names = Object.keys(letters) as ResultTypeName[];
  return names.find((name) => letters[name] === letter) ?? 'unknown';
}

export function readTypeCodes(codes: string): readonly ResultType[] {
  return [...codes.matchAll(/([A-Z])([a-z]|\d{0,2})/g)].map(([, letter, detail]) => {
    const name = nameOf(letter!);
    if (!detail) return { name };
    if (name === 'list') return { name, element: nameOf(detail.toUpperCase()) };
    if (name === 'decimal') return { name, scale: Number(detail) || 0 };
    return { name, order: dateOrders.find(([first]) => first === detail) };
  });
}
