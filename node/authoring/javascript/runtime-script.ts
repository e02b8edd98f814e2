/** Bundles the scripts of the runtime that a program needs into one script. */
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { runtimeFolder } from './runtime-files.ts';

const folder = fileURLToPath(runtimeFolder);

/** The script's value takes the host functions, and returns a function that extends the prelude's functions. */
export async function runtimeScript({
  steps,
  transacts,
}: {
  readonly steps: boolean;
  readonly transacts: boolean;
}): Promise<string> {
  const contents = `import { synchronous } from './synchronous.js';
    ${steps ? "import { withStep } from './step.js';" : ''}
    ${transacts ? "import { withTransact } from './transact.js';" : ''}
    ${steps || transacts ? "import { setEncoder } from './values.js'; setEncoder(encode);" : ''}
    kit = synchronous(kit, flag);
    ${steps ? 'kit = withStep(kit);' : ''}
    ${transacts ? 'kit = withTransact(kit, read, native);' : ''}`;
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: folder },
    absWorkingDir: folder,
    bundle: true,
    write: false,
    format: 'esm',
    target: 'es2023',
    // The engine keeps the source of each function, and every call pays for each byte of the memory.
    minifyWhitespace: true,
    charset: 'ascii',
    // Neither this installation's package.json nor its tsconfig may change a program.
    ignoreAnnotations: true,
    tsconfigRaw: {},
    logLevel: 'silent',
  });
  return `(encode, read, native) => (kit, flag) => {\n'use strict';\n${outputFiles[0]!.text}return kit;\n}`;
}
