/** Loads a module from a checkout of this or an earlier release. */
import { resolve } from 'node:path';

export const importFrom = (checkout: string, path: string) => import(resolve(checkout, path));
