/**
 * Opens the fixtures that commit 5f2916b wrote to test/fixtures/release-0.1, and runs current commands on them.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { wait } from '../../../node/base/async.ts';
import { dataPut } from '../../../node/cli/data/put-get.ts';
import type { Command } from '../../../node/cli/frame/command.ts';
import { explain } from '../../../node/cli/help/explain.ts';
import {
  jobCancel,
  jobList,
  jobReceipt,
  jobResult,
  jobShow,
  jobWatch,
} from '../../../node/cli/job/job.ts';
import { quote } from '../../../node/cli/job/quote.ts';
import { run } from '../../../node/cli/job/run.ts';
import { dev } from '../../../node/cli/network/dev.ts';
import { genesisNew } from '../../../node/cli/network/genesis.ts';
import {
  nodeDoctor,
  nodeDuties,
  nodeInit,
  nodePeers,
  nodeStatus,
} from '../../../node/cli/node/node.ts';
import { programBench } from '../../../node/cli/program/bench.ts';
import { programCheck } from '../../../node/cli/program/check.ts';
import { programNew, programTest } from '../../../node/cli/program/program.ts';
import { stateGet } from '../../../node/cli/state/state.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { newPlace } from '../cli/anwansi-process.ts';
import { runWords, type World } from '../cli/command-line.ts';

const commands = [
  ...[dataPut, dev, explain, genesisNew, jobCancel, jobList, jobReceipt, jobResult, jobShow],
  ...[jobWatch, nodeDoctor, nodeDuties, nodeInit, nodePeers, nodeStatus, programBench],
  ...[programCheck, programNew, programTest, quote, run, stateGet, verify],
];

/** The output of a command at the release. It has several documents if the command streamed events. */
export type Answer = {
  readonly words: readonly string[];
  readonly exitCode: number;
  readonly documents: readonly Document[];
};
export type Document = {
  readonly errors?: readonly { readonly code: string }[];
  readonly data?: unknown;
};

/** The result of a command, which is in its last document. */
export const dataOf = ({ documents }: Answer) => documents.at(-1)!.data as Record<string, unknown>;
export const codeOf = ({ documents }: Answer) => documents.at(-1)!.errors?.[0]?.code;

export const fixtures = fileURLToPath(new URL('../../fixtures/release-0.1', import.meta.url));

/** Reads a JSON file from the fixtures. */
export const recorded = (name: string) => JSON.parse(readFileSync(join(fixtures, name), 'utf8'));

/** The recorded job ids and command outputs. */
export const released = recorded('answers.json') as {
  readonly jobs: Readonly<Record<'settled' | 'failed' | 'open', string>>;
  readonly answers: readonly Answer[];
};

/** The released network, running again on a copy of its saved files. */
export type Reopened = {
  /** The directory that contains the fixture's files, and in which commands run. */
  readonly directory: string;
  readonly api: string;
  readonly ask: (words: readonly string[]) => Promise<Answer>;
  /** Stops the network, removes the copy, and returns the exit code and standard error. */
  readonly close: () => Promise<Pick<Awaited<ReturnType<typeof runWords>>, 'exitCode' | 'err'>>;
};

/** How long to wait while another run of these tests holds the network's keys. */
const lockTimeoutMs = 50_000;

/** Does what `dev --data-dir net` does, in this process. */
export async function reopen(): Promise<Reopened> {
  const place = newPlace();
  const { directory } = place;
  cpSync(fixtures, directory, { recursive: true });
  execFileSync('tar', ['-xzf', 'folders.tar.gz'], { cwd: directory });
  const deadline = Date.now() + lockTimeoutMs;
  let network = startDev(directory);
  let api = await network.ready;
  // Only one process on a machine can hold a key, and another checkout may be running these tests.
  while (api === null && (await network.ended).err.includes('KEY_LOCKED')) {
    if (Date.now() > deadline) break;
    await wait(500);
    network = startDev(directory);
    api = await network.ready;
  }
  if (api === null) throw new Error((await network.ended).err);
  const ask = askInProcess(commands, api, { directory });
  const close = async () => {
    network.stop();
    const ended = await network.ended;
    place.remove();
    return ended;
  };
  return { directory, api, ask, close };
}

/** Runs commands with `--json` in this process. `{api}` stands for the address of the network. */
export function askInProcess(
  known: readonly Command[],
  api: string,
  world: World,
): Reopened['ask'] {
  return async (args) => {
    const real = args.map((word) => (word === '{api}' ? api : word));
    const { exitCode, out } = await runWords(known, [...real, '--json'], world);
    const texts = out.startsWith('{\n') ? [out] : out.trimEnd().split('\n');
    return { words: args, exitCode, documents: texts.map((text) => JSON.parse(text)) };
  };
}

/** Starts the network in `net`. `ready` resolves to the address of its API, or to null if it failed to start. */
export function startDev(directory: string) {
  const words = ['dev', '--nodes', '4', '--data-dir', 'net', '--api-port', '0', '--json'];
  const { promise: ready, resolve } = Promise.withResolvers<string | null>();
  let stop = (): void => undefined;
  const ended = runWords(commands, words, {
    directory,
    heard: (text) => resolve(JSON.parse(text).api ?? null),
    interrupt: (give) => {
      stop = () => give('SIGTERM');
    },
  });
  return { ready, ended, stop: () => stop() };
}

/**
 * How a current answer is incompatible with the released one: fields, types, exit code or error codes.
 */
export function broken(was: Answer, is: Answer): readonly string[] {
  const codes = ({ documents }: Answer): string =>
    (documents.at(-1)?.errors ?? []).map(({ code }) => code).join();
  const faults = [...lost(was.documents, is.documents)];
  if (was.exitCode !== is.exitCode) faults.push(`exit code was ${was.exitCode}, is ${is.exitCode}`);
  if (codes(was) !== codes(is)) faults.push(`errors were ${codes(was)}, are ${codes(is)}`);
  return faults.map((fault) => `${was.words.join(' ')}: ${fault}`);
}

/** The parts of a released document that are missing or have another type. Additions are allowed. */
export function lost(was: unknown, is: unknown, at = 'it'): readonly string[] {
  if (is === undefined) return [`${at} is gone`];
  if (was === null) return [];
  const [before, now] = [was, is].map((one) => (Array.isArray(one) ? 'array' : typeof one));
  if (before !== now || is === null) return [`${at} was ${before}, is ${is === null ? is : now}`];
  if (Array.isArray(was) && Array.isArray(is)) {
    if (was.length > 0 && is.length === 0) return [`${at} is empty`];
    // A field may be null in one entry of a list and not in another.
    return is.flatMap((one, place) => {
      const each = was.map((other) => lost(other, one, `${at}[${place}]`));
      return each.some((faults) => faults.length === 0) ? [] : (each[0] ?? []);
    });
  }
  if (typeof was !== 'object') return [];
  const today = is as Readonly<Record<string, unknown>>;
  return Object.entries(was).flatMap(([name, one]) => lost(one, today[name], `${at}.${name}`));
}

/**
 * The parts of a released document that are missing or have another value. An object may have more
 * fields, and a list more entries. `because` explains a finding to a person, so it only has to remain a
 * string.
 */
export function changed(was: unknown, is: unknown, at = 'it'): readonly string[] {
  if (is === undefined) return [`${at} is gone`];
  if (Array.isArray(was) && Array.isArray(is)) {
    let next = 0;
    return was.flatMap((one, place) => {
      const found = is.findIndex((other, to) => to >= next && changed(one, other).length === 0);
      if (found < 0) return changed(one, is[next], `${at}[${place}]`);
      next = found + 1;
      return [];
    });
  }
  const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
    typeof value === 'object' && value !== null && !Array.isArray(value);
  if (isObject(was) && isObject(is))
    return Object.entries(was).flatMap(([name, one]) =>
      (name === 'because' ? lost : changed)(one, is[name], `${at}.${name}`),
    );
  return was === is ? [] : [`${at} was ${JSON.stringify(was)}, is ${JSON.stringify(is)}`];
}
