/**
 * The *outline* says what a definition declares, for callers that do not have the definition. A build puts it
 * into a section of the program. Installed programs keep theirs, so add fields, but never change one.
 */
import { idLifetimeMsDefault } from './ids.ts';
import { type IndexKind, indexKindOf } from './indexes.ts';
import { textHash } from './keys.ts';
import { migrationText } from './migrations.ts';
import { mapValues, shapeOf, type ValueShape } from './shapes.ts';
import type { CounterDeclaration, IdPartType, OperationKind, TableDefinition } from './types.ts';

/** An operation without a schema has no entry in `inputs`. */
export type DefinitionShapes = {
  readonly rows: Readonly<Record<string, ValueShape>>;
  readonly events: Readonly<Record<string, ValueShape>>;
  readonly counters: Readonly<Record<string, CounterDeclaration>>;
  readonly settings?: ValueShape;
  readonly inputs: Readonly<Record<string, ValueShape>>;
};

/** What a deployment compares besides names and shapes. A *code* is a hash of the text of functions. */
export type DefinitionRules = {
  /** By COLLECTION.INDEX. */
  readonly indexes: Readonly<Record<string, { readonly kind: IndexKind; readonly code: number }>>;
  /** The lifetime of each stream, in milliseconds. */
  readonly streams: Readonly<Record<string, number>>;
  readonly idLifetimeMs: number;
  /** Missing if ids belong to their writers. */
  readonly callerCode?: number;
  readonly passkeys?: TableDefinition['options']['passkeys'];
};

export type DefinitionOutline = {
  readonly operations: Readonly<Record<string, OperationKind>>;
  readonly indexes: Readonly<Record<string, readonly string[]>>;
  /** The remaining fields are missing in runtime 2, and if the definition has no such thing. */
  readonly counters?: readonly string[];
  readonly idParts?: Readonly<Record<string, readonly IdPartType[]>>;
  /** By COLLECTION.INDEX, a hash of the source text of its functions. */
  readonly indexSources?: Readonly<Record<string, { hash: number; isUnique: boolean }>>;
  /** `from` is the former collection of a move. */
  readonly migrations?: readonly { readonly text: string; readonly from?: string }[];
  /** Missing in the reply to `$describe`, so a program of release 0.8 or earlier has none. */
  readonly shapes?: DefinitionShapes;
  readonly rules?: DefinitionRules;
};

/** The bundler appends a number to a variable whose name is also in use elsewhere. */
const sourceHash = (text: string): number =>
  textHash(text.replace(/(?<![\w$.'"`])([A-Za-z_$]+)\d+\b/g, '$1'));

/** The reply to `$describe`. Each call pays for the memory of this code. */
export function outlineOf({ data, operations }: TableDefinition): DefinitionOutline {
  const kinds = Object.entries(operations).map(([name, { kind }]) => [name, kind]);
  const indexes = Object.entries(data.rows).map(([name, one]) => [name, Object.keys(one.indexes)]);
  const idParts = Object.entries(data.rows).flatMap(([name, one]) =>
    one.idParts ? [[name, one.idParts]] : [],
  );
  const indexSources = Object.entries(data.rows).flatMap(([name, one]) =>
    Object.entries(one.indexes).map(([index, { group, sort, unique }]) => [
      `${name}.${index}`,
      { hash: sourceHash(`${group} ${sort}`), isUnique: unique === true },
    ]),
  );
  const migrations = data.migrations?.map((one) => ({
    text: migrationText(one),
    ...(one.from !== undefined && { from: one.from }),
  }));
  return {
    operations: Object.fromEntries(kinds),
    indexes: Object.fromEntries(indexes),
    ...(data.counters && { counters: Object.keys(data.counters) }),
    ...(idParts.length > 0 && { idParts: Object.fromEntries(idParts) }),
    ...(indexSources.length > 0 && { indexSources: Object.fromEntries(indexSources) }),
    ...(migrations && { migrations }),
  };
}

/** The bundler may append a number to any variable, for which it turns `{ email }` into `{ email: email2 }`. */
function codeOf(text: string): number {
  const unnumbered = text.replace(
    /(?<![\w$'"`])(?<![^.]\.)([A-Za-z_$](?:[\w$]*[A-Za-z_$])?)\d+\b/g,
    '$1',
  );
  return textHash(unnumbered.replace(/([{,]\s*)([\w$]+):\s*\2(?=\s*[,}=])/g, '$1$2'));
}

function rulesOf({ data, options: { ids = {}, passkeys } }: TableDefinition): DefinitionRules {
  const indexes = Object.entries(data.rows).flatMap(([name, one]) =>
    Object.entries(one.indexes).map(([index, functions]) => [
      `${name}.${index}`,
      { kind: indexKindOf(functions), code: codeOf(`${functions.group} ${functions.sort}`) },
    ]),
  );
  // JSON has no Infinity.
  const finite = (ms: number): number => Math.min(ms, Number.MAX_SAFE_INTEGER);
  return {
    indexes: Object.fromEntries(indexes),
    streams: mapValues(data.events ?? {}, ({ lifetimeMs }) => finite(lifetimeMs)),
    idLifetimeMs: finite(ids.lifetimeMs ?? idLifetimeMsDefault),
    ...(ids.caller && { callerCode: codeOf(`${ids.caller}`) }),
    ...(passkeys && { passkeys }),
  };
}

/** The outline in a program's section. This code runs in the build, and is not a part of the program. */
export function fullOutlineOf(definition: TableDefinition): DefinitionOutline {
  const { rows, events = {}, counters = {}, settings } = definition.data;
  const inputs = Object.entries(definition.operations).flatMap(([name, { input }]) =>
    input ? [[name, shapeOf(input, 'input')]] : [],
  );
  const shapes: DefinitionShapes = {
    rows: mapValues(rows, ({ schema }) => shapeOf(schema)),
    events: mapValues(events, ({ schema }) => shapeOf(schema)),
    counters,
    ...(settings && { settings: shapeOf(settings) }),
    inputs: Object.fromEntries(inputs),
  };
  return { ...outlineOf(definition), shapes, rules: rulesOf(definition) };
}
