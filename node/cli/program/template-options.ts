/** The options of `program new` that choose a template, and the languages of each template. */
import { type Language, languageNames } from '../../authoring/languages/languages.ts';
import { type Template, templateNames } from '../../authoring/project.ts';
import { pythonUnsupported } from '../../program/kind.ts';
import { flagOf, type OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';

const aliasOf = (template: Template) =>
  ({ kind: 'flag', describe: `Same as --template ${template}.`, hidden: true, template }) as const;

/** The flags of earlier releases. If two may be combined, the first one here decides. */
const aliases = {
  certificates: aliasOf('certificates'),
  ledger2: aliasOf('ledger2'),
  ledger: aliasOf('ledger'),
  forTableStep: aliasOf('step'),
  forTable: aliasOf('transact'),
  machine: aliasOf('machine'),
  table: aliasOf('rows'),
};
const aliasNames = Object.keys(aliases) as (keyof typeof aliases)[];

export const templateOptions = {
  template: {
    kind: 'text',
    placeholder: 'NAME',
    describe: 'The program to start from. Default: `lines`, a job over lines of text.',
    choices: templateNames,
  },
  lang: {
    kind: 'text',
    placeholder: 'LANGUAGE',
    describe:
      'Source language. Default: `ts`, or `as` for the template `lines` if AssemblyScript is installed.',
    choices: languageNames,
  },
  ...aliases,
} as const;

type TemplateValues = OptionValues<typeof templateOptions>;

/**
 * Returns the template that the options name.
 * @throws USAGE if they conflict; PROGRAM_KIND for a table or a machine in Python
 */
export function chosenTemplate(values: TemplateValues, programName: string): Template {
  const { lang = 'ts' } = values;
  const alias = aliasNames.find((name) => values[name]);
  if (alias !== undefined && values.template !== undefined)
    throw usageError(
      `--template and ${flagOf(alias)} exclude each other`,
      `Use one. ${flagOf(alias)} is the same as --template ${aliases[alias].template}.`,
    );
  refuseConflictingTableFlags(values);
  const template = alias === undefined ? (values.template ?? 'lines') : aliases[alias].template;
  if (template === 'lines') return template;
  if (lang === 'python' && template !== 'rows') throw pythonUnsupported(programName);
  if (values.machine && values.table)
    throw usageError('--machine and --table exclude each other', 'Use one.');
  const available: readonly Language[] = template === 'rows' ? ['ts', 'js', 'python'] : ['ts'];
  if (available.includes(lang)) return template;
  throw usageError(
    `there is no ${alias === undefined ? template : kindFlag(values)} template for --lang ${lang}`,
    template === 'rows' ? 'Use --lang ts, js or python.' : 'Use --lang ts.',
  );
}

function refuseConflictingTableFlags(values: TemplateValues): void {
  const { certificates, ledger2, ledger, forTableStep, forTable, machine, table } = values;
  if ((certificates || ledger2 || ledger || forTableStep || forTable) && (machine || table))
    throw usageError(`${tableFlag(values)} excludes --machine and --table`, 'Use one.');
  if (forTableStep && forTable)
    throw usageError('--for-table and --for-table-step exclude each other', 'Use one.');
  if (ledger2 && (ledger || forTableStep))
    throw usageError('--ledger2 excludes --ledger and --for-table-step', 'Use one.');
  if (certificates && (ledger || ledger2 || forTableStep))
    throw usageError(
      '--certificates excludes --ledger, --ledger2 and --for-table-step',
      'Use one.',
    );
}

/** The flag by which an error names the kind of program. */
function kindFlag(values: TemplateValues): string {
  if (values.machine) return '--machine';
  return values.table ? '--table' : tableFlag(values);
}

function tableFlag({ forTableStep }: TemplateValues): string {
  return forTableStep ? '--for-table-step' : '--for-table';
}
