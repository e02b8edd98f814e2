/** Finds the files of the *runtime*: the code of this release that a build links around the author's. */
import { createHash } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export const runtimeFolder: URL = new URL('../../../programs/runtime/javascript/', import.meta.url);

/** A package keeps these sources apart from the compiled files, where a type checker would prefer them. */
export const definitionFolder: URL = new URL(
  import.meta.url.endsWith('.ts') ? '../../definition/' : '../../../definition-sources/',
  import.meta.url,
);

/** Tells apart the runtimes of two commits that have the same version number. */
export function runtimeHash(): string {
  const hash = createHash('sha256');
  const add = (folder: URL, pattern: string): void => {
    for (const file of globSync(pattern, { cwd: fileURLToPath(folder) }).sort())
      hash.update(readFileSync(new URL(file, folder)));
  };
  add(runtimeFolder, '**/*.{js,wasm}');
  add(definitionFolder, '*.ts');
  return hash.digest('hex');
}
