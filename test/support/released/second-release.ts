/** A folder with the files of the second release, and helpers that run the command line in it. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import { jobReceipt } from '../../../node/cli/job/job.ts';
import { run } from '../../../node/cli/job/run.ts';
import { machineCommands } from '../../../node/cli/machine/machine.ts';
import { nodeStatus } from '../../../node/cli/node/node.ts';
import { nodeRules } from '../../../node/cli/node/rules.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { newPlace, packageRoot, startAnwansi } from '../cli/anwansi-process.ts';
import { runWords } from '../cli/command-line.ts';
import { startDev } from '../cli/dev-process.ts';

export const commands = [nodeRules, nodeStatus, run, verify, jobReceipt, ...machineCommands];
export const words = (line: string): string[] => line.split(' ');

/** Call once at the top of a test file. */
export function releasedPlace() {
  const place = newPlace();
  const { directory } = place;
  const bytesOf = (...path: string[]) => new Uint8Array(readFileSync(join(directory, ...path)));

  beforeAll(() => {
    const archive = readFileSync(join(packageRoot, 'test/fixtures/release-0.2-first/files.tar.br'));
    execFileSync('tar', ['-x'], { cwd: directory, input: brotliDecompressSync(archive) });
  });
  afterAll(place.remove);

  /** Runs a command and asserts that it succeeds. */
  async function command(line: string) {
    const environment = { HOME: directory, XDG_DATA_HOME: directory };
    const { exitCode, out, err, document } = await runWords(commands, words(line), {
      directory,
      environment,
    });
    expect(exitCode, `${line}: ${out}${err}`).toBe(0);
    return { out, data: document?.data };
  }

  function start(line: string) {
    const started = startAnwansi(words(line), { place });
    const stop = () => {
      started.child.kill('SIGTERM');
      return started.ended;
    };
    onTestFinished(async () => void (await stop()));
    return { ...started, stop };
  }

  async function startDevForTest(flags: string) {
    const dev = await startDev(flags, { place });
    onTestFinished(async () => void (await dev.stop()));
    return dev;
  }

  return { place, directory, bytesOf, command, start, startDev: startDevForTest };
}
