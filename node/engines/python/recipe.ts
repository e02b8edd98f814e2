/**
 * The recipe of a Python program: everything in it that its author chose.
 *
 * A recipe is a WebAssembly module that has only custom sections: the sources, the manifest and the
 * form of the input. The program is the engine followed by the same sections.
 */

import { concatBytes, sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../protocol/codec/codec.ts';
import { bytesUpTo, list, struct, text, uint } from '../../../protocol/codec/schema.ts';
import { type InputForm, packForm, programForm } from '../../../protocol/input/form.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { type Manifest, packProgram, programManifest } from '../../../protocol/wasm/manifest.ts';
import { readModule } from '../../../protocol/wasm/sections.ts';
import { pythonSection } from '../../program/kind.ts';
import { customSection } from '../../program/linker/sections.ts';
import type { SideFile } from '../wasi/origin.ts';

export type PythonSources = {
  /** The name of the file that defines `map` and `combine`. */
  readonly entry: string;
  /** Modules, data files and wheels, sorted by name. */
  readonly files: readonly SideFile[];
};

export type RecipeInputs = PythonSources & {
  readonly manifest: Manifest;
  readonly form: InputForm;
};

/** A program contains its sources twice, and their bytecode, in the space that the engine leaves. */
export const sourceBytesMax = 3 * 2 ** 20;
export const sourceCountMax = 2_000;
export const sourceNameBytesMax = 255;

const sourcesCodec = codec(
  'Python sources',
  sourceBytesMax + 2 * sourceCountMax * sourceNameBytesMax,
  struct({
    version: uint(1, 1),
    entry: text(sourceNameBytesMax),
    files: list(
      struct({ name: text(sourceNameBytesMax), bytes: bytesUpTo(sourceBytesMax) }),
      sourceCountMax,
      1,
    ),
  }),
);

const emptyModule = utf8('\0asm\x01\0\0\0');

/** Appends the section with the sources to a module. */
export function packSources(module: Uint8Array, { entry, files }: PythonSources): Uint8Array {
  const sources = sourcesCodec.encode({ version: 1, entry, files });
  return concatBytes(module, customSection(pythonSection, sources));
}

/** Appends all sections of a recipe to a module. Without a module, returns the recipe itself. */
export function packRecipe(parts: RecipeInputs, module = emptyModule): Uint8Array {
  return concatBytes(
    module,
    packForm(packProgram(packSources(emptyModule, parts), parts.manifest), parts.form).subarray(
      emptyModule.length,
    ),
  );
}

function readParts(module: Uint8Array): RecipeInputs | null {
  try {
    const section = readModule(module).customs.find(({ name }) => name === pythonSection);
    const sources = section && tryDecode(sourcesCodec, module.subarray(section.start, section.end));
    if (sources == null) return null;
    const { entry, files } = sources;
    const isSorted = files.every(({ name }, at) => at === 0 || files[at - 1]!.name < name);
    const hasEntry = /^[^/]+\.py$/.test(entry) && files.some(({ name }) => name === entry);
    if (!isSorted || !hasEntry) return null;
    return { entry, files, manifest: programManifest(module), form: programForm(module) };
  } catch (error) {
    if (error instanceof ProgramError) return null;
    throw error;
  }
}

/**
 * The recipe that a program claims to be built from; null if it has none. Only `programFromRecipe`
 * can confirm the claim.
 */
export function programRecipe(program: Uint8Array): Uint8Array | null {
  const parts = readParts(program);
  if (parts === null) return null;
  const recipe = packRecipe(parts);
  const sections = recipe.subarray(emptyModule.length);
  return sameBytes(program.subarray(-sections.length), sections) ? recipe : null;
}

/** Decodes untrusted bytes; null unless they are a recipe and nothing else. */
export function recipeSources(recipe: Uint8Array): RecipeInputs | null {
  const parts = readParts(recipe);
  return parts !== null && sameBytes(packRecipe(parts), recipe) ? parts : null;
}

/** Whether both are Python programs, with different recipes. `compareProgram` sees only their common engine. */
export function recipesDiffer(a: Uint8Array, b: Uint8Array): boolean {
  const first = programRecipe(a);
  const second = programRecipe(b);
  return first !== null && second !== null && !sameBytes(first, second);
}
