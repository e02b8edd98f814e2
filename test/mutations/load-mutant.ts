/** Applies the mutant in `ANWANSI_MUTANT` when Node or Vite loads its file. No file is ever changed. */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Mutant } from './mutants.ts';

const mutant: Mutant | null = JSON.parse(process.env.ANWANSI_MUTANT ?? 'null');
const mutatedPath = mutant && resolve(mutant.file);

/** Null for any file but the mutated one. */
export function mutatedSource(path: string): string | null {
  if (mutant === null || path !== mutatedPath) return null;
  const source = readFileSync(path, 'utf8');
  return source.slice(0, mutant.start) + mutant.replacement + source.slice(mutant.end);
}

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    const source = url.startsWith('file:') ? mutatedSource(fileURLToPath(url)) : null;
    return source === null ? loaded : { ...loaded, source };
  },
});
