/** Runs a command, and watches the memory of all its processes. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';

const megabyte = 1_000_000;
const commandMsMax = 900_000;
/** Milliseconds between two samples of the memory. */
const lookMs = 100;

export type Ended = { readonly output: string; readonly peakMb: number };

export async function command(
  program: string,
  words: readonly string[],
  cwd: string,
): Promise<Ended> {
  const child = spawn(program, words, { cwd, timeout: commandMsMax });
  let output = '';
  let errors = '';
  let peakBytes = 0;
  child.stdout.on('data', (text: Buffer) => (output += text));
  child.stderr.on('data', (text: Buffer) => (errors += text));
  const looks = setInterval(() => {
    peakBytes = Math.max(peakBytes, residentBytes(String(child.pid)));
  }, lookMs);
  const [code] = await once(child, 'close').finally(() => clearInterval(looks));
  if (code !== 0) throw new Error(`${program} ended with ${code}: ${errors}`);
  return { output, peakMb: peakBytes / megabyte };
}

/** Of a process and all its descendants, on Linux. Pages that they share count for each. */
function residentBytes(pid: string): number {
  try {
    const own = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
    return readdirSync(`/proc/${pid}/task`)
      .flatMap(
        (task) => readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8').match(/\d+/g) ?? [],
      )
      .reduce((sum, child) => sum + residentBytes(child), Number(own?.[1] ?? 0) * 1024);
  } catch {
    return 0; // It has just ended.
  }
}
