/** The programs of simulated machines, jobs and tables, which run in this process with counted fuel. */
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { StepReply, StepRequest } from '../../../protocol/execution/step.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import { buildProgram } from '../../authoring/build.ts';
import { loadStepProgram } from '../../authoring/load-program.ts';
import { openProject } from '../../authoring/project.ts';
import { isFile, projectFile } from '../../authoring/project-folder.ts';
import { checkNodeVersion } from '../../base/node-version.ts';
import { admittedProgram, machineProgram } from '../../program/admitted.ts';
import { refuseTableProgram, tableProgram } from '../../program/kind.ts';
import type { Program } from '../../program/program.ts';
import { openProgram, render } from '../../sandbox/executor/program.ts';
import { demand } from './error.ts';

/** The program of a machine or a table, loaded for the simulator. */
export type SimulatedProgram = {
  /** Its content id. */
  readonly id: string;
  /** For use by the simulator; not a stable interface. */
  readonly call: (request: StepRequest) => StepReply;
};

/** A job's program, loaded for the simulator. */
export type SimulatedJobProgram = {
  /** Its content id. */
  readonly id: string;
  /** For use by the simulator; not a stable interface. */
  readonly opened: unknown;
};

/** Builds a machine's project folder from its sources, or reads a `.wasm` file. */
export async function loadMachine(place: string | URL): Promise<SimulatedProgram> {
  return stepProgram(machineProgram(await programAt(place, 'machine')));
}

/** Like {@link loadMachine}, for the program of a table. */
export async function loadTable(place: string | URL): Promise<SimulatedProgram> {
  const program = await programAt(place, 'table');
  demand(
    !program.exports.transact,
    `${program.name} exports transact, which the simulator cannot run: use anwansi program test`,
  );
  return stepProgram(tableProgram(program));
}

/** Like {@link loadMachine}, for a program that `compute` runs. It has the same limits. */
export async function loadJob(place: string | URL): Promise<SimulatedJobProgram> {
  const program = await programAt(place, 'job');
  refuseTableProgram(program, 'a job');
  const bytes = machineProgram(program);
  return { id: formatCid(blobCid(bytes)), opened: openProgram(bytes) };
}

async function programAt(place: string | URL, kind: 'machine' | 'table' | 'job'): Promise<Program> {
  checkNodeVersion('anwansi/simulate');
  const path = typeof place === 'string' ? resolve(place) : fileURLToPath(place);
  if (!(await isFile(join(path, projectFile)))) return loadStepProgram(path, resolve);
  const { isMachine, recipe } = await openProject(path);
  demand(isMachine === (kind === 'machine'), `${path} is not the program of a ${kind}`);
  return admittedProgram(await buildProgram(recipe));
}

function stepProgram(bytes: Uint8Array): SimulatedProgram {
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
export function answerAll<R, T, A>(steps: Generator<R, T, A>, call: (step: R) => NoInfer<A>): T {
  let next = steps.next();
  while (!next.done) next = steps.next(call(next.value));
  return next.value;
}
