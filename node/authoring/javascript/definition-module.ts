/**
 * Provides `anwansi/table` to a program. It comes from the sources of this installation, and never from the
 * project's packages, so a program's id does not depend on how Anwansi was installed or compiled.
 */
import { readdirSync, readFileSync } from 'node:fs';
import type { OnLoadResult } from 'esbuild';
import type { RuntimeVersion } from '../languages/compiler.ts';

/** A package keeps the sources apart from the compiled files, where a type checker would prefer them. */
const currentSources = new URL(
  import.meta.url.endsWith('.ts') ? '../../definition/' : '../../../definition-sources/',
  import.meta.url,
);

/** The files of node/definition/ in release 0.7, by their names. */
const secondSources = new URL(
  '../../../programs/runtime/javascript-2/definition.json',
  import.meta.url,
);

/** The sources of a runtime's library for definitions, sorted by their names. */
export function definitionSources(runtime: RuntimeVersion): Readonly<Record<string, string>> {
  if (runtime < 3) return JSON.parse(readFileSync(secondSources, 'utf8'));
  const names = readdirSync(currentSources).filter((name) => name.endsWith('.ts'));
  return Object.fromEntries(
    names.sort().map((name) => [name, readFileSync(new URL(name, currentSources), 'utf8')]),
  );
}

export const definitionModules: Readonly<Record<string, string>> = {
  'anwansi/table': 'table/index',
  'anwansi:definition': 'table/host',
};

const runtimeFunctions = ", ...globalThis[Symbol.for('anwansi:definition')]";

const generated = (runtime: RuntimeVersion): Readonly<Record<string, string>> => ({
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
    export const provided = { runSigned, hashJson${runtime < 3 ? '' : runtimeFunctions} };`,
});

/** The script of a program whose default export is a definition. */
export function definitionScript(entry: string): string {
  return `import { programOfDefinition, provided } from 'anwansi:definition';
    import definition from './${entry}';
    export const { transact, step } = programOfDefinition(definition, provided);`;
}

export function loadDefinitionFile(runtime: RuntimeVersion, path: string): OnLoadResult {
  const contents =
    generated(runtime)[path] ?? definitionSources(runtime)[path.slice('table/'.length)]!;
  return { contents, loader: 'ts' };
}
