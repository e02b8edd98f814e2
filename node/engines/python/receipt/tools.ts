/** What a verifier in Node does with the Python engine. */
import type { PythonTools } from './no-tools.ts';

export const pythonTools: PythonTools | undefined = {
  compileAdded: async (added, version, signal) =>
    (await import('../script.ts')).compileAdded(added, { signal }, version),
  linkedEngine: async (variant, version, signal) =>
    (await import('../script.ts')).linkedEngine(variant, { signal }, version),
  buildProgram: async (recipe, version, signal) =>
    (await import('../program.ts')).programFromRecipe(recipe, { signal }, version),
};
