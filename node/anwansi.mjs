#!/usr/bin/env node
/** Run main: by this Node, or by one of its own where this one is too old. */
// Plain JavaScript, which an old Node can read.
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { delimiter, dirname, isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
// Node reads no TypeScript below node_modules: what is installed is compiled.
const isClone = existsSync(join(root, 'node', 'main.ts'));
/** The version in packaging/node/. As a dependency, it would become the `node` of the user's project. */
const own = { name: `node-linux-${process.arch}`, version: '24.21.0' };
const fetchMsMax = 600_000;

const [major, minor] = process.versions.node.split('.').map(Number);
// 23.6 is where its line learnt to run TypeScript.
const runs = major > 23 || (major === 23 && minor >= 6) || (major === 22 && minor >= 18);

function stop(sentence) {
  process.stderr.write(`${sentence}\n`);
  process.exit(2);
}

function tooOld(remedy) {
  stop(`anwansi needs Node 22.18 or later; this is ${process.versions.node}. ${remedy}`);
}

/** The path of a Node that suffices: that of a clone, or one that is fetched once. */
function ownNode() {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch))
    tooOld('Install a newer one.');
  const installed = join(root, 'node_modules', own.name, 'bin', 'node');
  const places = cacheFolders().map((folder) => join(folder, `${own.name}-${own.version}`));
  const found = [installed, ...places].find((path) => existsSync(path));
  if (found !== undefined) return found;
  if (process.report.getReport().header.glibcVersionRuntime === undefined)
    tooOld('Install a newer one: this system has musl, and the Node that npm has needs glibc.');
  if (isClone) tooOld('`npm ci` in the clone brings one along.');
  for (const place of places) {
    const draft = draftBeside(place);
    if (draft === null) continue;
    const failure = fetchNode(draft, place);
    if (failure !== null) tooOld(`Install a newer one, or try again when npm works: ${failure}.`);
    return place;
  }
  return tooOld(`Install a newer one, or let this user write to ${cacheFolders().join(' or ')}.`);
}

/** In the package, where it serves all users and goes with it; else in the user's cache. */
function cacheFolders() {
  const { XDG_CACHE_HOME: cache, HOME: home = '' } = process.env;
  const folders = [join(root, '.cache'), join(cache || join(home, '.cache'), 'anwansi')];
  return folders.filter((folder) => isAbsolute(folder));
}

/** A new folder on the disk of a path; null if none can be made. */
function draftBeside(path) {
  try {
    // Not recursively, which never ends below /proc.
    for (const folder of [dirname(dirname(path)), dirname(path)])
      if (!existsSync(folder)) mkdirSync(folder);
    return mkdtempSync(`${path}.draft-`);
  } catch {
    return null;
  }
}

/** Has npm fetch the Node, with the user's registry and proxy. Returns why it failed, or null. */
function fetchNode(draft, place) {
  process.stderr.write(
    `Node ${process.versions.node} is too old for anwansi: npm fetches ${own.version} for it, once, to ${place}\n`,
  );
  const words = ['install', `${own.name}@${own.version}`, '--prefix', draft, '--global=false'];
  const plain = ['--ignore-scripts', '--no-audit', '--prefer-offline', '--loglevel=error'];
  const PATH = [process.env.PATH, dirname(process.execPath)].filter(Boolean).join(delimiter);
  // Ctrl+C ends npm, and the draft is still removed.
  const ignoreInterrupt = () => {};
  process.on('SIGINT', ignoreInterrupt);
  try {
    const { status, signal, error } = spawnSync('npm', [...words, ...plain], {
      env: { ...process.env, PATH },
      stdio: ['ignore', 'ignore', 'inherit'],
      timeout: fetchMsMax,
    });
    if (status !== 0) return error?.message ?? `npm ended with ${status ?? signal}`;
    renameSync(join(draft, 'node_modules', own.name, 'bin', 'node'), place);
    return null;
  } catch (error) {
    return error.message;
  } finally {
    rmSync(draft, { recursive: true, force: true });
    process.off('SIGINT', ignoreInterrupt);
  }
}

/** Runs the same words by another Node, and ends as that one does. */
function runBy(node) {
  // The link that was called stays: messages name it.
  // The IPC channel closes when this process is killed, and then a node or a network stops.
  const stdio = ['inherit', 'inherit', 'inherit', 'ipc'];
  const child = spawn(node, process.argv.slice(1), { stdio });
  // What a terminal sends to both arrives twice; `node/cli/frame/frame.ts` takes it as one.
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

/** npm ends the shell between itself and us, which passes no signal on: its end is one for us. */
function endWithShell() {
  const { npm_package_name: name, npm_lifecycle_event: script } = process.env;
  if (name !== 'anwansi' || !['anwansi', 'demo'].includes(script)) return;
  const shell = process.ppid;
  const look = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(look);
    process.kill(process.pid, 'SIGTERM');
  }, 500);
  look.unref();
}

endWithShell();
if (runs) {
  // Removing the types takes a second at each start. The cache is as trusted as the modules beside it.
  const modules = join(root, 'node_modules');
  if (isClone && existsSync(modules))
    process.getBuiltinModule('node:module').enableCompileCache(join(modules, '.cache', 'anwansi'));
  const main = isClone ? import('./main.ts') : import('../dist/node/main.js');
  main.catch((error) => {
    if (error.code === 'ERR_MODULE_NOT_FOUND' && isClone)
      stop(`anwansi is not installed yet: run \`npm ci\` in its directory first. ${error.message}`);
    throw error;
  });
} else runBy(ownNode());
