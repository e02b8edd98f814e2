/** What `#python-tools` resolves to in a web page, which cannot build the Python engine. */
import type { SideFile } from '../../wasi/origin.ts';
import type { EngineVersion } from '../release.ts';
import type { ScriptVariant } from '../script-layout.ts';

/** Each throws a PythonError, for example if the engine is not installed. */
export type PythonTools = {
  readonly compileAdded: (
    added: readonly SideFile[],
    version: EngineVersion,
    signal: AbortSignal,
  ) => Promise<SideFile[]>;
  readonly linkedEngine: (
    variant: ScriptVariant,
    version: EngineVersion,
    signal: AbortSignal,
  ) => Promise<Uint8Array>;
  readonly buildProgram: (
    recipe: Uint8Array,
    version: EngineVersion,
    signal: AbortSignal,
  ) => Promise<Uint8Array>;
};

export const pythonTools: PythonTools | undefined = undefined;
