/** Builds the input of a job from files on disk. */
import { findFiles } from '../../../node/program/find-files.ts';
import { filesInput, type JobInput } from '../../../node/program/input.ts';

export async function inputAt(...paths: readonly string[]): Promise<JobInput> {
  return filesInput(await findFiles(paths));
}
