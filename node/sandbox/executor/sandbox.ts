/** The command that starts a sandbox process, with the restrictions that this computer supports. */
import { execFile } from 'node:child_process';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { findPackageJSON } from 'node:module';
import { cpus, hostname } from 'node:os';
import { basename, dirname, extname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { currentMemo, rememberedJson, rewrittenKind } from '../../base/cache/memo.ts';
import { openFilesFolder } from './inherited-files.ts';

/** Maximum private memory of a child, in bytes: many times the 256 MiB of a program. */
const dataBytesMax = 3 * 1024 ** 3;
/** Stack size of a child, in bytes; V8 is configured to use less. */
const stackBytes = 8 * 1024 * 1024;
/** Maximum JavaScript heap of a child, in MB; the item list of a subtask takes the most. */
const heapMegabytesMax = 256;

/** Restrictions of a child beyond the permission model of Node.js. */
export type Hardening = {
  /** Command and arguments that wrap the child's command. */
  readonly wrapper: readonly string[];
  /** V8 flags that speed up metered code; they never change a result. */
  readonly engineFlags: readonly string[];
};

/** `prlimit` bounds a child's memory, `unshare` removes its network, `setpriv` ends it with its parent. */
export function isWrappedBy(
  { wrapper }: Hardening,
  tool: 'prlimit' | 'unshare' | 'setpriv',
): boolean {
  return wrapper.some((word) => basename(word) === tool);
}

export type ChildCommand = {
  readonly command: string;
  readonly args: readonly string[];
  /** Gives the child a smaller share of a busy processor. */
  readonly isBackground?: boolean;
};

const run = promisify(execFile);

/** The absolute path of a system program, or null. Needed because children have no PATH. */
function locate(name: string): string | null {
  const places = ['/usr/bin', '/bin', '/usr/sbin', '/sbin'];
  return places.map((place) => `${place}/${name}`).find(existsSync) ?? null;
}

/** Adds a program to `wrapper`; null if that does not work on this computer. */
async function extend(
  wrapper: readonly string[],
  name: string,
  args: readonly string[],
): Promise<readonly string[] | null> {
  const path = locate(name);
  const nothing = locate('true');
  if (path === null || nothing === null) return null;
  const longer = [...wrapper, path, ...args];
  try {
    await run(longer[0]!, [...longer.slice(1), nothing], { env: {}, timeout: 10_000 });
    return longer;
  } catch {
    return null;
  }
}

async function supportedFlags(): Promise<readonly string[]> {
  const wanted = [
    '--wasm-inlining-factor=10',
    '--wasm-inlining-budget=20000',
    '--wasm-inlining-ignore-call-counts',
    // Otherwise every large instance causes a full collection. `instance.ts` bounds the garbage itself.
    '--external-memory-accounted-in-global-limit',
  ];
  const { stdout } = await run(process.execPath, ['--v8-options'], {
    env: {},
    maxBuffer: 16 * 1024 * 1024,
  });
  return wanted.filter((flag) => stdout.includes(`${flag.split('=')[0]} `));
}

/** Identifies this Node binary and this processor. */
export function engineIdentity(): readonly string[] {
  const binary = statSync(process.execPath, { throwIfNoEntry: false });
  return [
    process.execPath,
    process.versions.v8,
    `${binary?.size} ${binary?.ctimeMs}`,
    hostname(),
    `${cpus()[0]?.model}`,
  ];
}

async function probe(): Promise<Hardening> {
  const [wrapper, engineFlags] = await Promise.all([
    probeWrapping(),
    rememberedJson('v8-flags', engineIdentity(), supportedFlags),
  ]);
  return { wrapper, engineFlags };
}

/** Limits the child's memory and writes, removes its network, and ends it with its parent, where possible. */
async function probeWrapping(): Promise<readonly string[]> {
  const limits = [`--data=${dataBytesMax}`, `--stack=${stackBytes}:`, '--fsize=0'];
  const afterLimits = (await extend([], 'prlimit', limits)) ?? [];
  const alone =
    (await extend(afterLimits, 'unshare', ['--net'])) ??
    (await extend(afterLimits, 'unshare', ['--map-root-user', '--net']));
  // Last, because entering a namespace clears the parent-death signal.
  const orphanless = await extend(alone ?? afterLimits, 'setpriv', [
    '--no-new-privs',
    '--pdeathsig=KILL',
  ]);
  return orphanless ?? alone ?? afterLimits;
}

let probed: Promise<Hardening> | null = null;

/** The restrictions that this computer supports; probed once per process. */
export function probeHardening(): Promise<Hardening> {
  probed ??= probe();
  return probed;
}

// The published package has compiled files with the same names.
const extension = extname(fileURLToPath(import.meta.url));
const pathOf = (file: URL): string => fileURLToPath(file).replace(/\.ts$/, extension);

/** The file that a child runs. */
export const childPath = pathOf(new URL('./child.ts', import.meta.url));
/** The folders of its imports, which contain nothing but source files. */
export const childFolders: readonly string[] = [
  '.',
  '../trie',
  '../../base/cache',
  '../../../protocol',
  '../../../contracts-sim',
].map((path) => resolve(fileURLToPath(new URL(path, import.meta.url))));

/** The folders of the packages that the turn of a machine needs, for its codec and its hashes. */
function packageFolders(): readonly string[] {
  try {
    return ['cborg', '@noble/hashes'].map((name) =>
      dirname(findPackageJSON(name, import.meta.url)!),
    );
  } catch {
    return []; // Turns then run step by step.
  }
}

/**
 * The command of a child that can read its own folders and the directories `readable`, and nothing
 * else: no writes, processes, threads, addons or `eval`. Only the wrapper restricts native code.
 */
export function childCommand(
  { wrapper, engineFlags }: Hardening,
  readable: readonly string[],
  entry: string = childPath,
): ChildCommand {
  const places = [...readable, ...packageFolders()].flatMap((place) => [
    resolve(place),
    realpathSync(place),
  ]);
  // Lets the child list the files that it has inherited; it gives access to no others.
  const openFiles = openFilesFolder === null ? [] : [openFilesFolder];
  const allowed = new Set([...childFolders, entry, ...openFiles, ...places]);
  const memo = currentMemo();
  // Node ignores the rest of a path after a `*`, which would let the child read the keys beside it.
  const starred = [...allowed, memo?.folder ?? ''].find((path) => path.includes('*'));
  if (starred !== undefined)
    throw new Error(`${starred} contains a *, which Node reads as a wildcard; rename that folder`);
  if (memo !== undefined) allowed.add(resolve(memo.folder, `${rewrittenKind}-*`));
  const [command, ...args] = [
    ...wrapper,
    process.execPath,
    '--no-warnings',
    '--permission',
    ...[...allowed].map((path) => `--allow-fs-read=${path}`),
    '--no-addons',
    // The permission model does not cover this module.
    '--no-experimental-sqlite',
    '--disable-proto=throw',
    '--disallow-code-generation-from-strings',
    `--max-old-space-size=${heapMegabytesMax}`,
    '--stack-size=3900',
    '--expose-gc',
    ...engineFlags,
    entry,
    ...(memo === undefined ? [] : [memo.folder, memo.version]),
  ];
  return { command: command!, args };
}
