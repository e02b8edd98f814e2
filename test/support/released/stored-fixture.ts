/** Extracts a fixture of a release or of frozen rules, and runs current commands on it in this process. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, vi } from 'vitest';
import { commandsFor } from '../../../node/cli/commands.ts';
import { otherRowCount } from '../../../protocol/receipt/table/rows-proof.ts';
import { newPlace } from '../cli/anwansi-process.ts';
import { runWords, type World } from '../cli/command-line.ts';
import { readAnswers, words as split, unpackFiles } from './recording.ts';
import { type Answer, codeOf, dataOf, documentsIn } from './released.ts';

export const fixtureFolder = (name: string): string =>
  join(import.meta.dirname, '../../fixtures', name);

/** Longer than the minute in which a transaction can be ordered. */
const outageMs = 70_000;

export type Served = {
  /** The data of the command's first event, such as `api`. */
  readonly ready: Readonly<Record<string, string>>;
  /** Stops the command, and checks that it ends well. */
  readonly close: () => Promise<void>;
};

export type Workspace = ReturnType<typeof useWorkspace>;

/** An empty folder for the tests of one `describe`. Commands keep their tickets in its `home/`. */
export function useWorkspace() {
  const { directory, remove } = newPlace();
  const path = (...parts: string[]): string => join(directory, ...parts);
  const environment = {
    HOME: path('home'),
    XDG_CACHE_HOME: path('home'),
    XDG_DATA_HOME: path('home'),
    XDG_CONFIG_HOME: path('home/.config'),
    XDG_STATE_HOME: path('home/.local/state'),
  };
  let network: Served | undefined;
  beforeAll(() => {
    for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  });
  afterAll(async () => {
    await network?.close();
    vi.unstubAllEnvs();
    vi.unstubAllGlobals();
    remove();
  });

  const start = async (words: readonly string[], world: World = {}) => {
    const given = [...words.map((one) => one.replace('{api}', network?.ready.api ?? '')), '--json'];
    return runWords(await commandsFor(given), given, { directory, environment, ...world });
  };

  /** `{api}` stands for the address of the network. */
  async function ask(line: string | readonly string[]): Promise<Answer> {
    const words = typeof line === 'string' ? split(line) : line;
    const { exitCode, out } = await start(words);
    return { words, exitCode, documents: documentsIn(out) };
  }

  /** The data of a command that has to succeed. */
  async function run(line: string | readonly string[]): Promise<Record<string, unknown>> {
    const answer = await ask(line);
    expect(answer.exitCode, JSON.stringify(answer)).toBe(0);
    return dataOf(answer);
  }

  /** Repeats a recorded command, and checks that it ends with the same exit code and error code. */
  async function replay(was: Answer): Promise<Answer> {
    const first = await ask(was.words);
    // The changelog of 0.9 has this step for the proofs of table format 1.
    const isRefused = codeOf(first) === 'TABLE_OTHER_ROWS';
    const is = isRefused ? await ask([...was.words, '--allow-other-rows']) : first;
    if (isRefused) {
      // `attest` has its proof as the first argument.
      const proof = readFileSync(path(was.words[Math.max(0, was.words.indexOf('--proof')) + 1]!));
      const provedCount = (dataOf(is).rows as unknown[] | undefined)?.length ?? 1;
      expect(otherRowCount(proof, provedCount), 'the refusal had a cause').toBeGreaterThan(0);
    }
    const context = `${was.words.join(' ')}: ${JSON.stringify(is.documents.at(-1)!.errors)}`;
    // The changelog of 0.9 says that a recorded approval is no longer an error.
    const isPending = codeOf(was) === 'TABLE_APPROVAL_PENDING';
    const expected = isPending ? [0, undefined] : [was.exitCode, codeOf(was)];
    expect([is.exitCode, codeOf(is)], context).toEqual(expected);
    if (isPending) expect(dataOf(is), context).toMatchObject({ approvalPending: true });
    return is;
  }

  /** Replays the commands of a list or a record in their order, and returns the answers in the same form. */
  async function replayAll<Recorded extends readonly Answer[] | Readonly<Record<string, Answer>>>(
    recorded: Recorded,
  ): Promise<Recorded> {
    const answers = structuredClone(recorded);
    expect(Object.keys(recorded)).not.toEqual([]);
    for (const [name, was] of Object.entries(recorded))
      Object.assign(answers, { [name]: await replay(was) });
    return answers;
  }

  /** Starts a command that runs until it is stopped, and waits for its first event. */
  async function serve(line: string): Promise<Served> {
    const heard = Promise.withResolvers<string>();
    let stop = (): void => undefined;
    const ended = start(split(line), {
      heard: heard.resolve,
      interrupt: (give) => {
        stop = () => give('SIGTERM');
      },
    });
    const first = await Promise.race([heard.promise, ended.then(({ err }) => err)]);
    expect(first, line).toMatch(/"event": ?"ready"/);
    const close = async (): Promise<void> => {
      stop();
      const { exitCode, err } = await ended;
      expect(exitCode, err).toBe(0);
    };
    return { ready: JSON.parse(first), close };
  }

  /** Starts a development network, which runs until the tests of the `describe` have ended. */
  async function dev(folder: string, flags = ''): Promise<Served['ready']> {
    network = await serve(`dev --api-port 0 --data-dir ${folder} ${flags}`);
    return network.ready;
  }

  return { directory, path, ask, run, replay, replayAll, serve, dev };
}

/** @param excluded - Patterns of files to leave out. */
export function useFixture<Answers>(name: string, ...excluded: string[]) {
  const workspace = useWorkspace();
  const { directory, path } = workspace;
  const folder = fixtureFolder(name);
  beforeAll(() => {
    if (existsSync(join(folder, 'files.tar.br')))
      return unpackFiles(folder, directory, ...excluded);
    cpSync(folder, directory, { recursive: true });
    execFileSync('tar', ['-xzf', 'folders.tar.gz'], { cwd: directory });
  });

  /**
   * Sets the clock to shortly after the last write to a folder. With the real clock, ids and approvals would
   * expire, and chain time would take longer to catch up every day. Only for `*.apart.test.ts`.
   */
  function setClockAfter(stored: string, afterMs = outageMs): void {
    const entries = globSync(path(stored, '**')).map((file) => statSync(file));
    const stoppedMs = Math.max(...entries.map((one) => (one.isFile() ? one.mtimeMs : 0)));
    const aheadMs = Math.round(stoppedMs) + afterMs - Date.now();
    const RealDate = Date;
    const now = (): number => RealDate.now() + aheadMs;
    const shifted = new Proxy(RealDate, {
      get: (real, property) => (property === 'now' ? now : Reflect.get(real, property)),
      construct: (real, given, target) =>
        Reflect.construct(real, given.length > 0 ? given : [now()], target),
    });
    vi.stubGlobal('Date', shifted);
  }

  /** Starts a stored development network, shortly after it has stopped. */
  function resume(stored = 'net'): Promise<Served['ready']> {
    setClockAfter(stored);
    return workspace.dev(stored);
  }

  return { ...workspace, answers: readAnswers<Answers>(folder, directory), setClockAfter, resume };
}
