/** Bundles the sandbox's code in a clone, where each child would otherwise strip its types again. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { codeVersion, isPrivateFolder } from '../../base/cache/cache.ts';
import { readEntry, writeEntry } from '../../base/cache/entries.ts';
import { childPath } from './sandbox.ts';

let entry: Promise<string> | undefined;

/** The file that children should run. */
export function childEntry(): Promise<string> {
  entry ??= childPath.endsWith('.ts')
    ? bundled().catch(() => childPath)
    : Promise.resolve(childPath);
  return entry;
}

async function bundled(): Promise<string> {
  // Not in the user's cache folder, which may be deleted while a node runs.
  const modules = join(dirname(childPath), '../../../node_modules');
  const path = join(modules, '.cache/anwansi-sandbox', `child-${codeVersion()}.mjs`);
  if (!existsSync(modules) || !(await isPrivateFolder(dirname(path)))) return childPath;
  if (readEntry(path) !== null) return path;
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    entryPoints: [childPath],
    bundle: true,
    platform: 'node',
    format: 'esm',
    write: false,
    logLevel: 'silent',
  });
  return writeEntry(path, outputFiles[0]!.contents) ? path : childPath;
}
