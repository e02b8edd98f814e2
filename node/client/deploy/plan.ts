/** Says what a deployment will do, and why it would be refused. */
import { counted, plainText } from '../../base/text.ts';
import type { DefinitionOutline } from '../../definition/program.ts';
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

function outlineSteps(before: DefinitionOutline, after: DefinitionOutline): string[] {
  const kinds = [
    ['operation', ({ operations }: DefinitionOutline) => Object.keys(operations)],
    ['collection', collectionsOf],
    ['index', indexesOf],
  ] as const;
  return kinds.flatMap(([kind, namesOf]) => [
    ...lacking(namesOf(after), namesOf(before)).map((name) => `add the ${kind} ${name}`),
    ...lacking(namesOf(before), namesOf(after)).map((name) => `remove the ${kind} ${name}`),
  ]);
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

/**
 * Until its first repair, the new program trusts an index whose values change. The rows can show such a change, but
 * a writer can also store the first such row after the survey, so a changed source text counts too.
 */
export function changedIndexes(
  { indexSources: before = {} }: DefinitionOutline,
  { indexSources: after = {} }: DefinitionOutline,
  { indexes, enforced }: RowSurvey,
): Pick<DeploymentPlan, 'dangers' | 'warnings'> {
  const dangers: string[] = [];
  const warnings: string[] = [];
  for (const [index, { hash, isUnique }] of Object.entries(after)) {
    const isEdited = before[index]?.isUnique === isUnique && before[index].hash !== hash;
    if (isUnique && (isEdited || (indexes.has(index) && enforced.has(index))))
      dangers.push(`the unique index ${index} changes; give the index a new name`);
    else if (isEdited)
      warnings.push(
        `the index ${index} changes, so its lists can be wrong until the deployment has checked it; a new name for the index avoids that`,
      );
  }
  return { dangers, warnings };
}

/** The numbers of the installed migrations that the new definition lacks. */
export function droppedMigrations(before: DefinitionOutline, after: DefinitionOutline): number[] {
  return (before.migrations ?? []).flatMap(({ text }, number) =>
    after.migrations?.some((one) => one.text === text) ? [] : [number],
  );
}

export function unfinishedText(text: string, rows: number): string {
  return `the installed migration "${text}" has not been stored in ${counted(rows, 'row')}; keep it until a deployment has finished, or abandon it with \`anwansi table configure --unchecked\``;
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
    return `${verb} the index ${index}; its lists are refused meanwhile`;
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
    steps: [...outlineSteps(before, after), ...repairs],
    dangers: [
      ...textsOf(dangers.filter((danger) => !isOld(danger))),
      ...idDangers(before, after, survey),
    ],
    warnings: textsOf(dangers.filter(isOld)),
    needsRepairs: repairs.length > 0 || survey.isMovePending,
  };
}
