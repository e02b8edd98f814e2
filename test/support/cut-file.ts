/** Loads one source file with a planted bug, leaving its imports unchanged. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Cut } from '../simulation/mutant.ts';

/** @param cut - The replacement. Its file path is relative to the project root. */
export async function loadCutFile<T>({ file, text, by }: Cut): Promise<T> {
  const url = new URL(`../../${file}`, import.meta.url);
  const parts = readFileSync(url, 'utf8').split(text);
  if (parts.length !== 2) throw new Error(`${file} does not say once: ${text}`);
  const source = parts
    .join(by)
    .replace(/from '(\.[^']*)'/g, (_, path) => `from '${new URL(path, url).href}'`);
  const folder = mkdtempSync(join(tmpdir(), 'cut-file-'));
  try {
    const path = join(folder, 'twin.ts');
    writeFileSync(path, source);
    return await import(/* @vite-ignore */ pathToFileURL(path).href);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
