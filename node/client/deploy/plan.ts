/** Says what a deployment will do, and why it would be refused. */
import { counted, plainText } from '../../base/text.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import { mapValues, type ValueShape } from '../../definition/shapes.ts';
import { sortedText } from '../../definition/stored.ts';
import type { Danger, RowSurvey } from './survey.ts';

/** The strings can contain a user's keys, and are not yet safe for a terminal. */
export type DeploymentPlan = {
  readonly steps: readonly string[];
  /** Each says what to declare. */
  readonly dangers: readonly string[];
  readonly warnings: readonly string[];
  /** Whether the rows or the indexes need anything after the installation. */
  readonly needsRepairs: boolean;
};

const exampleLengthMax = 400;

const collectionsOf = ({ indexes, counters = [] }: DefinitionOutline): readonly string[] => [
  ...Object.keys(indexes),
  ...counters,
];

const indexesOf = ({ indexes }: DefinitionOutline): readonly string[] =>
  Object.entries(indexes).flatMap(([name, own]) => own.map((index) => `${name}.${index}`));

const lacking = (names: readonly string[], others: readonly string[]): readonly string[] =>
  names.filter((name) => !others.includes(name));

function erasedText({ subject, rows }: Danger, example: string): string {
  const [over, field, ...inner] = subject.split('.');
  const start = `the field ${subject} is no longer in the schema, but is stored in ${counted(rows, 'row')}, such as ${example}`;
  if (inner.length > 0) return `${start}; declare a migration { over: '${over}', when, run }`;
  return `${start}; declare the migration { over: '${over}', rename: { ${field}: 'NEW' } } or { over: '${over}', remove: ['${field}'] }`;
}

function dangerText(danger: Danger, before: DefinitionOutline, after: DefinitionOutline): string {
  const { kind, subject } = danger;
  const rows = counted(danger.rows, 'row');
  const example = plainText(danger.example, exampleLengthMax);
  const rejection = `the new definition rejects ${rows} of ${subject} (${example})`;
  switch (kind) {
    case 'stranded': {
      const added = lacking(Object.keys(after.indexes), Object.keys(before.indexes));
      const into = added.length === 1 ? added[0] : 'NEW';
      const deletion = `{ from: '${subject}', into: null }`;
      const start = `no operation could reach ${rows} of ${subject}, such as ${example}`;
      if (before.counters?.includes(subject))
        return `${start}; keep the counters, or delete them with the migration ${deletion}`;
      if (after.migrations?.some(({ from }) => from === subject))
        return `${start}; let a move take each row, into a collection whose name and idParts suit its id, or delete the rows`;
      return `${start}; declare the migration { from: '${subject}', into: '${into}' }, or ${deletion} to delete the rows`;
    }
    case 'erased':
      return erasedText(danger, example);
    case 'displaced':
      return `the private field ${subject} could no longer be opened in ${rows}, such as ${example}; keep the names of that field and of its collection`;
    case 'schema':
      return `${rejection}; give a new field a default, or declare a migration { over: '${subject}', … } with fill, rename, or when and run`;
    case 'migration':
      return `${rejection}; correct the migration, or delete it if it has finished earlier`;
    case 'index':
      return `${rejection}; let the index function return a shorter value, or null`;
    case 'id':
      return `${rejection}; ids cannot change, so keep their form, and choose a name that leaves room for them`;
    case 'counter':
      return `${rejection}; give the counter another name`;
    case 'duplicate':
      return `the unique index ${subject} has a repeated value in ${rows}, such as ${example}; delete one of each pair, or change it under a definition without that index`;
    case 'collision':
      return `${rows} cannot move into ${subject}, because the id is taken, as in ${example}; delete one of the two rows first`;
  }
}

/** For each kind of declaration, a description of each one by name. Undefined if the outline does not tell. */
function declarationsOf(outline: DefinitionOutline) {
  const { operations, indexes, counters = [], shapes, rules } = outline;
  const named = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, '']));
  const lifetime = (ms: number): string => counted(ms / 3_600_000, 'hour');
  return {
    operation: operations,
    collection: named(Object.keys(indexes)),
    counter: named(counters),
    index: named(indexesOf(outline)),
    stream: rules && mapValues(rules.streams, (ms) => `a lifetime of ${lifetime(ms)}`),
    'rules of the counter': shapes && mapValues(shapes.counters, sortedText),
    option: rules && {
      'ids.lifetimeMs': lifetime(rules.idLifetimeMs),
      ...(rules.callerCode !== undefined && { 'ids.caller': '' }),
      ...(rules.passkeys && { passkeys: sortedText(rules.passkeys) }),
    },
  } as Record<string, Readonly<Record<string, string>> | undefined>;
}

function outlineSteps(before: DefinitionOutline, after: DefinitionOutline): string[] {
  const declared = declarationsOf(before);
  const steps = Object.entries(declarationsOf(after)).flatMap(([kind, next]) => {
    const old = declared[kind];
    if (old === undefined || next === undefined) return [];
    const oldNames = Object.keys(old);
    const names = Object.keys(next);
    const changes = names
      .filter((name) => oldNames.includes(name) && old[name] !== next[name])
      .map((name) => `change the ${kind} ${name} from ${old[name]} to ${next[name]}`);
    if (kind === 'rules of the counter') return changes;
    return [
      ...lacking(names, oldNames).map((name) => `add the ${kind} ${name}`),
      ...lacking(oldNames, names).map((name) => `remove the ${kind} ${name}`),
      ...changes,
    ];
  });
  const inputs = Object.entries(before.shapes?.inputs ?? {})
    .filter(([name]) => after.shapes !== undefined && Object.hasOwn(after.operations, name))
    .filter(([name, shape]) => sortedText(shape) !== sortedText(after.shapes!.inputs[name]))
    .map(([name]) => `change the input of the operation ${name}`);
  return [...steps, ...inputs];
}

/** What the new program refuses until the deployment has finished. */
function refusalSteps(
  { migrations = [], indexSources = {} }: DefinitionOutline,
  survey: RowSurvey,
) {
  const uniques = Object.keys(indexSources).filter((index) => indexSources[index]!.isUnique);
  const targets = [...survey.routes.keys()].flatMap((route) => {
    const [from, into] = route.split(' ');
    return from !== into && migrations.some((move) => move.from === from) ? into! : [];
  });
  return [...new Set(targets)].map((name) => {
    const hasUnique = uniques.some((index) => index.startsWith(`${name}.`));
    const writes = hasUnique ? 'writes of new unique values, ' : '';
    return `until the rows have moved, ${writes}lists, bulk operations and imports of ${name} are refused`;
  });
}

/** The key of an id does not show the types of its parts. */
function idDangers(before: DefinitionOutline, after: DefinitionOutline, survey: RowSurvey) {
  return [...survey.routes.keys()].flatMap((route) => {
    const [from, into] = route.split(' ') as [string, string];
    const old = before.idParts?.[from];
    const next = after.idParts?.[into];
    if (old === undefined || next === undefined || `${old}` === `${next}`) return [];
    return `the rows of ${from} have ids of the form [${old.join(', ')}]; keep those idParts`;
  });
}

/** The path of a field that an object loses while it gains an optional one, as in a renaming. */
function replacedField(old: ValueShape, next: ValueShape | undefined): string[] | null {
  if (old.type === 'array' && next?.type === 'array') return replacedField(old.item, next.item);
  if (old.type === 'object' && next?.type === 'object') {
    const oldNames = Object.keys(old.fields);
    const names = Object.keys(next.fields);
    const [lost] = lacking(oldNames, names);
    const added = lacking(names, oldNames).map((name) => next.fields[name]!);
    // An old input that lacks a required field is refused.
    if (lost && added.length > 0 && added.every(({ optional }) => optional)) return [lost];
  }
  const partsOf = (shape?: ValueShape): Readonly<Record<string, ValueShape>> => {
    const { fields, items, options } = Object(shape);
    return fields ?? items ?? options ?? {};
  };
  for (const [name, part] of Object.entries(partsOf(old))) {
    const path = replacedField(part, partsOf(next)[name]);
    if (path !== null) return old.type === 'union' ? path : [name, ...path];
  }
  return null;
}

/** A schema drops the fields that it does not know, so an old client's call would succeed without its value. */
function inputDangers(before: DefinitionOutline, after: DefinitionOutline): string[] {
  return Object.entries(before.shapes?.inputs ?? {}).flatMap(([name, shape]) => {
    const path = replacedField(shape, after.shapes?.inputs[name]);
    if (path === null) return [];
    return `the input of ${name} replaces ${path.join('.')} with an optional field, so the value of an old client would be ignored; accept both fields until your clients are updated, or rename the operation`;
  });
}

/** @param isInstalled - Whether the table already has the program of `after`. */
export function planOf(
  before: DefinitionOutline,
  after: DefinitionOutline,
  survey: RowSurvey,
  isInstalled: boolean,
): DeploymentPlan {
  const migrations = (after.migrations ?? []).flatMap(({ text }, number) => {
    const rows = survey.migrated[number];
    return rows === undefined ? [] : [`${text}: ${counted(rows, 'row')}`];
  });
  const builds = [...survey.indexes.keys()].sort().map((index) => {
    const verb = indexesOf(before).includes(index) ? 'rebuild' : 'build';
    const writes = after.indexSources?.[index]?.isUnique
      ? ', writes of new values, bulk operations and imports'
      : '';
    return `${verb} the index ${index}; its lists${writes} are refused meanwhile`;
  });
  const { oldEntryCount } = survey;
  const cleanup =
    oldEntryCount > 0 ? [`delete ${counted(oldEntryCount, 'row')} of former indexes`] : [];
  const defaults = [...survey.defaulted].map(
    ([name, rows]) => `store the new defaults of ${name}: ${counted(rows, 'row')}`,
  );
  const repairs = [...migrations, ...defaults, ...builds, ...cleanup];
  const known = [...collectionsOf(before), ...(before.migrations ?? []).map(({ from }) => from)];
  // Rows that the installed program cannot reach either must not block every later deployment.
  const isOld = ({ kind, subject }: Danger): boolean =>
    kind === 'stranded' && (isInstalled || !known.includes(subject));
  const textsOf = (dangers: readonly Danger[]): string[] =>
    dangers.map((danger) => dangerText(danger, before, after)).sort();
  const dangers = [...survey.dangers.values()];
  return {
    steps: [...outlineSteps(before, after), ...repairs, ...refusalSteps(after, survey)],
    dangers: [
      ...textsOf(dangers.filter((danger) => !isOld(danger))),
      ...idDangers(before, after, survey),
      ...inputDangers(before, after),
    ],
    warnings: textsOf(dangers.filter(isOld)),
    needsRepairs: repairs.length > 0 || survey.isMovePending,
  };
}
