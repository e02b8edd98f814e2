/** Loads a module from a checkout of this or an earlier release. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';

/** Rewrites today's paths to those of earlier releases, the latest first. */
const moves: readonly (readonly [current: RegExp, earlier: string])[] = [
  [/\/tables\/page-store\/page-store\.ts$/, '/storage/pages/page-store.ts'],
  [/^programs\/(jobs|tables)\//, 'programs/'],
  [/^node\/authoring\//, 'node/extras/authoring/'],
  [/\/storage\/pages\//, '/storage/'],
  [/^node\/\w+\//, 'node/'],
];

/** The path in a checkout of one of today's files. */
export function pathIn(checkout: string, path: string): string {
  let found = path;
  for (const [current, earlier] of moves)
    if (!existsSync(resolve(checkout, found))) found = found.replace(current, earlier);
  return resolve(checkout, found);
}

export const importFrom = (checkout: string, path: string) => import(pathIn(checkout, path));
