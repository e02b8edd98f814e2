/** Builds programs: compiles their sources, and appends their manifests. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { packForm } from '../../protocol/input/form.ts';
import { type Manifest, packProgram } from '../../protocol/wasm/manifest.ts';
import { removeTemporaryFolder, temporaryFolder } from '../base/temporary.ts';
import { rejected } from '../program/error.ts';
import { packTableMark } from '../program/kind.ts';
import { programOutput } from '../program/output.ts';
import { judgeForAny } from '../sandbox/executor/program.ts';
import type { BuildOptions, ProgramSources } from './languages/compiler.ts';
import { type Language, languages } from './languages/languages.ts';

/** How to build a program, and the content of its manifest. */
export type BuildSettings = Pick<Manifest, 'name' | 'version' | 'cut'> &
  ProgramSources & { readonly language: Language };

/**
 * Compiles a program and appends its manifest. Builds are reproducible with the same tools.
 * @throws AuthoringError PROGRAM_TOOL_MISSING, PROGRAM_BUILD_FAILED; ClientError PROGRAM_REJECTED
 */
export async function buildProgram(
  recipe: BuildSettings,
  options: BuildOptions = {},
): Promise<Uint8Array> {
  const { language, name, version, cut, input = { kind: 'bytes' } } = recipe;
  const directory = temporaryFolder('program');
  try {
    const target = join(directory, 'program.wasm');
    const { compile } = await languages[language].compiler();
    await compile(recipe, target, options);
    const module = await readFile(target);
    const takesFiles = input.kind === 'files' || programOutput(module) === 'files';
    const rule = takesFiles ? ({ kind: 'whole' } as const) : cut;
    const packed = packProgram(module, { abi: 1, name, version, cut: rule });
    const formed = packForm(packed, takesFiles ? { kind: 'files' } : input);
    const bytes = recipe.isTable ? packTableMark(formed) : formed;
    const judgement = judgeForAny(bytes);
    if (judgement.kind === 'rejected') throw rejected(name, judgement);
    return bytes;
  } finally {
    await removeTemporaryFolder(directory);
  }
}
