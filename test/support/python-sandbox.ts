/** Runs a Python script on one item in a real sandbox, without a network. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import { withTime } from '../../node/engines/python/clock.ts';
import { sourceVariable } from '../../node/engines/python/release.ts';
import { scriptProgram } from '../../node/engines/python/script.ts';
import { scriptVariants } from '../../node/engines/python/script-layout.ts';
import { commandParameters, type SideFile } from '../../node/engines/wasi/origin.ts';
import { createExecutor } from '../../node/sandbox/executor/pool.ts';
import { utf8 } from '../../protocol/bytes.ts';
import { placeStates } from '../../protocol/execution/evaluate.ts';
import { numberedItem } from '../../protocol/input/numbered.ts';

export type ScriptRun = {
  readonly input?: Uint8Array;
  readonly args?: readonly string[];
  readonly time?: number;
  readonly fuel?: bigint;
};
export type PythonSandbox = {
  /** The script's output, or `CLASS: REASON` if the item fails. */
  readonly run: (source: string, options?: ScriptRun) => Promise<string>;
  readonly close: () => Promise<void>;
};

export async function pythonSandbox(files: readonly SideFile[] = []): Promise<PythonSandbox> {
  const setting = { ...scriptVariants.plain.setting, name: 'python' };
  const job = { name: '', source: '', args: [], env: [], setting, files, added: [] };
  const folder = temporaryFolder('python');
  const programPath = join(folder, 'program');
  const path = join(folder, 'item');
  writeFileSync(programPath, (await scriptProgram(job)).program.bytes);
  const executor = await createExecutor({ readable: [folder], children: 1 });
  const { signal } = new AbortController();
  let written: Uint8Array | undefined;
  return {
    run: async (
      source,
      { input = new Uint8Array(), args = [], time, fuel: limit = 2n ** 37n } = {},
    ) => {
      if (input !== written) writeFileSync(path, numberedItem(0, input));
      written = input;
      const call = {
        args: ['python', 'script.py', ...args],
        env: withTime([`${sourceVariable}=${source}`], time),
      };
      const parameters = utf8(commandParameters(call));
      const items = [{ kind: 'file', path } as const];
      const fuel = { item: limit, combine: limit, fold: limit };
      const outcome = await executor.runSubtask(
        { programPath, parameters, items, plan: [0], fuel },
        signal,
      );
      if (outcome.kind === 'local') throw new Error(`the sandbox failed: ${outcome.reason}`);
      // The value of `concat` has the item's number and two lengths before the output.
      if (outcome.value !== null) return new TextDecoder().decode(outcome.value.subarray(16));
      return `${placeStates[outcome.states[0]!]}: ${outcome.said}`;
    },
    close: async () => {
      await executor.close();
      await removeTemporaryFolder(folder);
    },
  };
}
