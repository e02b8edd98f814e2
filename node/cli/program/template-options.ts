/** The options of `program new` that choose a template, and the languages of each template. */
import { type Language, languageNames } from '../../authoring/languages/languages.ts';
import { type Template, templateNames } from '../../authoring/project.ts';
import { pythonUnsupported } from '../../program/kind.ts';
import type { OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';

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
} as const;

/**
 * Returns the template that the options name.
 * @throws USAGE if it lacks the language; PROGRAM_KIND for a table or a machine in Python
 */
export function chosenTemplate(
  { template = 'lines', lang = 'ts' }: OptionValues<typeof templateOptions>,
  programName: string,
): Template {
  if (template === 'lines') return template;
  if (lang === 'python' && template !== 'rows') throw pythonUnsupported(programName);
  const available: readonly Language[] = template === 'rows' ? ['ts', 'js', 'python'] : ['ts'];
  if (available.includes(lang)) return template;
  throw usageError(
    `there is no ${template} template for --lang ${lang}`,
    template === 'rows' ? 'Use --lang ts, js or python.' : 'Use --lang ts.',
  );
}
