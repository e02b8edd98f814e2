/** Says what a deployment will do, and why it would be refused. */
import { counted, plainText } from '../../base/text.ts';
import type { DefinitionOutline } from '../../definition/program.ts';
import type { Danger, RowSurvey } from './survey.ts';

/** The texts can contain a user's keys, and are not yet safe for a terminal. */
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
  switch (kind) {
    case 'stranded': {
      const added = lacking(Object.keys(after.indexes), Object.keys(before.indexes));
      const into = added.length === 1 ? added[0] : 'NEW';
      const deletion = `{ from: '${subject}', into: null }`;
      const start = `no operation could reach ${rows} of ${subject}, such as ${example}`;
      if (before.counters?.includes(subject))
        return `${start}; keep the counters, or delete them with the migration ${deletion}`;
      return `${start}; declare the migration { from: '${subject}', into: '${into}' }, or ${deletion} to delete the rows`;
    }
    case 'erased':
      return erasedText(danger, example);
    case 'mismatch':
      return `the new definition rejects ${rows} of ${subject} (${example}); give a new field a default, or declare a migration { over: '${subject}', … } with fill, rename, or when and run`;
    case 'duplicate':
      return `the unique index ${subject} has a repeated value in ${rows}, such as ${example}; change or delete those rows first`;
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

export function planOf(
  before: DefinitionOutline,
  after: DefinitionOutline,
  survey: RowSurvey,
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
  const repairs = [...migrations, ...builds, ...cleanup];
  const known = [...collectionsOf(before), ...(before.migrations ?? []).map(({ from }) => from)];
  // Rows that the installed program cannot reach either must not block every later deployment.
  const isOld = ({ kind, subject }: Danger): boolean =>
    kind === 'stranded' && !known.includes(subject);
  const textsOf = (dangers: readonly Danger[]): string[] =>
    dangers.map((danger) => dangerText(danger, before, after)).sort();
  const dangers = [...survey.dangers.values()];
  return {
    steps: [...outlineSteps(before, after), ...repairs],
    dangers: textsOf(dangers.filter((danger) => !isOld(danger))),
    warnings: textsOf(dangers.filter(isOld)),
    needsRepairs: repairs.length > 0 || survey.isMovePending,
  };
}
