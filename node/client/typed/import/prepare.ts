/** Asks the installed program what an import needs, and turns rows into its messages. */
import { unlessThrown } from '../../../../protocol/errors.ts';
import type { BigintPlaces } from '../../../definition/bigints.ts';
import { collectionOfKey } from '../../../definition/moves.ts';
import type { DefinitionOutline } from '../../../definition/outline.ts';
import type { PreparedBulk } from '../../../definition/program.ts';
import { idRules } from '../../../definition/row-ids.ts';
import { placesIn, type ValueShape } from '../../../definition/shapes.ts';
import type { IdPartType, RowId } from '../../../definition/types.ts';
import type { TableMessage } from '../../../verifier/tables/batch.ts';
import type { BulkCallOptions, TableAccess } from '../access.ts';
import { askFirst } from '../bulk-calls.ts';
import { beforeWrite } from '../calls.ts';
import { outlineIn } from '../outline.ts';

/** `line` is for refusals. Default: the row's position, from 1. */
export type ImportedRow<Value = unknown, Id = string> = {
  readonly id: Id;
  readonly value: Value;
  readonly line?: number | undefined;
};

export type PreparedImport = Pick<DefinitionOutline, 'indexes'> & {
  readonly name: string;
  readonly collection: string;
  readonly version: number;
  readonly idParts: readonly IdPartType[] | undefined;
  readonly hasMigrations: boolean;
  /** The fields of a row, as far as the outline names them. */
  readonly fields: readonly string[];
  readonly bigints: BigintPlaces | null;
  /** An id with parts can be given as its JSON, which is how a file has it. */
  readonly lineOf: (row: ImportedRow<unknown, RowId>) => TableMessage;
  /** The id of a key of the collection, as a string or as JSON. Null for any other key. */
  readonly idOfKey: (key: string) => string | null;
  /** Whether a key belongs to a collection that a migration empties. */
  readonly isFormer: (key: string) => boolean;
};

/** Leaves a text that is not JSON to the message about the form of an id. */
function parsedId(id: RowId): unknown {
  return typeof id === 'string' ? (unlessThrown(SyntaxError, () => JSON.parse(id)) ?? id) : id;
}

function fieldsOf(shape: ValueShape | undefined): string[] {
  if (shape?.type === 'union') return shape.options.flatMap(fieldsOf);
  return shape?.type === 'object' ? Object.keys(shape.fields) : [];
}

export async function prepareImport(
  access: TableAccess,
  name: string,
  { into, ...options }: BulkCallOptions & { readonly into?: string | undefined } = {},
): Promise<PreparedImport> {
  const question = { key: name, message: { prepare: into ?? null } };
  const { value, version } = await askFirst<PreparedBulk>(access, question, options);
  const { collection, settings } = value;
  const {
    indexes,
    idParts,
    migrations = [],
    shapes,
  } = await beforeWrite(async () => outlineIn(await access.latest({ signal: options.signal })));
  const parts = idParts?.[collection];
  const { keyOf, textOf, textOfKey, idOf } = idRules(collection, parts);
  const idOfKey = (key: string): string | null => {
    const text = textOfKey(key);
    return text === null || parts === undefined ? text : JSON.stringify(idOf(text));
  };
  const lineOf: PreparedImport['lineOf'] = ({ id, value: input, line }) => ({
    key: keyOf(textOf(parts === undefined ? id : parsedId(id))),
    message: { bulk: name, settings, input },
    ...(line !== undefined && { line }),
  });
  const formerNames = new Set(migrations.map(({ from }) => from));
  return {
    name,
    collection,
    indexes,
    version,
    idParts: parts,
    hasMigrations: migrations.length > 0,
    fields: fieldsOf(shapes?.rows[collection]),
    bigints: placesIn([shapes?.rows[collection]]),
    lineOf,
    idOfKey,
    isFormer: (key) => formerNames.has(collectionOfKey(key)),
  };
}
