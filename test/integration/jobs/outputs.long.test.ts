// Goal: over 100 MB of HTML from pulldown-cmark matches the native build's output, after a detach, a
// restart and a kill.
// Method: a development network of processes, and the real command line.
// Needs: rust
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { buildCmark, hasCmark, markdown } from '../../../bench/jobs/real-commands.ts';
import { anwansi, documentOf, newPlace, startAnwansi } from '../../support/cli/anwansi-process.ts';
import { type Dev, startDev } from '../../support/cli/dev-process.ts';
import { until } from '../../support/until.ts';

const timeout = 1_200_000;
const place = newPlace();
const at = (...names: string[]): string => join(place.directory, ...names);
const run = (line: string) => anwansi(line.split(' '), { place });
let dev: Dev | undefined;

const stop = async () => dev?.stop('SIGINT');
afterAll(() => stop().then(place.remove), timeout);

async function start(): Promise<string> {
  await stop();
  dev = await startDev('--nodes 4 --processes --data-dir net', { place });
  return dev.api;
}

// This test needs Debian's Rust, and the command's source and binary.
test.runIf(hasCmark())(
  'a killed download of output files resumes where it stopped',
  { timeout },
  async () => {
    const { module, native } = buildCmark(place.temporary);
    const text = markdown(700_000);
    const names = Array.from({ length: 150 }, (_, index) => `${index}`);
    mkdirSync(at('md'));
    for (const name of names) writeFileSync(at('md', name), `# ${name}\n${text}`);
    let api = await start();
    const sent = await run(`exec ${module} --each md --combine files --detach --api ${api} --json`);
    const { job } = documentOf(sent).data;
    expect((await run(`job watch ${job} --api ${api}`)).exitCode).toBe(0);

    api = await start();
    const fetching = `job result ${job} --out html --api ${api}`;
    const killed = startAnwansi(fetching.split(' '), { place });
    const count = (): number => (existsSync(at('html')) ? readdirSync(at('html')).length : 0);
    await until('some files are written', () => count() >= 10, timeout);
    killed.child.kill('SIGKILL');
    await killed.ended;
    await run(`job receipt ${job} --out receipt --api ${api}`);
    const verdict = async () => (await run('verify receipt --trust dev --output html')).exitCode;
    expect(await verdict()).toBe(5);
    const { exitCode, err } = await run(`${fetching} -v`);
    expect([exitCode, err]).toEqual([0, expect.stringMatching(/\d+ of the files already existed/)]);
    expect(await verdict()).toBe(0);
    let bytes = 0;
    for (const name of names) {
      const made = execFileSync(native, {
        input: readFileSync(at('md', name)),
        maxBuffer: 2 ** 24,
      });
      expect(made.equals(readFileSync(at('html', name)))).toBe(true);
      bytes += made.length;
    }
    expect(bytes).toBeGreaterThan(100e6);
  },
);
