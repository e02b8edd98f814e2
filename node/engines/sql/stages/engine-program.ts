/** The program of a stage: the SQL engine, marked so that seats keep the values of its items. */
import { sameBytes } from '../../../../protocol/bytes.ts';
import { moduleMagic } from '../../../../protocol/wasm/sections.ts';
import { packOutput } from '../../../program/output.ts';
import { plannerFeatures } from '../features.ts';
import { enginePages, withPages } from '../linked-tables.ts';
import { type KnownEngine, knownEngine } from '../versions.ts';

/** Room for an item of a file and its pieces. The executor reuses an instance only if it has not grown. */
const stagePages = 64;

export function stageProgram(engine: Uint8Array): Uint8Array {
  return packOutput(withPages(engine, stagePages), 'kept');
}

export function knownStageEngine(program: Uint8Array): KnownEngine | undefined {
  const markBytes = packOutput(moduleMagic, 'kept').length - moduleMagic.length;
  try {
    const bytes = withPages(program.subarray(0, -markBytes), enginePages);
    const engine = knownEngine(bytes);
    return engine !== undefined &&
      plannerFeatures(engine).stages &&
      sameBytes(stageProgram(bytes), program)
      ? engine
      : undefined;
  } catch {
    // It is not even a module.
    return undefined;
  }
}
