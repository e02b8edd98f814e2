/** Checks that the recipe of a Python job leads to the job's program (see `node/engines/python/receipt/`). */
import { sameBytes } from '../../../protocol/bytes.ts';
import { nullIfError, ProtocolError } from '../../../protocol/errors.ts';
import { blobCid, type Cid } from '../../../protocol/merkle/blob.ts';
import { claimedJob } from '../../../protocol/receipt/job/bundle.ts';
import { type CheckOutcome, cannotTell, fails, holds } from '../../../protocol/receipt/verdict.ts';
import { PythonError } from '../../engines/python/error.ts';
import type { PythonTools } from '../../engines/python/receipt/no-tools.ts';
import { contentIdOf } from '../../engines/python/receipt/prefix.ts';
import {
  readScriptRecipe,
  recipeOf,
  releasedEngine,
  type ScriptRecipe,
} from '../../engines/python/receipt/receipt.ts';
import { type RecipeInputs, recipeSources } from '../../engines/python/recipe.ts';
import { type EngineVersion, engineVersions, pythonRelease } from '../../engines/python/release.ts';
import { linkStandIn, tailOf, variantOf, withEngine } from '../../engines/python/script-layout.ts';
import type { VerifyHost, VerifyRequest } from '../request.ts';

export type ConfirmedProgram = {
  readonly bytes: Uint8Array;
  readonly engine: EngineVersion;
  /** For a `map`/`combine` program: what the current engine builds from its recipe. */
  readonly currentBuild?: Uint8Array;
  /** Set for a stand-in: links the real program, which needs the engine. */
  readonly link?: () => Promise<CheckOutcome<ConfirmedProgram>>;
  /** Set if the bytes are the stand-in of a script: the content id of the real program. */
  readonly standsFor?: Cid;
  /** Set if the program has bytecode that was not compared with its sources: what to install. */
  readonly unchecked?: string;
};

export type PythonJob = {
  /** Only a claim, unless `program` has a value. Null if the recipe is damaged. */
  readonly recipe: ScriptRecipe | RecipeInputs | null;
  readonly parameters: Uint8Array;
  readonly program: CheckOutcome<ConfirmedProgram>;
};

const engineNeeded = 'AUDIT_PYTHON_NEEDED';
const damaged = fails('RECEIPT_MALFORMED', 'the recipe of the Python program is damaged');
const changed = fails(
  'AUDIT_PROGRAM',
  'the options or files in the receipt are not those of the program that ran',
);

/**
 * Null if the job has to be verified like any other.
 * @param enclosed - The recipe that came with the proof.
 */
export async function pythonJob(
  proof: Uint8Array,
  enclosed: Uint8Array | undefined,
  request: VerifyRequest,
): Promise<PythonJob | null> {
  const { copies, supplied = [], host } = request;
  const claimed = claimedJob(proof);
  if (claimed === null) return null;
  const { lacking: id, parameters } = claimed;
  if (id === null) return enclosed ? { recipe: null, parameters, program: changed } : null;
  const found = claimedJob(proof, [(await copies.program?.read()) ?? undefined, ...supplied])!;
  const isSupplied = found.lacking === null;
  const bytes = enclosed ?? (isSupplied ? await recipeOf(found.program, host.linkedModules) : null);
  if (bytes === null) return null;
  const recipe = readScriptRecipe(bytes) ?? recipeSources(bytes);
  if (recipe === null) return enclosed ? { recipe, parameters, program: damaged } : null;
  const program =
    'summary' in recipe
      ? await confirmScript(recipe, id, request)
      : await confirmProgram(bytes, id, host);
  // With the whole program, the result can still be verified as that of an unknown program.
  const isUnknown = program.code === engineNeeded || program.code === 'AUDIT_OTHER_ENGINE';
  return isSupplied && isUnknown ? null : { recipe, parameters, program };
}

async function confirmScript(
  recipe: ScriptRecipe,
  id: Cid,
  { copies, host }: VerifyRequest,
): Promise<CheckOutcome<ConfirmedProgram>> {
  const standIn = await linkStandIn(recipe, await host.linkedModules()).catch(
    nullIfError(ProtocolError),
  );
  if (standIn === null) return damaged;
  const engine = releasedEngine(recipe, standIn);
  if (engine === null)
    return cannotTell(
      'AUDIT_OTHER_ENGINE',
      'this version of Anwansi does not know that Python engine',
    );
  if (!sameBytes(contentIdOf(recipe.summary, tailOf(standIn)), id)) return changed;
  const bytecode = await checkBytecode(recipe, engine, host);
  const because = 'the released Python engine, with the options and files in the receipt';
  const link = (): Promise<CheckOutcome<ConfirmedProgram>> =>
    usingEngine(host, async ({ linkedEngine }) => {
      const example = await linkedEngine(variantOf(recipe), engine, host.signal);
      return holds(because, { bytes: withEngine(standIn, example), engine });
    });
  const program = { bytes: standIn.bytes, standsFor: id, engine, link };
  if (bytecode.code === engineNeeded && copies.reexecute === undefined)
    return holds(because, { ...program, unchecked: bytecode.because });
  if (bytecode.value === null) return { ...bytecode, value: null };
  return copies.reexecute === undefined ? holds(because, program) : link();
}

async function checkBytecode(
  { added, bytecode }: ScriptRecipe,
  engine: EngineVersion,
  host: VerifyHost,
): Promise<CheckOutcome<true>> {
  const hasCode = added.some(({ name }) => /\.(py|whl)$/.test(name));
  if (bytecode.length === 0 && !hasCode) return holds('there is no bytecode', true);
  return usingEngine(host, async ({ compileAdded }) => {
    const own = new Map(
      (await compileAdded(added, engine, host.signal)).map((one) => [one.name, one.bytes]),
    );
    // A script can tell whether a module was compiled, so leaving bytecode out can change a result.
    const given = new Set(bytecode.map(({ name }) => name));
    const missing = [...own.keys()].find((name) => !given.has(name));
    if (missing !== undefined)
      return cannotTell('AUDIT_OTHER_SOURCE', `the bytecode of ${missing} was left out`);
    const other = bytecode.find(
      ({ name, bytes }) => !own.has(name) || !sameBytes(own.get(name)!, bytes),
    );
    return other === undefined
      ? holds('the bytecode was compiled from the added files', true)
      : cannotTell(
          'AUDIT_OTHER_SOURCE',
          `the bytecode of ${other.name} was not compiled from that file`,
        );
  });
}

/** A recipe does not name the version of the engine, so each is tried, starting with the current one. */
function confirmProgram(
  recipe: Uint8Array,
  id: Cid,
  host: VerifyHost,
): Promise<CheckOutcome<ConfirmedProgram>> {
  return usingEngine(host, async ({ buildProgram }) => {
    let currentBuild: Uint8Array | undefined;
    for (const engine of engineVersions.toReversed()) {
      const bytes = await buildProgram(recipe, engine, host.signal);
      currentBuild ??= bytes;
      if (sameBytes(blobCid(bytes), id))
        return holds('built from the sources in the receipt, with the released Python engine', {
          bytes,
          engine,
          currentBuild,
        });
    }
    return cannotTell(
      'AUDIT_OTHER_ENGINE',
      'the program that ran does not match the released engine and the sources in the receipt',
    );
  });
}

async function usingEngine<T>(
  { python }: VerifyHost,
  use: (tools: PythonTools) => Promise<CheckOutcome<T>>,
): Promise<CheckOutcome<T>> {
  if (python === undefined)
    return cannotTell(
      engineNeeded,
      `this verifier has no Python engine. Install the npm packages anwansi and pyodide@${pythonRelease.pyodide}, and use \`anwansi verify\``,
    );
  try {
    return await use(python);
  } catch (error) {
    if (!(error instanceof PythonError)) throw error;
    const isLocal = error.code === 'PYTHON_MISSING' || error.code === 'PYTHON_BUILD_FAILED';
    return cannotTell(isLocal ? engineNeeded : 'AUDIT_OTHER_SOURCE', error.message);
  }
}
