/** The version number of this installation. */
import { readFileSync } from 'node:fs';

export const release: string = JSON.parse(
  readFileSync(new URL('../../package.json', import.meta.url), 'utf8'),
).version;
