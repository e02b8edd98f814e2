/**
 * Builds the npm packages. Node does not run TypeScript inside node_modules, so a package has compiled
 * files in dist/, the data that they read, and a package.json whose exports point to them. It is put
 * together in a temporary staging folder, so that packing changes nothing in the clone.
 *
 * npm ignores the lock file of a package that it installs. `bundleDependencies` therefore makes
 * `npm pack` copy the dependencies from node_modules, and packing fails unless those are the locked ones.
 * unused-files.ts lists the files of the dependencies that are left out.
 *
 *     node packaging/build.mjs pack | copy | verifier | replicate | audit-page | explorer-page
 *     node packaging/build.mjs installed FOLDER
 *
 * - `pack` runs at the end of `npm pack`. npm cannot be told to pack another folder, so this step
 *   replaces npm's archive of the clone with that of the staging folder.
 * - `verifier` and `replicate` run before anwansi-verify/ and anwansi-replicate/ are packed.
 * - `copy` builds the package for `npm install git+URL`, which packs a clone inside npm's cache.
 *   Anywhere else, it only repairs the link to the project's Node.
 * - `audit-page` writes that page to standard output, and `explorer-page` the explorer's files as JSON.
 * - `installed` fails if the package that is installed in a folder has other versions than the lock file,
 *   contains unused files, or lacks a file that it needs.
 */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const at = (path) => join(root, path);
const readJson = (path) => JSON.parse(readFileSync(at(path), 'utf8'));

/** The path in the package that corresponds to a source path. */
const packaged = (path) =>
  path.endsWith('.sol') ? path : path.replace(/^\.\//, './dist/').replace(/\.ts$/, '.js');

/** Loaded on demand, because it needs the development dependencies and a Node that runs TypeScript. */
const bundles = () => import('./bundle.ts').catch(tooOld);
const unused = () => import('./unused-files.ts').catch(tooOld);
const staging = () => import('./staging.ts').catch(tooOld);
const tooOld = (error) => {
  if (error.code !== 'ERR_UNKNOWN_FILE_EXTENSION') throw error;
  stop(
    `This needs Node 22.18 or newer, not ${process.version}. npm scripts of the clone have one.`,
  );
};

function stop(message) {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

/** The path of the TypeScript compiler's script. */
function typescript() {
  try {
    return join(createRequire(import.meta.url).resolve('typescript/package.json'), '../bin/tsc');
  } catch {
    return stop('Nothing is packed: run `npm ci` in this directory first.');
  }
}

const lockedPackages = () => readJson('package-lock.json').packages;

/** Stops if the package in a folder would load other versions than those of the lock file. */
async function requireLockedVersions(folder, remedy) {
  const { differencesFromLock } = await import('./locked-versions.ts').catch(tooOld);
  const differences = differencesFromLock(lockedPackages(), folder);
  if (differences.length === 0) return;
  const heading = `The dependencies of ${folder} differ from package-lock.json:`;
  stop(`${[heading, ...differences].join('\n  ')}\n${remedy}`);
}

/** Stops if an installed package has unused files, and throws if packing left out too much. */
async function requirePackedFiles(folder) {
  const found = (await unused()).unusedFiles(lockedPackages(), folder);
  if (found.length > 0)
    stop(
      `The package has unused files (${found.length}), such as ${found[0]}. ` +
        'packaging/unused-files.ts should have kept them out.',
    );
  const require = createRequire(join(realpathSync(folder), 'package.json'));
  // A node without sodium-native is only slower, so no command would reveal a missing build.
  require('sodium-native');
  require('classic-level');
  // Programs in JavaScript are bundled with these modules.
  for (const name of ['atob', 'btoa', 'dom-exception', 'structured-clone', 'url'])
    require(`core-js-pure/stable/${name}`);
  require.resolve('anwansi/programs/primes.wasm');
  require.resolve('./dist/programs/runtime/trie/kernel.wasm');
  require.resolve('./dist/programs/tables/bank/accounts.csv');
}

/** Compiles the clone into `dist`. */
async function build(dist) {
  const compiler = typescript();
  await requireLockedVersions(root, 'Nothing is packed: run `npm ci` in this directory first.');
  const tsc = [compiler, '-p', at('packaging/tsconfig.json'), '--outDir', dist];
  execFileSync(process.execPath, tsc, { stdio: 'inherit' });
  const write = (path, text) => writeFileSync(join(dist, path), text);
  (await staging()).copyDataFiles(root, dist);
  const { version, imports } = readJson('package.json');
  // A file resolves `#job-host` by the nearest package.json, which is this one.
  const inner = JSON.stringify({ version, type: 'module', imports }).replaceAll('.ts"', '.js"');
  write('package.json', `${inner}\n`);
  const { workerText, auditPageText, explorerFiles } = await bundles();
  write('worker-source.js', `export const workerSource = ${JSON.stringify(workerText())};\n`);
  write('worker-source.d.ts', 'export declare const workerSource: string;\n');
  mkdirSync(join(dist, 'pages'));
  write('pages/audit.html', auditPageText());
  write('pages/explorer.json', JSON.stringify(await explorerFiles()));
}

/** Turns a disposable copy of the clone, with its dist/ already built, into the package. */
async function finishPackage(folder) {
  for (const path of (await unused()).unusedFiles(lockedPackages(), folder)) rmSync(path);
  const { imports: _, scripts: __, ...manifest } = readJson('package.json');
  const exports = Object.entries(manifest.exports).map(([name, path]) => [name, packaged(path)]);
  // The web worker as a string, so that users need not configure their bundler for it.
  exports.push(['./browser/worker-source', './dist/worker-source.js']);
  const packed = { ...manifest, exports: Object.fromEntries(exports) };
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(packed, null, 2)}\n`);
}

async function pack() {
  const { INIT_CWD, npm_execpath, npm_config_pack_destination, npm_config_dry_run } = process.env;
  const { name, version, files } = readJson('package.json');
  const destination = resolve(INIT_CWD, npm_config_pack_destination ?? '.');
  // The archive of the clone has no compiled files, so it must not remain if a later step fails.
  if (npm_config_dry_run !== 'true') rmSync(join(destination, `${name}-${version}.tgz`));
  const stage = mkdtempSync(join(tmpdir(), 'anwansi-stage-'));
  process.on('exit', () => rmSync(stage, { recursive: true, force: true }));
  process.on('SIGINT', () => process.exit(130));
  await build(join(stage, 'dist'));
  (await staging()).copyPackedFiles(root, stage, files, lockedPackages());
  await finishPackage(stage);
  const npm = [npm_execpath, 'pack', stage, '--pack-destination', destination];
  execFileSync(process.execPath, npm, { cwd: stage, stdio: ['ignore', 'ignore', 'inherit'] });
}

/** npm 10 links `node` to the build for another architecture, and then removes the build and the link. */
function linkNode() {
  const node = `node-${process.platform}-${process.arch}/bin/node`;
  const link = at('node_modules/.bin/node');
  if (existsSync(link) || !existsSync(at(`node_modules/${node}`))) return;
  if (existsSync(dirname(link))) symlinkSync(`../${node}`, link);
}

switch (process.argv[2]) {
  case 'pack':
    await pack();
    break;
  case 'installed':
    await requireLockedVersions(process.argv[3], 'Install the package that this clone builds.');
    await requirePackedFiles(process.argv[3]);
    break;
  case 'verifier': {
    const { verifierText } = await bundles();
    writeFileSync(at('packaging/anwansi-verify/anwansi-verify.mjs'), verifierText(), {
      mode: 0o755,
    });
    cpSync(at('LICENSE'), at('packaging/anwansi-verify/LICENSE'));
    break;
  }
  case 'replicate': {
    const compiler = typescript();
    (await import('./anwansi-replicate/build.ts').catch(tooOld)).buildReplicate(compiler);
    break;
  }
  case 'audit-page':
    process.stdout.write((await bundles()).auditPageText());
    break;
  case 'explorer-page':
    process.stdout.write(JSON.stringify(await (await bundles()).explorerFiles()));
    break;
  case 'copy': {
    linkNode();
    const cache = process.env.npm_config_cache;
    if (!cache || !existsSync(cache) || relative(realpathSync(cache), root).startsWith('..')) break;
    // npm would install a link to the temporary clone, and then delete the clone.
    if (process.env.npm_config_global === 'true')
      stop(
        'npm cannot install a repository that it has to build for all projects. Make the package, ' +
          'and install that: npm pack --allow-git=all git+URL && npm install -g ./anwansi-*.tgz',
      );
    // npm deletes this clone after packing it, so the clone itself is the staging folder.
    await build(at('dist'));
    await finishPackage(root);
    break;
  }
}
