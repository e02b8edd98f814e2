/** Runs `anwansi dev` as a separate process, on free ports. */
import { type Ended, type Started, type StartOptions, startAnwansi } from './anwansi-process.ts';

/** The process, and the fields of its `ready` event. */
export type Dev = Started & {
  readonly api: string;
  readonly seats: number;
  readonly trust: string;
  readonly join: string;
  readonly stop: (signal?: NodeJS.Signals) => Promise<Ended>;
};

/** Resolves when the network is ready. Rejects with the output of the process if it ends first. */
export async function startDev(flags: string, options: StartOptions): Promise<Dev> {
  const started = startAnwansi(`dev ${flags} --api-port 0 --json`.split(/\s+/), options);
  const { child, ended, out } = started;
  // A test that times out never calls `stop`.
  const kill = (): boolean => child.kill('SIGKILL');
  process.once('exit', kill);
  child.once('close', () => process.off('exit', kill));
  const ready = await new Promise<string>((resolve, reject) => {
    child.stdout!.on('data', () => {
      const line = /^.*"ready".*\n/.exec(out());
      if (line !== null) resolve(line[0]);
    });
    ended.then(({ err }) => reject(new Error(`dev did not start:\n${out()}${err}`)), reject);
  });
  const stop: Dev['stop'] = (signal) => {
    child.kill(signal);
    return ended;
  };
  return { ...JSON.parse(ready), ...started, stop };
}
