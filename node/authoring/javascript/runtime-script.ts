/** Bundles the parts of runtime 2 or 3 that a program needs into one script. */
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import type { RuntimeVersion } from '../languages/compiler.ts';

const folder = fileURLToPath(new URL('../../../programs/runtime/javascript-2/', import.meta.url));

/** The script's value takes the host functions, and returns a function that extends the prelude's functions. */
export async function runtimeScript({
  runtime,
  steps,
  transacts,
}: {
  readonly runtime: Exclude<RuntimeVersion, 1>;
  readonly steps: boolean;
  readonly transacts: boolean;
}): Promise<string> {
  const [transactFile, host] =
    runtime === 2 ? ['./transact.js', 'read'] : ['../javascript-3/transact.js', 'read, native'];
  const contents = `import { synchronous } from './synchronous.js';
    ${steps ? "import { withStep } from './step.js';" : ''}
    ${transacts ? `import { withTransact } from '${transactFile}';` : ''}
    ${steps || transacts ? "import { setEncoder } from './values.js'; setEncoder(encode);" : ''}
    kit = synchronous(kit, flag);
    ${steps ? 'kit = withStep(kit);' : ''}
    ${transacts ? `kit = withTransact(kit, ${host});` : ''}`;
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
  return `(encode, ${host}) => (kit, flag) => {\n'use strict';\n${outputFiles[0]!.text}return kit;\n}`;
}
