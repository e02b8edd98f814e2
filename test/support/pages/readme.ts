/** The library guide's script that runs a job, and its expected output. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../cli/anwansi-process.ts';

export function readmeScript(): string {
  const page = readFileSync(join(packageRoot, 'docs/guides/library.md'), 'utf8');
  return /^```js\n(.*?)^```/ms.exec(page)![1]!;
}

/** Progress, then the verified result. */
export const countedWords = /^\w+ \d of \d\nverified \{"be":2,"not":1,"or":1,"to":2\}\n$/m;

/** The script on the simulator's documentation page, and its documented output. */
export function simulatorPage(): { readonly code: string; readonly printed: string } {
  const page = readFileSync(new URL('../../../docs/extras/simulator.md', import.meta.url), 'utf8');
  const [, code, printed] = /^```js\n(.*?)^```\n.*?^```text\n(.*?)^```/ms.exec(page)!;
  return { code: code!, printed: printed! };
}
