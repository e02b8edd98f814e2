/**
 * Provides `anwansi/table` to a program. It comes from the sources of this installation, and never from the
 * project's packages, so a program's id does not depend on how Anwansi was installed or compiled.
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build, type OnLoadResult } from 'esbuild';
import { definitionFolder } from './runtime-files.ts';

export const definitionModules: Readonly<Record<string, string>> = {
  'anwansi/table': 'table/index',
  'anwansi:definition': 'table/host',
};

export const definitionSizeAdvice =
  'a program has room for about 80 collections and 320 operations, so divide a larger definition among several tables';

const generated: Readonly<Record<string, string>> = {
  'table/index': `export { collection, defineData, defineTable } from './define.ts';
    export { checkOpening } from 'anwansi:private';`,
  // Each call with an id needs a hash, so this skips the byte arrays of `anwansi:crypto`.
  'table/host': `import { runSigned } from 'anwansi:requests';
    export { extension } from './extension.ts';
    export { programOfDefinition } from './program.ts';
    const compiled = globalThis[Symbol.for('anwansi:crypto')];
    const sha256 = 2;
    const toHex = 3;
    const fromText = 5;
    const convert = (operation, value) => compiled(operation, value, null, null);
    const hashJson = (text) => convert(toHex, convert(sha256, convert(fromText, text)));
    export const provided = { runSigned, hashJson, ...globalThis[Symbol.for('anwansi:definition')] };`,
};

/** A property with a name that `extension.ts` provides, unless it is an operation, as in `cancel: data.signed(…)`. */
const extensionName = /[.{,"'`](schedule|cancel|isScheduled|scan|each)\b(?!:[\w$]+\.)/;

/** A schema, a conversion, a literal, or the totals of a scan. */
const bigintSource = /type:["'`]bigint|Big(Int|Uint)|\b\d[\da-fA-Fox_]*n\b|[.{,"'`]scan\b/;

/** See `BuildFlags` in `node/definition/bigints.ts`. */
export function definitionFlags(ownCode: string): Record<string, string> {
  return { 'globalThis.omitsBigints': `${!bigintSource.test(ownCode)}` };
}

/**
 * The script of a program whose default export is a definition.
 * @param ownCode - The author's files and packages, without whitespace.
 */
export function definitionScript(entry: string, ownCode: string): string {
  const extension = extensionName.test(ownCode) ? ', extension' : '';
  return `import { programOfDefinition, provided${extension} } from 'anwansi:definition';
    import definition from './${entry}';
    export const { transact, step } = programOfDefinition(definition, provided${extension});
    export { definition };`;
}

/** A module that exports `describe`, which takes the exports of that script and returns the JSON of its outline. */
export async function outlineScript(): Promise<string> {
  const contents = `import { fullOutlineOf } from './outline.ts';
    export const describe = ({ definition }) => JSON.stringify(fullOutlineOf(definition));`;
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: fileURLToPath(definitionFolder) },
    bundle: true,
    write: false,
    format: 'esm',
    target: 'es2023',
    tsconfigRaw: {},
  });
  return outputFiles[0]!.text;
}

export function loadDefinitionFile(path: string): OnLoadResult {
  const file = new URL(path.slice('table/'.length), definitionFolder);
  const contents = generated[path] ?? readFileSync(file, 'utf8');
  return { contents, loader: 'ts' };
}
