/**
 * The migrations of a definition, which turn the rows of an earlier definition into its own.
 *
 * A migration recognizes an old row by its value or its collection, and every read applies it. No row that it
 * would recognize can be written, so it changes each row once, and needs no record of its progress.
 * `repair.ts` stores what reads already show.
 */
import { type BigintPlaces, fromStored, toStored } from './bigints.ts';
import { checkFields, demand, isRecord } from './checks.ts';
import { noPatterns, patternKinds, type SchemaPatterns, type ValuePattern } from './patterns.ts';
import { partsOf } from './schema-types.ts';
import { type StoredValues, sorted } from './stored.ts';
import type { CollectionMove, DataDeclaration, Migration, OldRow, RowMigration } from './types.ts';

type Refusing = (text: string) => never;

/** `number` is the position in the definition's list. */
type RowStep = {
  readonly number: number;
  /** Saves the fuel for finding the id. */
  readonly ignoresId?: true;
  readonly when: (row: OldRow, id: never) => unknown;
  readonly run: (row: OldRow, id: never) => unknown;
};

export type MigratedValues = StoredValues & {
  /** Returns its argument if no migration applies. `applied` gets the number of each one that does. */
  readonly upgrade: (stored: unknown, key: string, refuse: Refusing, applied?: number[]) => unknown;
  /** Never fails, so that a row that cannot be migrated can still be replaced. */
  readonly upgradeOrKeep: (stored: unknown, key: string) => unknown;
  /** Whether a `when` takes a row for old, or fails on it. `patterns` cannot tell. Null without any `when`. */
  readonly isOld: ((row: unknown, id: unknown) => boolean) | null;
};

const isMove = (migration: Migration): migration is CollectionMove => 'from' in migration;

export const movesOf = ({ migrations = [] }: DataDeclaration): readonly CollectionMove[] =>
  migrations.filter(isMove);

/** The move that takes a row of a former collection. It is the first one that applies. */
export function moveOfRow(
  moves: readonly CollectionMove[],
  from: string,
  row: unknown,
): CollectionMove | undefined {
  return moves.find((move) => move.from === from && (!move.when || move.when(sorted(row))));
}

function checkMove({ rows, counters = {} }: DataDeclaration, move: CollectionMove): void {
  checkFields('a migration with "from"', move, ['from', 'into', 'when']);
  const { from, into, when } = move;
  demand(/^[A-Za-z][A-Za-z\d]*$/.test(from), '"from" must be the name of a former collection');
  const isInUse = Object.hasOwn(rows, from) || Object.hasOwn(counters, from);
  demand(!isInUse, `a migration empties ${from}, so the definition can no longer declare it`);
  const isTarget = into === null || Object.hasOwn(rows, into);
  demand(isTarget, `the rows of ${from} need "into": the name of a collection, or null`);
  demand(when === undefined || typeof when === 'function', '"when" is a function of a row');
}

function checkChange({ rows, settings }: DataDeclaration, change: RowMigration): void {
  const { over, ...how } = change as RowMigration & Record<string, unknown>;
  const isKnown = over === 'settings' ? settings !== undefined : Object.hasOwn(rows, over);
  demand(isKnown, `a migration needs "over" with a current collection, but has "${over}"`);
  const areAll = (values: unknown, type: string): boolean =>
    Object.values(Object(values)).every((value) => typeof value === type);
  const forms: Record<string, boolean> = {
    rename: isRecord(how.rename) && areAll(how.rename, 'string'),
    remove: Array.isArray(how.remove) && areAll(how.remove, 'string'),
    fill: isRecord(how.fill) && areAll(how.fill, 'function'),
    'run,when': areAll(how, 'function'),
  };
  demand(
    forms[Object.keys(how).sort().join()] === true,
    `a migration over ${over} takes one of rename: { OLD: 'NEW' }, remove: ['FIELD'] and fill: { FIELD: (row) => value }, or the functions when and run`,
  );
}

/** The fields whose presence makes a row old. */
function formerFields(change: RowMigration): readonly string[] {
  if ('rename' in change) return Object.keys(change.rename);
  return 'remove' in change ? change.remove : [];
}

/** The fields whose absence makes a row old. */
const filledFields = (change: RowMigration): readonly string[] =>
  'fill' in change ? Object.keys(change.fill) : [];

const changesOver = (migrations: readonly Migration[], over: string): readonly RowMigration[] =>
  migrations.filter((one): one is RowMigration => !isMove(one) && one.over === over);

/** No operation can write a row that a migration takes for old, so the schema must describe other rows. */
function checkWritable(data: DataDeclaration, change: RowMigration): void {
  const { over } = change;
  const schema = over === 'settings' ? data.settings! : data.rows[over]!.schema;
  const { type, entries, shape, catchall } = partsOf(schema);
  const fields = entries ?? shape;
  const isDeclared = (name: string): boolean => Object.hasOwn(fields ?? {}, name);
  const isClosed = /^(strict_)?object$/.test(type!) && catchall === undefined;
  const former = changesOver(data.migrations!, over).flatMap(formerFields);
  const start = `the migration "${migrationText(change)}" would refuse every write`;
  const end = 'delete the migration if it has finished, or correct the name';
  for (const name of formerFields(change))
    demand(!isDeclared(name), `${start} of ${name}, which is still in the schema; ${end}`);
  for (const name of filledFields(change))
    demand(
      !former.includes(name) && (isDeclared(name) || !isClosed),
      `${start}, because a new row cannot have ${name}; ${end}`,
    );
}

export function checkMigrations(data: DataDeclaration): void {
  const { migrations = [] } = data;
  demand(
    Array.isArray(migrations) && migrations.every((one) => isRecord(one)),
    'migrations must be a list',
  );
  for (const migration of data.migrations ?? [])
    if (isMove(migration)) checkMove(data, migration);
    else checkChange(data, migration);
  for (const migration of data.migrations ?? [])
    if (!isMove(migration)) checkWritable(data, migration);
}

/** What a migration does, for plans and messages. */
export function migrationText(migration: Migration): string {
  if (isMove(migration)) {
    const { from, into } = migration;
    return into === null ? `delete the rows of ${from}` : `move the rows of ${from} into ${into}`;
  }
  const fields = (names: readonly string[]): string =>
    names.map((name) => `${migration.over}.${name}`).join(', ');
  if ('remove' in migration) return `remove ${fields(migration.remove)}`;
  if ('fill' in migration) return `fill in ${fields(Object.keys(migration.fill))}`;
  if ('run' in migration) return `change the old rows of ${migration.over}`;
  const pairs = Object.entries(migration.rename).map(
    ([old, name]) => `${fields([old])} to ${name}`,
  );
  return `rename ${pairs.join(', ')}`;
}

function renamed(row: OldRow, olds: readonly string[], names: OldRow): unknown {
  for (let at = 0; at < olds.length; at++) {
    const old = olds[at]!;
    const name = names[old] as string;
    if (!Object.hasOwn(row, old)) continue;
    if (Object.hasOwn(row, name)) demand(false, `the row has both ${old} and ${name}`);
    row[name] = row[old];
    delete row[old];
  }
  return row;
}

/** `run` gets a copy of the row, which it may change. */
function stepOf(change: RowMigration): Omit<RowStep, 'number'> {
  if ('run' in change) return change;
  const olds = formerFields(change);
  const when = (row: unknown): boolean => {
    if (!isRecord(row)) return false;
    for (let at = 0; at < olds.length; at++) if (Object.hasOwn(row, olds[at]!)) return true;
    return false;
  };
  if ('rename' in change)
    return { when, run: (row) => renamed(row, olds, change.rename), ignoresId: true };
  if ('remove' in change) {
    const run = (row: OldRow): unknown => {
      for (let at = 0; at < olds.length; at++) delete row[olds[at]!];
      return row;
    };
    return { when, run, ignoresId: true };
  }
  const missing = (row: OldRow): string[] =>
    Object.keys(change.fill).filter((name) => !Object.hasOwn(row, name) || row[name] === undefined);
  return {
    when: (row) => isRecord(row) && missing(row).length > 0,
    run: (row, id) => ({
      ...row,
      ...Object.fromEntries(missing(row).map((name) => [name, change.fill[name]!(row, id)])),
    }),
  };
}

/** Lets a step see each `bigint` that the present schema has a place for. It may move others to such a place. */
function withBigints(step: RowStep, bigints: BigintPlaces | null): RowStep {
  if (bigints === null) return step;
  const revived = (row: unknown): unknown => fromStored(row, bigints);
  return {
    ...step,
    when: (row, id) => step.when(revived(row), id),
    run: (row, id) => toStored(revived(step.run(revived(row), id)), bigints),
  };
}

/** A row that matches these needs no `rename`, `remove` or `fill`, so it can take the runtime's shortcuts. */
function currentPatterns(
  { typed, exact }: SchemaPatterns,
  changes: readonly RowMigration[],
): SchemaPatterns {
  if (typed?.[0] !== patternKinds.object)
    return changes.every((change) => 'run' in change) ? { typed, exact } : noPatterns;
  // A pattern rejects the former fields already, because the schema lacks them.
  const fields = { ...(typed[4] as Record<string, ValuePattern>) };
  for (const name of changes.flatMap(filledFields)) {
    if (!Object.hasOwn(fields, name)) return noPatterns;
    const [kind, , ...rest] = fields[name]!;
    fields[name] = [kind, false, ...rest];
  }
  const current: ValuePattern = [patternKinds.object, false, 0, 0, fields];
  return { typed: current, exact: exact && current };
}

function oldRowCheck(changes: readonly RowMigration[]): MigratedValues['isOld'] {
  const tests = changes.flatMap((change) => ('run' in change ? change.when : []));
  if (tests.length === 0) return null;
  return (row, id) => {
    try {
      for (let at = 0; at < tests.length; at++) if (tests[at]!(row, id)) return true;
      return false;
    } catch {
      return true;
    }
  };
}

const unchanged = (stored: unknown): unknown => stored;

/** The argument of `upgrade` for a caller that catches the failure. */
export function throwing(text: string): never {
  throw new Error(text);
}

/**
 * Lets the reads of a collection or of the settings apply their migrations.
 * @param idAt - Returns the id of the row with a key.
 */
export function withMigrations(
  values: StoredValues,
  { migrations = [] }: Pick<DataDeclaration, 'migrations'>,
  over: string,
  idAt: (key: string) => unknown,
): MigratedValues {
  const steps = migrations.flatMap((one, number): RowStep[] =>
    isMove(one) || one.over !== over
      ? []
      : [withBigints({ ...stepOf(one), number }, values.bigints)],
  );
  if (steps.length === 0)
    return { ...values, upgrade: unchanged, upgradeOrKeep: unchanged, isOld: null };
  const nameOf = ({ number }: RowStep): string => `"${migrationText(migrations[number]!)}"`;
  const { sortedCopy } = values;
  const resultOf = (
    refuse: Refusing,
    step: RowStep,
    name: 'when' | 'run',
    row: unknown,
    key: string,
  ) => {
    try {
      return step[name](row, (step.ignoresId ? undefined : idAt(key)) as never);
    } catch (thrown) {
      return refuse(`the migration ${nameOf(step)} fails on ${key}: ${Object(thrown).message}`);
    }
  };
  const checkCurrent = (row: unknown, key: string, refuse: Refusing): void => {
    for (let at = 0; at < steps.length; at++)
      if (resultOf(refuse, steps[at]!, 'when', row, key))
        refuse(
          `the migration ${nameOf(steps[at]!)} would take the new value of ${key} for an old one`,
        );
  };
  const upgrade: MigratedValues['upgrade'] = (stored, key, refuse, applied) => {
    if (stored === null) return null;
    let row: unknown = stored;
    for (let at = 0; at < steps.length; at++) {
      const step = steps[at]!;
      if (!resultOf(refuse, step, 'when', row, key)) continue;
      row =
        sortedCopy(resultOf(refuse, step, 'run', row === stored ? sortedCopy(row) : row, key)) ??
        refuse(`the migration ${nameOf(step)} returns no row for ${key}`);
      applied?.push(step.number);
    }
    if (row !== stored) checkCurrent(row, key, refuse);
    return row;
  };
  const upgradeOrKeep = (stored: unknown, key: string): unknown => {
    try {
      return upgrade(stored, key, throwing);
    } catch {
      return stored;
    }
  };
  return {
    ...values,
    patterns: currentPatterns(values.patterns, changesOver(migrations, over)),
    isOld: oldRowCheck(changesOver(migrations, over)),
    upgrade,
    upgradeOrKeep,
    read: (stored, key, refuse) => values.read(upgrade(stored, key, refuse), key, refuse),
    write: (given, key, storedOf, refuse) => {
      const row = values.write(given, key, () => upgradeOrKeep(storedOf(), key), refuse);
      if (row != null) checkCurrent(sortedCopy(row), key, refuse);
      return row;
    },
  };
}
