/** Loads the program that an option of a `table` command names. */
import { loadStepProgram } from '../../authoring/load-program.ts';
import { tableProgram } from '../../program/kind.ts';
import type { Context } from '../frame/command.ts';

export async function programOf(given: string, context: Context): Promise<Uint8Array | null> {
  if (given === 'none') return null;
  return tableProgram(await loadStepProgram(given, context.resolvePath));
}
