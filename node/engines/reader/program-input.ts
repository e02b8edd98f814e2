/** Chooses how the files of a job are read, by the input form of its program. */
import { programForm } from '../../../protocol/input/form.ts';
import { filesInput, type InputFile, type JobInput } from '../../program/input.ts';

/**
 * Loads the reader of tables only for a program that needs it.
 * @param typedCells - False for version 2 of that reader.
 * @throws SqlError, ProgramError
 */
export async function programInput(
  program: Uint8Array,
  files: readonly InputFile[],
  typedCells = true,
  stopsAtLoss = false,
): Promise<JobInput> {
  const form = programForm(program);
  if (form.kind !== 'rows-2') return filesInput(files);
  const { typedRowsInput } = await import('./program-rows.ts');
  return typedRowsInput(files, form.columns ?? {}, { typedCells, stopsAtLoss });
}
