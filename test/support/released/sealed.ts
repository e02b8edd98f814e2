/** Opens the files and the stopped network that were recorded when a version of the rules was frozen. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { expect, onTestFinished } from 'vitest';
import { verify } from '../../../node/cli/verify/verify.ts';
import { createClient } from '../../../node/client/http/http.ts';
import { freePort } from '../../../node/validator/operator/dev-network.ts';
import { newPlace, packageRoot } from '../cli/anwansi-process.ts';
import { until } from '../until.ts';
import { commandLine } from './command-line.ts';
import { type Answer, askInProcess, broken, type Reopened } from './released.ts';

const fixtures = join(import.meta.dirname, '../../fixtures');
const words = (line: string): string[] => line.split(' ');

/** The data of an answer's last document. */
const dataOf = ({ documents }: Answer): unknown => documents.at(-1)!.data;

/** What the commands answered when the fixture was made. The first online one is the interrupted batch. */
export function sealedAnswers<More = unknown>(
  rules: number,
): Record<'offline' | 'online', readonly Answer[]> & More {
  return JSON.parse(readFileSync(join(fixtures, `rules-${rules}/answers.json`), 'utf8'));
}

/** Extracts a fixture into a folder that lasts until the end of the test. */
export function unpackSealed(rules: number): string {
  const { directory, remove } = newPlace();
  onTestFinished(remove);
  const input = brotliDecompressSync(readFileSync(join(fixtures, `rules-${rules}/files.tar.br`)));
  execFileSync('tar', ['-x'], { cwd: directory, input });
  return directory;
}

/** Asks each recorded question again, expects a compatible answer, and returns the data of the answers. */
export async function askAgain(
  recorded: readonly Answer[],
  ask: Reopened['ask'],
): Promise<unknown[]> {
  expect(recorded).not.toEqual([]);
  const data: unknown[] = [];
  for (const was of recorded) {
    const is = await ask(was.words);
    expect(broken(was, is)).toEqual([]);
    data.push(dataOf(is));
  }
  return data;
}

/** Expects that the recorded files verify, but not with the trust file of another network. */
export async function expectFilesVerify(rules: number): Promise<void> {
  const ask = askInProcess([verify], '', { directory: unpackSealed(rules) });
  await askAgain(sealedAnswers(rules).offline, ask);
  const other = join(fixtures, 'rules-2/trust.json');
  expect((await ask(['verify', 'row.proof', '--trust', other])).exitCode).toBe(5);
}

/**
 * Resumes the network, and expects that the interrupted batch makes `version` of the table `bank`, with
 * the recorded root, also on a new node. Returns the data of the online answers.
 */
export async function expectNetworkResumes(
  rules: number,
  version: number,
  nodeOptions: readonly string[] = [],
): Promise<unknown[]> {
  // The ticket is in the recorded home folder, which only a child process can be given.
  const { start, ask, run, dev } = commandLine(packageRoot, unpackSealed(rules), nodeOptions);
  const { api, joining, close } = await dev('net');
  onTestFinished(close);
  const { online } = sealedAnswers(rules);
  const data = await askAgain(online, (line) => ask(line, api));
  const { root } = dataOf(online[0]!) as { root: string };
  expect(data.slice(0, 2)).toMatchObject([{ resumed: true, version, root }, { root }]);

  const port = await freePort();
  const [init = '', follow = ''] = joining.replaceAll('anwansi ', '').split(' && ');
  await run(words(init));
  const newcomer = start(words(follow.replace('--api-port 0', `--api-port ${port}`)));
  onTestFinished(async () => {
    newcomer.child.kill();
    await newcomer.ended;
  });
  const heightAt = async (url: string) => (await createClient({ url }).status()).final.height;
  const url = `http://127.0.0.1:${port}`;
  const height = await heightAt(api);
  await until('it has caught up', async () => (await heightAt(url).catch(() => 0)) >= height);
  // The new node's only peer may hold only some of the rows.
  const exported = (from: string) => run(words(`table export bank --out rows.jsonl --api ${from}`));
  const { rows } = await exported(api);
  expect(await exported(url)).toMatchObject({ version, root, rows });
  return data;
}
