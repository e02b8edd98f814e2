/** The program of a simulated machine, which runs in this process with its fuel counted. */
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { StepReply, StepRequest } from '../../protocol/machine/turn.ts';
import { blobCid, formatCid } from '../../protocol/merkle/blob.ts';
import { buildProgram } from '../authoring/build.ts';
import { loadStepProgram } from '../authoring/load-program.ts';
import { openProject } from '../authoring/project.ts';
import { isFile, projectFile } from '../authoring/project-folder.ts';
import { openProgram, render } from '../executor/program.ts';
import { checkNodeVersion } from '../node-version.ts';
import { machineProgram } from '../program/admitted.ts';
import { demand } from './error.ts';

export type SimulatedProgram = {
  /** Its content id. */
  readonly id: string;
  /** For use by the simulator; not a stable interface. */
  readonly call: (request: StepRequest) => StepReply;
};

/** Builds a machine's project folder from its sources, or reads a `.wasm` file. */
export async function loadMachine(place: string | URL): Promise<SimulatedProgram> {
  checkNodeVersion('anwansi/simulate');
  const path = typeof place === 'string' ? resolve(place) : fileURLToPath(place);
  const project = (await isFile(join(path, projectFile))) ? await openProject(path) : null;
  demand(project?.isMachine !== false, `${path} is the program of no machine`);
  const bytes = project
    ? await buildProgram(project.recipe)
    : machineProgram(await loadStepProgram(path, resolve));
  const opened = openProgram(bytes);
  return {
    id: formatCid(blobCid(bytes)),
    call: ({ input, fuel }) => {
      const called = render(opened, new Uint8Array(0), input, fuel);
      return called.ok ? { ...called, kind: 'ok' } : { ...called, kind: 'failed' };
    },
  };
}

/** Answers each request of a turn or a lane. */
export function answerAll<R, T>(
  steps: Generator<R, T, StepReply>,
  call: (step: R) => StepReply,
): T {
  let next = steps.next();
  while (!next.done) next = steps.next(call(next.value));
  return next.value;
}
