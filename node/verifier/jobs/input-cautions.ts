/** Cautions about the way in which the items of a verified job were made. */

import { sameBytes } from '../../../protocol/bytes.ts';
import { isTableForm, programForm } from '../../../protocol/input/form.ts';
import type { Audit, FoldWork } from '../../../protocol/receipt/job/audit.ts';
import { readModule } from '../../../protocol/wasm/sections.ts';
import { counted, oneLine, utf8Text } from '../../base/text.ts';
import { countItems } from '../../program/count-items.ts';
import { ClientError } from '../../program/error.ts';
import { checkParameters } from '../../program/input.ts';
import type { Caution } from '../evidence.ts';
import type { VerifyHost } from '../request.ts';
import type { InputComparison } from './job-copies.ts';

/** The parameters that select the rows and values which a program gets from a table. */
const readingNames = ['read', 'headerLine', 'keepTotals'];

/** Repeats a warning of the submitter's command, whose advice is not meant for the reader. */
export function submitterWarning(text: string): string {
  return `The submitter of such a job gets this warning: ${oneLine(text)}.`;
}

export function inputCautions(
  work: FoldWork,
  { matched, isEarlierReader }: InputComparison,
): readonly Caution[] {
  const cautions: Caution[] = (matched?.notes ?? []).map(submitterWarning);
  if (isEarlierReader)
    cautions.push({
      contradiction:
        'your input matches only as earlier releases read it, which could mistake the number 1.125 for 1125, or HTML for a table; the current version refuses the input or reads it differently',
    });
  const options = readingOptions(work);
  if (options.length > 0)
    cautions.push(
      `The submitter chose how the input is read, with ${options.join(' and ')} in the parameters. That can leave out rows or change values.`,
    );
  if (matched !== undefined && !sameBytes(matched.parameters, work.parameters))
    cautions.push({
      contradiction: `the job's parameters do not fit your input, for which Anwansi would have used ${oneLine(new TextDecoder().decode(matched.parameters))}`,
    });
  return cautions;
}

/** The report shows parameters as text, which other bytes could imitate. */
export function parameterCautions({ parameters }: FoldWork): readonly string[] {
  const text = utf8Text(parameters);
  try {
    if (text !== null && checkParameters(text)) return [];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
  }
  return [
    'The parameters are not JSON in UTF-8, so the program may not have read them as they are shown.',
  ];
}

function readingOptions({ program, parameters }: FoldWork): readonly string[] {
  try {
    if (!isTableForm(programForm(program))) return [];
    const given = JSON.parse(new TextDecoder().decode(parameters));
    return readingNames.filter((name) => given?.[name] !== undefined).map((name) => `"${name}"`);
  } catch {
    // No option is read from parameters that are not JSON, or for a form that is not known.
    return [];
  }
}

/** The submitter states the number of generated items, and validators do not compare it with `anw_count`. */
export async function countCautions(
  { question, work }: Audit,
  { stepExecutor, signal }: VerifyHost,
): Promise<readonly Caution[]> {
  const { root, items } = question!.input;
  const { program, parameters } = work!;
  if (root !== null)
    return readModule(program).exports.some(({ name }) => name === 'anw_count')
      ? [
          {
            contradiction:
              'the program makes its own items, but the job ran on items from the submitter instead',
          },
        ]
      : [];
  const executor = await stepExecutor();
  const programPath = await executor.files.write(program);
  const ran = `the job ran ${counted(items, 'item')}`;
  try {
    const count = await countItems({ executor, programPath, parameters, signal });
    if (count === items) return [];
    const contradiction = `${ran}, but its parameters call for ${counted(count, 'item')}, so the result is not the answer for these parameters`;
    return [{ contradiction }];
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof ClientError)) throw error;
    return [`The program did not confirm that ${ran}: ${oneLine(error.message)}.`];
  } finally {
    await executor.files.remove(programPath);
  }
}
