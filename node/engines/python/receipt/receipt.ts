/**
 * Receipts of Python jobs, which verify without a copy of their large program.
 *
 * The network's receipt only has the content id of such a program. The submitter saves it in an
 * *envelope* (`envelope.ts`) with a *recipe*: everything in the program besides the engine. Nobody signs
 * a recipe. It counts only if it leads to the content id that the job names.
 *
 * - For a script, that needs no engine. The recipe has a summary of the program's prefix (`prefix.ts`),
 *   which must be one of `pins.ts`. The reader links the tail (`../script-layout.ts`), and completes the
 *   hash. Only the check that bytecode belongs to its source needs the engine.
 * - A `map`/`combine` program is built again from its sources, which needs the engine.
 *
 * `#python-tools` is `tools.ts` in Node and `no-tools.ts` elsewhere. The verifier's part is in
 * `node/verifier/python/python.ts`, and the rules are in spec/protocol/receipt.md.
 */
import { sameBytes } from '../../../../protocol/bytes.ts';
import { codec, tryDecode } from '../../../../protocol/codec/codec.ts';
import {
  bool,
  bytesUpTo,
  list,
  oneOf,
  struct,
  text,
  uint,
} from '../../../../protocol/codec/schema.ts';
import { ProtocolError } from '../../../../protocol/errors.ts';
import { largeProgramBytesMax } from '../../../../protocol/params.ts';
import type { LinkedModules } from '../../../program/linked-modules.ts';
import { combiners, commandCuts, memoryMiBRange } from '../../wasi/origin.ts';
import { programRecipe } from '../recipe.ts';
import { type EngineVersion, engineVersions } from '../release.ts';
import {
  claimedParts,
  filesShape,
  isPacked,
  type LinkedScript,
  linkStandIn,
  type ScriptContents,
  tailOf,
  variantOf,
} from '../script-layout.ts';
import { prefixPins } from './pins.ts';
import { pinOf, summarizePrefix, summaryBytesMax } from './prefix.ts';

export type ScriptRecipe = ScriptContents & { readonly summary: Uint8Array };

export const scriptRecipeCodec = codec<ScriptRecipe>(
  'script recipe',
  largeProgramBytesMax,
  struct({
    summary: bytesUpTo(summaryBytesMax),
    setting: struct({
      combine: oneOf(combiners),
      cut: oneOf(commandCuts),
      memoryMiB: uint(memoryMiBRange.max, memoryMiBRange.min),
      okStatuses: list(uint(255), 256),
      extension: text(64),
      header: bool,
      decompress: bool,
    }),
    isKept: bool,
    files: filesShape,
    added: filesShape,
    bytecode: filesShape,
  }),
  2 ** 18,
);

/** Decodes untrusted bytes. A recipe that mixes two variants is null, because no pin describes it. */
export function readScriptRecipe(bytes: Uint8Array): ScriptRecipe | null {
  const recipe = tryDecode(scriptRecipeCodec, bytes);
  if (recipe === null) return null;
  const { cut, combine, header } = recipe.setting;
  if (header && cut !== 'lines' && cut !== 'whole') return null;
  return recipe.isKept && (cut !== 'each' || combine !== 'files') ? null : recipe;
}

export function envelopeVersion(recipe: Uint8Array): 1 | 2 {
  const script = readScriptRecipe(recipe);
  return script !== null && isPacked(script) ? 2 : 1;
}

/** The released engine that the recipe's prefix is, linked in the way that its tail needs; otherwise null. */
export function releasedEngine(
  recipe: ScriptRecipe,
  { settingBytes }: LinkedScript,
): EngineVersion | null {
  const pin = pinOf(recipe.summary);
  const layout = `${variantOf(recipe)} ${settingBytes}`;
  return engineVersions.find((version) => prefixPins[`${version} ${layout}`] === pin) ?? null;
}

/** The recipe of an untrusted program; null unless it is a Python program or the released engine. */
export async function recipeOf(
  program: Uint8Array,
  linkedModules: () => Promise<LinkedModules>,
): Promise<Uint8Array | null> {
  try {
    const parts = claimedParts(program);
    if (parts === null) return programRecipe(program);
    const standIn = await linkStandIn(parts, await linkedModules());
    const tail = tailOf(standIn);
    const recipe = { ...parts, summary: summarizePrefix(program.subarray(0, -tail.length)) };
    return releasedEngine(recipe, standIn) !== null &&
      sameBytes(program.subarray(-tail.length), tail)
      ? scriptRecipeCodec.encode(recipe)
      : null;
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}
