/**
 * Provides `anwansi/table` to a program. It comes from the sources of this installation, and never from the
 * project's packages, so a program's id does not depend on how Anwansi was installed or compiled.
 */
import { readFile } from 'node:fs/promises';
import type { OnLoadResult } from 'esbuild';

/** A package keeps the sources apart from the compiled files, where a type checker would prefer them. */
export const definitionSources = new URL(
  import.meta.url.endsWith('.ts') ? '../../definition/' : '../../../definition-sources/',
  import.meta.url,
);

export const definitionModules: Readonly<Record<string, string>> = {
  'anwansi/table': 'table/index',
  'anwansi:definition': 'table/host',
};

const generated: Readonly<Record<string, string>> = {
  'table/index': `export { collection, defineData, defineTable } from './define.ts';
    export { checkOpening } from 'anwansi:private';`,
  // Each call with an id needs a hash, so this skips the byte arrays of `anwansi:crypto`.
  'table/host': `import { runSigned } from 'anwansi:requests';
    export { programOfDefinition } from './program.ts';
    const compiled = globalThis[Symbol.for('anwansi:crypto')];
    const sha256 = 2;
    const toHex = 3;
    const fromText = 5;
    const convert = (operation, value) => compiled(operation, value, null, null);
    const hashJson = (text) => convert(toHex, convert(sha256, convert(fromText, text)));
    export const provided = { runSigned, hashJson };`,
};

/** The script of a program whose default export is a definition. */
export function definitionScript(entry: string): string {
  return `import { programOfDefinition, provided } from 'anwansi:definition';
    import definition from './${entry}';
    export const { transact, step } = programOfDefinition(definition, provided);`;
}

export async function loadDefinitionFile(path: string): Promise<OnLoadResult> {
  const file = new URL(path.slice('table/'.length), definitionSources);
  return { contents: generated[path] ?? (await readFile(file, 'utf8')), loader: 'ts' };
}
