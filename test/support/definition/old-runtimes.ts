/** Builds programs as release 0.8 did, because tables keep running the programs that they have installed. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { buildProgram } from '../../../node/authoring/build.ts';
import { extractCommit } from '../released/commit-sources.ts';

let released: Promise<{ buildProgram: (recipe: object) => Promise<Uint8Array> }> | undefined;

function openRelease() {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-runtimes-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  extractCommit('c1689eb6', folder);
  return import(join(folder, 'node/authoring/build.ts'));
}

/** Release 0.8 had three runtimes. */
export function withOldRuntime(runtime: 1 | 2 | 3): typeof buildProgram {
  return async (recipe) =>
    (await (released ??= openRelease())).buildProgram({ ...recipe, runtime });
}
