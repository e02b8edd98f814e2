/** Runs the script `dev` of a project as npm does, on free ports, and collects the events of its loop. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

// biome-ignore lint/suspicious/noExplicitAny: each kind of event has its own fields.
export type LoopEvent = Readonly<Record<string, any>>;

export type ProjectLoop = {
  readonly events: readonly LoopEvent[];
  /** The first event of this kind that no earlier call has returned. Rejects if the process ends first. */
  readonly next: (kind: string) => Promise<LoopEvent>;
  readonly ended: Promise<{ readonly exitCode: number | null; readonly err: string }>;
  readonly stop: (signal?: NodeJS.Signals) => ProjectLoop['ended'];
};

/** @param adapt - Changes the script, for example its ports. */
export function startLoop(
  cwd: string,
  env: NodeJS.ProcessEnv,
  adapt = (script: string): string => `${script} --api-port 0`,
): ProjectLoop {
  const { scripts } = JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8'));
  const child = spawn('sh', ['-c', `exec ${adapt(scripts.dev)} --json`], { cwd, env });
  // A test that times out never calls `stop`.
  const kill = (): boolean => child.kill('SIGTERM');
  process.once('exit', kill);
  const events: LoopEvent[] = [];
  const taken = new Set<LoopEvent>();
  let arrival = Promise.withResolvers<void>();
  let err = '';
  child.stderr.setEncoding('utf8').on('data', (text) => (err += text));
  createInterface(child.stdout).on('line', (line) => {
    // An error before the first event is a document of several lines.
    if (!/^\{.*\}$/.test(line)) return;
    events.push(JSON.parse(line));
    arrival.resolve();
    arrival = Promise.withResolvers();
  });
  const ended = once(child, 'close').then(([exitCode]) => {
    process.off('exit', kill);
    return { exitCode, err };
  });
  const next: ProjectLoop['next'] = async (kind) => {
    for (;;) {
      const found = events.find((one) => one.event === kind && !taken.has(one));
      if (found !== undefined) {
        taken.add(found);
        return found;
      }
      const failure = events.find((one) => one.event === 'failed' && !taken.has(one));
      if (failure !== undefined) throw new Error(`instead of ${kind}: ${failure.message}`);
      if (await Promise.race([arrival.promise, ended])) throw new Error(`dev has ended:\n${err}`);
    }
  };
  const stop: ProjectLoop['stop'] = (signal) => {
    child.kill(signal);
    return ended;
  };
  return { events, next, ended, stop };
}
