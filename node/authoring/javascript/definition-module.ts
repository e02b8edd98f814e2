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
  'table/host': `import { bytesToHex, sha256, utf8ToBytes } from 'anwansi:crypto';
    import { runSigned } from 'anwansi:requests';
    export { programOfDefinition } from './program.ts';
    export const provided = { runSigned, hashText: (text) => bytesToHex(sha256(utf8ToBytes(text))) };`,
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
