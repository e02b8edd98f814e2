#!/usr/bin/env node
/** Starts the command line, with a separately installed Node if the current one is too old. */
// This file is plain JavaScript, so that old versions of Node can parse it.
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { delimiter, dirname, isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
// Node does not run TypeScript inside node_modules, so an installed package is compiled.
const isClone = existsSync(join(root, 'node', 'main.ts'));
/** The version in packaging/node/. It is not a dependency, because it would replace the user's `node`. */
const fallback = { name: `node-linux-${process.arch}`, version: '24.21.0' };
const fetchMsMax = 600_000;

const [major, minor] = process.versions.node.split('.').map(Number);
// Node runs TypeScript without a flag since versions 22.18 and 23.6.
const runsTypeScript = major > 23 || (major === 23 && minor >= 6) || (major === 22 && minor >= 18);

function stop(message) {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

function tooOld(remedy) {
  stop(`anwansi needs Node 22.18 or later; this is ${process.versions.node}. ${remedy}`);
}

/** The path of a recent Node: the one that `npm ci` installed, or one that is downloaded once. */
function fallbackNode() {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch))
    tooOld('Install a newer one.');
  const installed = join(root, 'node_modules', fallback.name, 'bin', 'node');
  const places = cacheFolders().map((folder) =>
    join(folder, `${fallback.name}-${fallback.version}`),
  );
  const found = [installed, ...places].find((path) => existsSync(path));
  if (found !== undefined) return found;
  if (process.report.getReport().header.glibcVersionRuntime === undefined)
    tooOld('Install a newer one: this system has musl, and the Node that npm has needs glibc.');
  if (isClone) tooOld('`npm ci` in the clone brings one along.');
  for (const place of places) {
    const temporary = temporaryFolderBeside(place);
    if (temporary === null) continue;
    const failure = fetchNode(temporary, place);
    if (failure !== null) tooOld(`Install a newer one, or try again when npm works: ${failure}.`);
    return place;
  }
  return tooOld(`Install a newer one, or let this user write to ${cacheFolders().join(' or ')}.`);
}

/** The package's folder comes first: it serves all users, and is removed with the package. */
function cacheFolders() {
  const { XDG_CACHE_HOME: cache, HOME: home = '' } = process.env;
  const folders = [join(root, '.cache'), join(cache || join(home, '.cache'), 'anwansi')];
  return folders.filter((folder) => isAbsolute(folder));
}

/** Creates a temporary folder on the same file system as a path. Returns null if that fails. */
function temporaryFolderBeside(path) {
  try {
    // A recursive mkdir would loop forever under /proc.
    for (const folder of [dirname(dirname(path)), dirname(path)])
      if (!existsSync(folder)) mkdirSync(folder);
    return mkdtempSync(`${path}.draft-`);
  } catch {
    return null;
  }
}

/** Downloads Node with npm, which knows the user's registry and proxy. Returns an error message or null. */
function fetchNode(temporary, place) {
  process.stderr.write(
    `Node ${process.versions.node} is too old for anwansi: npm fetches ${fallback.version} for it, once, to ${place}\n`,
  );
  const install = [
    'install',
    `${fallback.name}@${fallback.version}`,
    '--prefix',
    temporary,
    '--global=false',
  ];
  const flags = ['--ignore-scripts', '--no-audit', '--prefer-offline', '--loglevel=error'];
  const PATH = [process.env.PATH, dirname(process.execPath)].filter(Boolean).join(delimiter);
  // Ctrl+C ends npm, and the temporary folder is still removed.
  const ignoreInterrupt = () => {};
  process.on('SIGINT', ignoreInterrupt);
  try {
    const { status, signal, error } = spawnSync('npm', [...install, ...flags], {
      env: { ...process.env, PATH },
      stdio: ['ignore', 'ignore', 'inherit'],
      timeout: fetchMsMax,
    });
    if (status !== 0) return error?.message ?? `npm ended with ${status ?? signal}`;
    renameSync(join(temporary, 'node_modules', fallback.name, 'bin', 'node'), place);
    return null;
  } catch (error) {
    return error.message;
  } finally {
    rmSync(temporary, { recursive: true, force: true });
    process.off('SIGINT', ignoreInterrupt);
  }
}

/** Runs the same command with another Node, and exits with its exit code or signal. */
function runWith(node) {
  // The script's path is passed on unresolved, because messages show the name that the user typed.
  // The IPC channel closes when this process is killed, which stops a running node or network.
  const stdio = ['inherit', 'inherit', 'inherit', 'ipc'];
  const child = spawn(node, process.argv.slice(1), { stdio });
  // The child gets a terminal's signal twice; `node/cli/frame/frame.ts` counts it once.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => child.kill(signal));
  child.on('error', ({ message }) => stop(`anwansi cannot start ${node}: ${message}`));
  child.on('exit', (code, signal) => {
    process.exitCode = code ?? 128 + constants.signals[signal];
    if (signal === null) return;
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

/** npm signals only the shell that started this process, so treat the shell's exit as SIGTERM. */
function endWithShell() {
  const { npm_package_name: name, npm_lifecycle_event: script } = process.env;
  const isOwnScript = name === 'anwansi' && ['anwansi', 'demo'].includes(script);
  const isProjectLoop =
    script === 'dev' && process.argv[2] === 'dev' && process.argv[3] === '--program';
  if (!isOwnScript && !isProjectLoop) return;
  const shell = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(timer);
    process.kill(process.pid, 'SIGTERM');
  }, 500);
  timer.unref();
}

endWithShell();
if (runsTypeScript) {
  // Stripping types takes a second, so cache the result. The cache is as trusted as node_modules.
  const modules = join(root, 'node_modules');
  if (isClone && existsSync(modules))
    process.getBuiltinModule('node:module').enableCompileCache(join(modules, '.cache', 'anwansi'));
  const main = isClone ? import('./main.ts') : import('../dist/node/main.js');
  main.catch((error) => {
    if (error.code === 'ERR_MODULE_NOT_FOUND' && isClone)
      stop(`anwansi is not installed yet: run \`npm ci\` in its directory first. ${error.message}`);
    throw error;
  });
} else runWith(fallbackNode());
