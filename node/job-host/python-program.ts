/** Chooses the engine of a `map`/`combine` program in Python, and warns about its sources. */
import { sameBytes } from '../../protocol/bytes.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import { claimedJob } from '../../protocol/receipt/job/bundle.ts';
import { claimedEngine, programFromRecipe } from '../engines/python/program.ts';
import { programWarnings } from '../engines/python/program-warnings.ts';
import { programRecipe, recipeSources } from '../engines/python/recipe.ts';
import { admittedProgram } from '../program/admitted.ts';
import type { Program } from '../program/program.ts';

/** @param earlier - The bundle that the job continues. It keeps the engine of its first run. */
export async function preparePython(
  given: Program,
  earlier: Uint8Array | null,
  { signal, warn }: { readonly signal: AbortSignal; readonly warn: (text: string) => void },
): Promise<Program> {
  const recipe = programRecipe(given.bytes);
  if (recipe === null) return given;
  let program = given;
  const id = earlier && claimedJob(earlier, [given.bytes])?.lacking;
  if (id) {
    const bytes = await programFromRecipe(recipe, { signal }, 1);
    if (sameBytes(blobCid(bytes), id)) program = { ...admittedProgram(bytes), name: given.name };
  }
  const { files } = recipeSources(recipe)!;
  for (const text of await programWarnings(files, claimedEngine(program.bytes))) warn(text);
  return program;
}
