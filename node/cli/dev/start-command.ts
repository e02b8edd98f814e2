/** Runs the command of `--start`, such as a web server, for as long as the network runs. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { withTimeout } from '../../base/async.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';

/** Milliseconds that the command has to end by itself, before it is killed. */
const stopMsMax = 2_000;

/** Resolves if the command succeeds. @throws CliError DEV_COMMAND_FAILED */
export async function runStartCommand(
  { onExit, output, signal }: Context,
  command: string,
  cwd: string,
  env: NodeJS.ProcessEnv,
): Promise<void> {
  signal.throwIfAborted();
  // A shell does not pass signals on, so it gets a process group that can be stopped as a whole.
  const hasGroup = process.platform !== 'win32';
  const stdout = output.json ? process.stderr : 'inherit';
  const child = spawn(command, {
    cwd,
    env,
    shell: true,
    detached: hasGroup,
    stdio: ['ignore', stdout, 'inherit'],
  });
  const ended = once(child, 'exit');
  const send = (name: NodeJS.Signals): void => {
    if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
    process.kill(hasGroup ? -child.pid : child.pid, name);
  };
  onExit(async () => {
    send('SIGTERM');
    await withTimeout(ended, stopMsMax, () => send('SIGKILL'));
  });
  const [code, signalName] = await ended;
  if (code !== 0)
    throw catalogued('DEV_COMMAND_FAILED', `\`${command}\` has ended with ${signalName ?? code}`);
}
