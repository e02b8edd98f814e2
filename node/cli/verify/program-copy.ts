/** Resolves `verify --program` to an example, a module, a WASI command, or a source folder. */
import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { sameBytes } from '../../../protocol/bytes.ts';
import { isSameExample } from '../../../protocol/receipt/job/question.ts';
import { buildProgram } from '../../authoring/build.ts';
import { earlierBuildsOf, loadProgram } from '../../authoring/load-program.ts';
import { openProject } from '../../authoring/project.ts';
import { isFile, projectFile } from '../../authoring/project-folder.ts';
import { programOrigin } from '../../engines/wasi/origin.ts';
import { readCommand } from '../../engines/wasi/read-command.ts';
import { AuthoringError } from '../../program/error.ts';
import type { BuiltProgram } from '../../verifier/request.ts';
import type { Context } from '../frame/command.ts';

/**
 * Loads the user's copy of a program. A project folder is rebuilt, because its existing module may not
 * match its source. That module is accepted only if the source cannot be built here, and with a warning.
 * @param ran - The program in the receipt.
 * @param asRun - Links a module the same way that `ran` was linked.
 */
export async function programCopy(
  name: string,
  ran: Uint8Array,
  asRun: (module: Uint8Array) => Uint8Array,
  { resolvePath, output, signal }: Context,
): Promise<BuiltProgram> {
  const folder = resolvePath(name);
  if (programOrigin(ran) !== null && (await isFile(folder))) {
    const command = await readCommand(folder, name);
    if (!sameBytes(command.subarray(0, 4), ran.subarray(0, 4)))
      output.warn(`${name} is not WebAssembly: pass the compiled .wasm file to --program`);
    return { name, bytes: asRun(command) };
  }
  if (!existsSync(join(folder, projectFile))) {
    const program = await loadProgram(name, resolvePath);
    const isExample = program.bundled && isSameExample(program.bytes, ran);
    const bytes = isExample ? ran : asRun(program.bytes);
    return { name, bytes, earlierIds: earlierBuildsOf(program) };
  }
  const project = await openProject(folder);
  const kept = await loadProgram(project.target, resolvePath).catch(() => null);
  try {
    const bytes = asRun(await buildProgram(project.recipe, { signal }));
    return { name: `a new build of ${name}`, bytes, rebuilt: { kept: kept?.bytes ?? null } };
  } catch (error) {
    const isKept = kept !== null && sameBytes(asRun(kept.bytes), ran);
    if (!(isKept && error instanceof AuthoringError && error.code === 'PROGRAM_TOOL_MISSING'))
      throw error;
    const module = join(name, relative(folder, project.target));
    output.warn(
      `the source in ${name} cannot be built here: rely on that source only if you built ${module} yourself`,
    );
    return { name: module, bytes: ran };
  }
}
