/**
 * Describes the collections and counters of a definition as SQL relations, for queries and for a mirror's views.
 *
 * A relation has the column `id`, or `id_1`, `id_2` and so on for an id with parts, and then the fields.
 * Receipts are compared with these relations, so the columns that an outline gives must never change.
 */
import { utf8 } from '../../../protocol/bytes.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import type { ValueShape } from '../../definition/shapes.ts';

export type IdColumn = { readonly name: string; readonly type: 'string' | 'number' };

export type ValueColumn = {
  readonly name: string;
  /** Null if the column has the whole row. */
  readonly field: string | null;
  readonly type: IdColumn['type'] | 'bigint' | 'boolean' | 'json';
  /** The value for a row that lacks the field. Undefined if every row must have the field. */
  readonly fallback: unknown;
};

export type SqlCollection = {
  readonly name: string;
  readonly ids: readonly IdColumn[];
  readonly columns: readonly ValueColumn[];
  /** Whether rows can have other fields, which includes all collections of a program of release 0.8. */
  readonly isOpen: boolean;
  /** A migration has yet to rewrite a row that has one of `formerFields`, or lacks one of `filledFields`. */
  readonly formerFields: readonly string[];
  readonly filledFields: readonly string[];
  /** The keys that exist while rows have yet to move into the collection. */
  readonly moveKeys: readonly string[];
  /** Whether only the program can tell which rows a migration has yet to rewrite. */
  readonly hasOpaqueMigration: boolean;
};

/** PostgreSQL's limit. */
export const sqlNameBytesMax = 63;

/** Returns the function that names the column of each further field. SQL names are case-insensitive. */
export function columnNamer(
  earlier: readonly { readonly name: string }[],
): (field: string) => string {
  const taken = new Set(earlier.map(({ name }) => name.toLowerCase()));
  const isFree = (name: string): boolean =>
    /^[^\0]+$/.test(name) && utf8(name).length <= sqlNameBytesMax && !taken.has(name.toLowerCase());
  return (field) => {
    const plain = field.toWellFormed().trim().normalize('NFC');
    let name = isFree(plain) ? plain : `value_${plain}`;
    for (let number = taken.size + 1; !isFree(name); number++) name = `column_${number}`;
    taken.add(name.toLowerCase());
    return name;
  };
}

/** The alternatives of a shape other than null. */
function optionsOf(shape: ValueShape): readonly ValueShape[] {
  if (shape.type === 'union') return shape.options.flatMap(optionsOf);
  if (shape.type !== 'enum') return [shape];
  return shape.values.flatMap((one) => (one === null ? [] : ({ type: typeof one } as ValueShape)));
}

function typeOf(shapes: readonly ValueShape[]): ValueColumn['type'] {
  const [type, other] = new Set(shapes.flatMap(optionsOf).map((one) => one.type));
  const isScalar =
    type === 'string' || type === 'number' || type === 'bigint' || type === 'boolean';
  return isScalar && other === undefined ? type : 'json';
}

function valueColumns(
  shape: ValueShape,
  ids: readonly IdColumn[],
): Pick<SqlCollection, 'columns' | 'isOpen'> {
  if (shape.type === 'unknown') return { columns: [], isOpen: true };
  const options = optionsOf(shape);
  const objects = options.filter((one) => one.type === 'object');
  if (objects.length < options.length) {
    const whole = { name: 'value', field: null, type: typeOf(options), fallback: undefined };
    return { columns: [whole], isOpen: false };
  }
  const nameOf = columnNamer(ids);
  const names = new Set(objects.flatMap(({ fields }) => Object.keys(fields)));
  const columns = [...names].map((field) => {
    const own = objects.flatMap(({ fields }) =>
      Object.hasOwn(fields, field) ? fields[field]! : [],
    );
    const isRequired = own.length === objects.length && !own.some(({ optional }) => optional);
    const fallback = objects.length === 1 ? (own[0]!.default ?? null) : null;
    const type = typeOf(own);
    return { name: nameOf(field), field, type, fallback: isRequired ? undefined : fallback };
  });
  return { columns, isOpen: objects.some(({ rest }) => rest !== undefined) };
}

function collectionOf(outline: DefinitionOutline, name: string): SqlCollection {
  const { counters = [], idParts = {}, migrations = [], shapes } = outline;
  const ids: readonly IdColumn[] = Object.hasOwn(idParts, name)
    ? idParts[name]!.map((type, at) => ({
        name: `id_${at + 1}`,
        type: type === 'number' ? type : 'string',
      }))
    : [{ name: 'id', type: 'string' }];
  const shape = shapes?.rows[name] ?? { type: counters.includes(name) ? 'number' : 'unknown' };
  // An outline has only the text of a migration, such as "rename accounts.cents to balance".
  const fieldsAfter = (verb: RegExp): readonly string[] =>
    migrations
      .flatMap(({ text }) => (verb.test(text) ? text.replace(verb, '').split(', ') : []))
      .filter((part) => part.startsWith(`${name}.`))
      .map((part) => part.slice(name.length + 1));
  const renamed = fieldsAfter(/^rename /).map((pair) => pair.split(' to ')[0]!);
  return {
    name,
    ids,
    ...valueColumns(shape, ids),
    formerFields: [...renamed, ...fieldsAfter(/^remove /)],
    filledFields: fieldsAfter(/^fill in /),
    moveKeys: migrations.flatMap(({ text, from }) =>
      text === `move the rows of ${from} into ${name}` ? `_indexes:${from}` : [],
    ),
    hasOpaqueMigration: migrations.some(({ text }) => text === `change the old rows of ${name}`),
  };
}

/** A table's owner can put any JSON into a program. An outline that no build writes has no collections. */
export function collectionsOf(outline: DefinitionOutline | null): readonly SqlCollection[] {
  try {
    return [...Object.keys(outline?.indexes ?? {}), ...(outline?.counters ?? [])]
      .filter((name) => /^[A-Za-z][A-Za-z\d]{0,31}$/.test(name))
      .map((name) => collectionOf(outline!, name));
  } catch (error) {
    if (error instanceof TypeError || error instanceof RangeError) return [];
    throw error;
  }
}

/** The collections that a query can mean by `COLLECTION` or `TABLE.COLLECTION`. The exact spelling wins. */
export function collectionsNamed(
  name: string,
  table: string,
  collections: readonly SqlCollection[],
): readonly SqlCollection[] {
  const dot = name.lastIndexOf('.');
  if (dot >= 0 && name.slice(0, dot).toLowerCase() !== table.toLowerCase()) return [];
  const own = name.slice(dot + 1);
  const alike = collections.filter((one) => one.name.toLowerCase() === own.toLowerCase());
  const exact = alike.filter((one) => one.name === own);
  return exact.length > 0 ? exact : alike;
}

export const opaqueMigrationText = (name: string): string =>
  `a migration changes the rows of ${name} with a function, which SQL does not run, so rows are out of date until its deployment has finished; to end this warning after that, delete the migration`;
