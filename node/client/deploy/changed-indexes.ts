/**
 * Finds the indexes that keep their names, but not their entries. The new program would trust the old entries
 * until its first repair, so such an index needs a new name.
 *
 * A writer can store the first row that shows a change after the survey. So both programs also compute the entries
 * of *probes*, which are variations of stored rows and examples of the schema.
 */
import { everywhere, toStored } from '../../definition/bigints.ts';
import { isRecord } from '../../definition/checks.ts';
import type { RowFindings } from '../../definition/inspect.ts';
import { collectionOfKey } from '../../definition/moves.ts';
import { idRules } from '../../definition/row-ids.ts';
import { mapValues, type ValueShape } from '../../definition/shapes.ts';
import { inspectRows } from './inspect.ts';
import type { ProgramChange, SurveyedProgram } from './survey.ts';

const exampleCount = 6;
/** For each collection. Both programs check this many in about a second. */
const probeCountMax = 1_000;
/** Each variation copies its object, which can be a record with thousands of fields. */
const variedFieldCountMax = 64;

/** Each number selects other values and options. */
function exampleOf(shape: ValueShape, number: number): unknown {
  const pick = <T>(options: readonly T[]): T => options[number % options.length]!;
  const inner = (one: ValueShape, at = 0): unknown => exampleOf(one, number + at);
  switch (shape.type) {
    case 'number':
      return number;
    case 'bigint':
      return toStored(BigInt(number) * pick([1n, -1n, 10n ** 20n]), everywhere);
    case 'boolean':
      return pick([false, true]);
    case 'enum':
      return pick(shape.values);
    case 'array':
      return [inner(shape.item)];
    case 'tuple':
      return shape.items.map(inner);
    case 'union':
      return inner(pick(shape.options));
    case 'object': {
      let at = 0;
      return mapValues(shape.fields, (field) => inner(field, at++));
    }
    default:
      return `text${number}@example.org`;
  }
}

/** Values that differ from this one in one place. */
function variationsOf(value: unknown): unknown[] {
  if (typeof value === 'string')
    return ['', value.toUpperCase(), ` ${value} `, `É.+1${value}`, value.repeat(3)];
  if (typeof value === 'number') return [0, value + 1, -value - 1, 1_000 * value + 999, 2 ** 41];
  if (Array.isArray(value))
    return [[], ...variationsOf(value[0]).map((item) => [item, ...value.slice(1)])];
  if (!isRecord(value)) return [!value];
  const fields = Object.entries(value).slice(0, variedFieldCountMax);
  return fields.flatMap(([name, field]) =>
    [undefined, null, ...variationsOf(field)].map((other) => ({ ...value, [name]: other })),
  );
}

/** The JSON of each probe of a collection, by its key. */
function probesOf({ installed, survey }: ProgramChange, name: string): Map<string, string> {
  const { shapes, idParts } = installed.outline;
  const shape = shapes?.rows[name];
  const stored = survey.census.samples.get(name) ?? [];
  const examples = shape
    ? Array.from({ length: exampleCount }, (_, at) => exampleOf(shape, at))
    : [];
  // A schema may reject a whole example, but accept one of its fields in a stored row.
  const mixed = (isRecord(stored[0]) ? examples : [])
    .flatMap((example) => Object.entries(Object(example)))
    .map(([field, value]) => ({ ...Object(stored[0]), [field]: value }));
  const rows = [...examples, ...mixed, ...[...stored, ...examples].flatMap(variationsOf)];
  const texts = new Set(rows.slice(0, probeCountMax).map((row) => JSON.stringify(row ?? false)));
  const { keyOf, textOf } = idRules(name, idParts?.[name]);
  const idAt = (at: number) =>
    idParts?.[name]?.map((type) => (type === 'number' ? at : `Id${at}`)) ?? `Id${at}`;
  return new Map([...texts].map((text, at) => [keyOf(textOf(idAt(at))), text]));
}

/** The indexes in which a row that the installed program could write would have another entry. */
async function probedIndexes(change: ProgramChange, name: string): Promise<string[]> {
  const probes = probesOf(change, name);
  const written = new Map<string, RowFindings>();
  await inspectRows(change.version, change.installed.sandbox, probes, (key, found) => {
    if (found.mismatch ?? found.migrations ?? found.lacksDefaults ?? found.unknownField)
      probes.delete(key);
    else written.set(key, found);
  });
  const changed: string[] = [];
  await inspectRows(
    change.version,
    change.next.sandbox,
    probes,
    (key, { entries = [], mismatch }) => {
      const old = written.get(key)!.entries ?? [];
      const isShared = (entry: string): boolean => old.includes(entry) && entries.includes(entry);
      if (mismatch === undefined)
        changed.push(...[...old, ...entries].filter((one) => !isShared(one)));
    },
  );
  return changed.map(collectionOfKey);
}

/** The indexes of both programs whose entries the new one would trust, as COLLECTION.INDEX. */
function keptIndexes({ installed, next, survey }: ProgramChange): string[] {
  return Object.keys(next.outline.indexSources ?? {}).filter((subject) => {
    const [name, index] = subject.split('.') as [string, string];
    const before = installed.outline.rules?.indexes[subject];
    const after = next.outline.rules?.indexes[subject];
    const hasOtherKind = before && after && before.kind !== after.kind;
    const isShared = installed.outline.indexes[name]?.includes(index);
    return isShared && !hasOtherKind && !survey.incomplete.has(subject);
  });
}

/** The kept indexes whose stored entries do not suit the new program. */
export function wrongIndexes(change: ProgramChange): string[] {
  const { dangers, indexes, routes } = change.survey;
  // A row that is rejected has no entries, so every index would seem to change.
  if ([...dangers.values()].some(({ kind }) => kind !== 'stranded')) return [];
  // Lists are refused while rows move in, whose entries are missing.
  const isTarget = (name: string): boolean =>
    [...routes.keys()].some((route) => route.endsWith(` ${name}`) && route !== `${name} ${name}`);
  return keptIndexes(change).filter((one) => indexes.has(one) && !isTarget(one.split('.')[0]!));
}

function addsRowMigration({ installed, next }: ProgramChange): boolean {
  const textsOf = ({ outline: { migrations = [] } }: SurveyedProgram): string[] =>
    migrations.filter(({ from }) => from === undefined).map(({ text }) => text);
  const before = textsOf(installed);
  const after = textsOf(next);
  // All migrations with `when` over one collection have the same text.
  return after.length > before.length || after.some((text) => !before.includes(text));
}

/** @param wrongAlready - Has the indexes that do not suit the installed program either, which a deployment repairs. */
export async function indexDangers(
  change: ProgramChange,
  wrongAlready: ReadonlyMap<string, unknown>,
): Promise<string[]> {
  const kept = keptIndexes(change);
  const changed = new Set(wrongIndexes(change).filter((index) => !wrongAlready.has(index)));
  for (const name of new Set(change.canInspect ? kept.map((index) => index.split('.')[0]!) : []))
    for (const index of await probedIndexes(change, name)) changed.add(index);
  // Probes can miss a change, so the text counts too. A new migration may have renamed a field in it, which
  // excuses any index but a unique one, whose repeated values cannot be repaired.
  const isMigrated = addsRowMigration(change);
  const isEdited = (index: string): boolean => {
    const before = change.installed.outline.rules?.indexes[index];
    const after = change.next.outline.rules?.indexes[index];
    if (before === undefined || before.code === (after ?? before).code) return false;
    return before.kind.startsWith('unique') || !isMigrated;
  };
  return kept
    .filter((index) => changed.has(index) || isEdited(index))
    .map(
      (index) =>
        `the index ${index} changes, so its lists could be wrong; give the index a new name`,
    );
}
