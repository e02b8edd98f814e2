/** Loads a module from a checkout of this or an earlier release. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';

/** The path in a checkout of one of today's files. Until 0.4, `node/validator/api/` was `node/api/`. */
export function pathIn(checkout: string, path: string): string {
  const current = resolve(checkout, path);
  return existsSync(current) ? current : resolve(checkout, path.replace(/^node\/\w+\//, 'node/'));
}

export const importFrom = (checkout: string, path: string) => import(pathIn(checkout, path));
