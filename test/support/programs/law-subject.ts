/** Puts a program where a sandbox can read it, so that its laws can be checked. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Executor } from '../../../node/base/interfaces.ts';
import type { Items } from '../../../node/client/preflight/laws/runner.ts';
import { folderFiles } from '../../../node/program/files.ts';
import type { SandboxedProgram } from '../../../node/program/program.ts';
import { validateModule } from '../../../node/sandbox/executor/engine.ts';
import { admitProgram } from '../../../protocol/wasm/admit.ts';

/** Writes eight-byte floats as item files, into a new folder under `directory`. */
export function floatItems(values: readonly number[], directory: string): Items {
  const folder = mkdtempSync(join(directory, 'items-'));
  const bytes = values.map((value) => new Uint8Array(Float64Array.of(value).buffer));
  const pathOf = (index: number): string => join(folder, String(index));
  for (const [index, item] of bytes.entries()) writeFileSync(pathOf(index), item);
  return {
    count: values.length,
    source: (index) => ({ kind: 'file', path: pathOf(index) }),
    bytes: async (index) => bytes[index]!,
  };
}

/** Writes a program into a new folder under `directory`, which the executor must be able to read. */
export function lawSubject(
  bytes: Uint8Array,
  directory: string,
  executor: Executor,
  rest: Partial<SandboxedProgram> = {},
): SandboxedProgram & { readonly scratch: string } {
  const admission = admitProgram(bytes, { validate: validateModule });
  if (admission.kind === 'rejected') throw new Error(admission.reason);
  const scratch = mkdtempSync(join(directory, 'subject-'));
  const programPath = join(scratch, 'program.wasm');
  writeFileSync(programPath, bytes);
  const { exports, manifest } = admission;
  return {
    ...{
      program: { name: 'subject', bundled: false, bytes, exports, manifest },
      programPath,
      executor,
    },
    ...{ scratch, files: folderFiles(scratch) },
    parameters: new Uint8Array(0),
    signal: new AbortController().signal,
    ...rest,
  };
}
