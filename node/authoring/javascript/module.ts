/** Builds the WebAssembly module for a script: the engine, with the evaluated script in its memory. */
import { isRowsForm } from '../../../protocol/input/form.ts';
import { programBytesMax } from '../../../protocol/params.ts';
import { transactionFuel } from '../../base/defaults.ts';
import { counted } from '../../base/text.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import { dataPieces, link, pageBytes } from '../../program/linker/link.ts';
import { outlineSection } from '../../program/outline-section.ts';
import { withSection } from '../../program/output.ts';
import { reusedPageCountMax } from '../../sandbox/executor/instance-reset.ts';
import { type BuildOptions, buildFailed, type ProgramSources } from '../languages/compiler.ts';
import { type Bundle, packageOfFile, rebundle, valueBundle } from './bundle.ts';
import { definitionSizeAdvice } from './definition-module.ts';
import { openEngine } from './engine.ts';
import { type Evaluated, evaluate, placeAfter, type Scripts } from './evaluate.ts';
import { glue } from './glue.ts';
import type { EngineLibraryName } from './libraries.ts';
import { nameWarnings, neededNames, usedNames } from './names.ts';
import { polyfillScript } from './polyfills.ts';
import { compiledCryptoFile } from './provided-modules.ts';

/** A bundle has Zod's translations only if it has all of Zod. */
const wholeZod = /\/zod\/.*\/locales\/de\./;
const zodAdvice = "write `import * as z from 'zod'`, which leaves out its unused parts";

/** What a collection with one index, and an operation, add to a program. */
const collectionBytes = 19_000;
const operationBytes = 5_000;

/** Each transaction pays for every byte of its program's data, and a piece of that adds up to eight. */
const transactionGapMin = 9;

/** Leaves room for the manifest and the form of the input. */
const moduleBytesMax = programBytesMax - 1_024;

/**
 * A script with large tables, such as a tokenizer's vocabulary, grows tenfold when it is evaluated. If
 * that exceeds the size limit for programs, the module stores the source and calls evaluate it.
 * @throws AuthoringError PROGRAM_BUILD_FAILED
 */
export async function scriptModule(
  bundled: Bundle,
  { entry, input, isTable = false }: Pick<ProgramSources, 'entry' | 'input' | 'isTable'>,
  { signal, warn = () => {} }: BuildOptions,
): Promise<Uint8Array> {
  const transacts = isTable && bundled.exports.includes('transact');
  const libraries: EngineLibraryName[] = [];
  if (bundled.files.includes(compiledCryptoFile)) libraries.push('crypto');
  if (isTable) libraries.push('encoder');
  if (transacts) libraries.push('native');
  const engine = await openEngine({ readsRows: transacts, libraries });
  const used = await usedNames(bundled);
  const setting = {
    entry,
    takesRows: isRowsForm(input),
    takesFiles: input?.kind === 'files',
    steps: isTable && bundled.exports.includes('step'),
    transacts,
    encodes: !isTable && encodes(bundled, entry, input?.kind === 'files'),
    polyfills: await polyfillScript(used.mentioned),
    used: used.unguarded.map(({ name }) => name),
    needed: neededNames(used, bundled),
  };
  if (bundled.exports.includes('encodeItem') !== bundled.exports.includes('decodeValue'))
    warn('items are not encoded: encoding requires both encodeItem and decodeValue');
  const evaluated = (scripts: Scripts): Promise<Evaluated> => {
    signal?.throwIfAborted();
    return evaluate(engine, scripts, setting);
  };
  const whole = await evaluated({ now: bundled, later: null });
  const linked = ({ memory, addresses }: Evaluated): Uint8Array => {
    const module = link(engine.linkable, {
      pages: memory.length / pageBytes,
      own: glue(engine, addresses),
      data: dataPieces(memory, transacts ? transactionGapMin : undefined),
    });
    return whole.outline === null ? module : withSection(module, outlineSection, whole.outline);
  };
  for (const line of [...nameWarnings(used, whole.missing), ...whole.warnings]) warn(line);
  const module = linked(whole);
  if (module.length <= moduleBytesMax) {
    if (transacts && whole.memory.length > reusedPageCountMax * pageBytes)
      warn(
        `the top-level statements leave more than ${(reusedPageCountMax * pageBytes) / 2 ** 20} MiB of ` +
          'memory, so each message needs a new instance, which is slower; ' +
          (bundled.files.some((file) => wholeZod.test(file))
            ? zodAdvice
            : 'keep large data in rows'),
      );
    return module;
  }

  // Columns are counted differently outside ASCII, so short lines keep error locations accurate.
  const later = await rebundle(bundled, { charset: 'utf8', lineLimit: 500 });
  const values = isTable ? null : await valueBundle(bundled, entry);
  const mixed = values === null ? null : linked(await evaluated({ now: values, later }));
  const isMixed = mixed !== null && mixed.length <= moduleBytesMax;
  const deferred = isMixed ? mixed : linked(await evaluated({ now: null, later }));
  const repeated = transacts ? 'each message' : isMixed ? 'each item' : 'every call';
  if (transacts && whole.startFuel >= transactionFuel) {
    // Whatever takes most of the fuel is running when half of it is used.
    const halfway = () => placeAfter(whole.startFuel / 2n, engine, bundled, setting);
    const cause = largeDefinitionCause(whole.outline) ?? slowStartCause(bundled, await halfway());
    throw buildFailed(`the build of ${entry}`, slowStartText(whole.startFuel, cause));
  }
  if (deferred.length > moduleBytesMax) return deferred;
  warn(
    'the program is too large to be stored ready to run, so its top-level statements run ' +
      `again for ${repeated}; \`program ${isTable ? 'check' : 'bench'}\` shows the fuel`,
  );
  return deferred;
}

/** Null unless the declarations of a definition fill more than half of a program. */
function largeDefinitionCause(outline: string | null): string | null {
  if (outline === null) return null;
  const { indexes, operations }: DefinitionOutline = JSON.parse(outline);
  const collectionCount = Object.keys(indexes).length;
  const operationCount = Object.keys(operations).length;
  if (collectionCount * collectionBytes + operationCount * operationBytes < moduleBytesMax / 2)
    return null;
  return `the size of the definition, with ${counted(collectionCount, 'collection')} and ${counted(operationCount, 'operation')}: ${definitionSizeAdvice}`;
}

/** @param halfway - A place in the script, or the empty string if parsing takes most of the fuel. */
function slowStartCause(bundled: Bundle, halfway: string): string {
  const owner = halfway === '' ? largestPackage(bundled) : packageOfFile(halfway);
  const cause = owner === undefined ? `your own code ${halfway}`.trim() : `the package ${owner}`;
  const advice = owner === 'zod' ? zodAdvice : 'import less, or keep large data in rows';
  return `${cause}: ${advice}`;
}

function slowStartText(fuel: bigint, cause: string): string {
  const millions = (units: bigint): string => `${units / 1_000_000n} million`;
  return (
    'every message would run out of fuel, because the program is too large to be stored ready to run. ' +
    `Starting it takes about ${millions(fuel)}, and the default limit is ${millions(transactionFuel)}. ` +
    `The main cause is ${cause}`
  );
}

/** The package with the most code; undefined if the author's own files have more. */
function largestPackage({ bytesByFile }: Bundle): string | undefined {
  const sums = new Map<string | undefined, number>();
  for (const [file, bytes] of bytesByFile) {
    const owner = packageOfFile(file);
    sums.set(owner, (sums.get(owner) ?? 0) + bytes);
  }
  return [...sums].sort((a, b) => b[1] - a[1])[0]![0];
}

/** @throws AuthoringError PROGRAM_BUILD_FAILED */
function encodes({ exports }: Bundle, entry: string, takesFiles: boolean): boolean {
  if (!exports.includes('encodeItem') || !exports.includes('decodeValue')) return false;
  if (takesFiles)
    throw buildFailed(
      `the build of ${entry}`,
      'a program that takes whole files cannot have encodeItem',
    );
  return true;
}
