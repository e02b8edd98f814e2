/** Opens the input of a job that has not run yet. */
import { isTableForm, programForm } from '../../../protocol/input/form.ts';
import type { InputFile, JobInput } from '../../program/input.ts';
import { programInput } from './program-input.ts';

/** Reading this input stops at a loss that the job's parameters do not accept. */
export async function newJobInput(
  program: Uint8Array,
  files: readonly InputFile[],
): Promise<JobInput> {
  const form = programForm(program);
  if (!isTableForm(form) || form.kind === 'rows-2') return programInput(program, files, true, true);
  return (await import('./form-losses.ts')).checkedFormInput(files, form);
}
