/** The program of a stage: the SQL engine, marked so that seats keep the values of its items. */
import { sameBytes } from '../../../protocol/bytes.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';
import { packOutput } from '../../program/output.ts';
import { legacySqlVersion } from '../table.ts';
import { type KnownEngine, knownEngine } from '../versions.ts';

export function stageProgram(engine: Uint8Array): Uint8Array {
  return packOutput(engine, 'kept');
}

export function knownStageEngine(program: Uint8Array): KnownEngine | undefined {
  const mark = stageProgram(moduleMagic).subarray(moduleMagic.length);
  if (!sameBytes(program.subarray(-mark.length), mark)) return undefined;
  const engine = knownEngine(program.subarray(0, -mark.length));
  return engine?.version === legacySqlVersion ? undefined : engine;
}
