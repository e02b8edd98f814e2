/** Runs the real command line as a separate process, in an empty directory. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const packageRoot = fileURLToPath(new URL('../../..', import.meta.url));
export const script = join(packageRoot, 'node', 'anwansi.mjs');

/** A test's private directory. Its processes put their temporary files in `temporary`. */
export type Place = {
  readonly directory: string;
  readonly temporary: string;
  readonly remove: () => void;
};

/** Creates an empty directory, and a sibling directory for temporary files. */
export function newPlace(): Place {
  const root = mkdtempSync(join(tmpdir(), 'anwansi-test-'));
  const directory = join(root, 'here');
  const temporary = join(root, 'tmp');
  for (const each of [directory, temporary]) mkdirSync(each);
  return { directory, temporary, remove: () => rmSync(root, { recursive: true, force: true }) };
}

export type Ended = {
  readonly exitCode: number | null;
  readonly out: Uint8Array;
  readonly err: string;
  readonly elapsedMs: number;
};

export type Started = {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
  /** The standard output so far. */
  readonly out: () => string;
  /** Resolves when standard error contains `text`. Rejects if the process ends first. */
  readonly says: (text: string) => Promise<void>;
};

export type StartOptions = {
  readonly place: Place;
  /** The working directory, if it is not `place.directory`. */
  readonly directory?: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** A script to run instead of the real command line. */
  readonly script?: string;
  /** Options for Node. `wrapper` is a command that is put in front of Node. */
  readonly nodeOptions?: readonly string[];
  readonly wrapper?: readonly string[];
};

/** Starts `anwansi` with these arguments. */
export function startAnwansi(words: readonly string[], options: StartOptions): Started {
  const { place, directory = place.directory, environment = {}, wrapper = [] } = options;
  const [command, ...rest] = [
    ...wrapper,
    process.execPath,
    ...(options.nodeOptions ?? []),
    options.script ?? script,
    ...words,
  ];
  const { INIT_CWD: _, FORCE_COLOR: __, ...inherited } = process.env;
  const startedAt = Date.now();
  const child = spawn(command!, rest, {
    cwd: directory,
    env: {
      ...inherited,
      TMPDIR: place.temporary,
      XDG_CONFIG_HOME: place.temporary,
      ...environment,
    },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const out: Uint8Array[] = [];
  let err = '';
  const heard = new Set<() => void>();
  child.stdout!.on('data', (chunk: Uint8Array) => out.push(chunk));
  child.stderr!.setEncoding('utf8').on('data', (text: string) => {
    err += text;
    for (const look of heard) look();
  });
  const ended = new Promise<Ended>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (exitCode) =>
      resolve({ exitCode, out: Buffer.concat(out), err, elapsedMs: Date.now() - startedAt }),
    );
  });
  const says = (text: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const look = (): void => {
        if (err.includes(text)) resolve();
      };
      heard.add(look);
      look();
      ended.then(() => reject(new Error(`it ended without "${text}":\n${err}`)), reject);
    });
  return { child, ended, says, out: () => Buffer.concat(out).toString() };
}

/** Runs `anwansi` until it exits. */
export function anwansi(words: readonly string[], options: StartOptions): Promise<Ended> {
  return startAnwansi(words, options).ended;
}

/** Parses standard output as a single JSON document. Throws if there is any other output. */
export function documentOf({ out }: Pick<Ended, 'out'>) {
  return JSON.parse(new TextDecoder().decode(out));
}

/** The ids of a process and all its current descendants. Linux only. */
export function descendants(pid: number): number[] {
  const parents = new Map<number, number>();
  for (const name of readdirSync('/proc')) {
    if (!/^\d+$/.test(name)) continue;
    try {
      // The name in parentheses may contain spaces. The parent id is the second field after it.
      const [, parent] = readFileSync(`/proc/${name}/stat`, 'latin1').split(') ')[1]!.split(' ');
      parents.set(Number(name), Number(parent));
    } catch {
      // The process has exited in the meantime.
    }
  }
  const found = [pid];
  for (const one of found)
    for (const [child, parent] of parents) if (parent === one) found.push(child);
  return found;
}

/** Whether a process is still running. A zombie does not count as running. */
export function isRunning(pid: number): boolean {
  try {
    return !/^\d+ \(.*\) [ZX]/s.test(readFileSync(`/proc/${pid}/stat`, 'latin1'));
  } catch {
    return false;
  }
}
