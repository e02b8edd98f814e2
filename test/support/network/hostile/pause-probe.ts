/**
 * Preloaded into a node's process. It logs each long gap between two runs of a timer. The thread's CPU time
 * leaves out the time that a busy computer gives to other processes.
 */
import { threadCpuUsage } from 'node:process';

const loggedMsMin = 10;

function readClocks(): { readonly wallMs: number; readonly cpuMs: number } {
  const { user, system } = threadCpuUsage();
  return { wallMs: performance.now(), cpuMs: (user + system) / 1_000 };
}

let last = readClocks();
setInterval(() => {
  const now = readClocks();
  const gap = { wallMs: now.wallMs - last.wallMs, cpuMs: now.cpuMs - last.cpuMs };
  last = now;
  if (gap.wallMs >= loggedMsMin)
    process.stderr.write(`${JSON.stringify({ msg: 'pause', ...gap })}\n`);
}, 2).unref();
