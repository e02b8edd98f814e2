/**
 * Builds the npm packages. Node does not run TypeScript inside node_modules, so a package has compiled
 * files in dist/, the data that they read, and a package.json whose exports point to them. The
 * repository's own package.json is restored after packing.
 *
 * npm ignores the lock file of a package that it installs. `bundleDependencies` therefore makes
 * `npm pack` copy the dependencies from node_modules, and packing fails unless those are the locked ones.
 * unused-files.ts lists the files of the dependencies that are left out.
 *
 *     node packaging/build.mjs pack | packed | copy | verifier | replicate | audit-page | explorer-page
 *     node packaging/build.mjs installed FOLDER
 *
 * - `pack` runs before `npm pack`, and `packed` after it.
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
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const at = (path) => join(root, path);
/** Where the repository's package.json is kept while the package's version replaces it. */
const kept = at('package.json.kept');

/** The path in the package that corresponds to a source path. */
const packaged = (path) =>
  path.endsWith('.sol') ? path : path.replace(/^\.\//, './dist/').replace(/\.ts$/, '.js');

/** Loaded on demand, because it needs the development dependencies and a Node that runs TypeScript. */
const bundles = () => import('./bundle.ts').catch(tooOld);
const unused = () => import('./unused-files.ts').catch(tooOld);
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

const lockedPackages = () => JSON.parse(readFileSync(at('package-lock.json'), 'utf8')).packages;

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
  require.resolve('./dist/programs/bank/accounts.csv');
}

async function build() {
  const compiler = typescript();
  await requireLockedVersions(root, 'Nothing is packed: run `npm ci` in this directory first.');
  rmSync(at('dist'), { recursive: true, force: true });
  const tsc = [compiler, '-p', at('packaging/tsconfig.json')];
  execFileSync(process.execPath, tsc, { stdio: 'inherit' });
  (await import('./data-files.ts').catch(tooOld)).copyDataFiles(root);
  // Programs are bundled from these sources, so that a clone and a package build the same bytes.
  cpSync(at('node/definition'), at('dist/definition-sources'), { recursive: true });
  const { version, imports } = JSON.parse(readFileSync(at('package.json'), 'utf8'));
  // A file resolves `#job-host` by the nearest package.json, which is this one.
  const inner = JSON.stringify({ version, type: 'module', imports }).replaceAll('.ts"', '.js"');
  writeFileSync(at('dist/package.json'), `${inner}\n`);
  const worker = JSON.stringify((await bundles()).workerText());
  writeFileSync(at('dist/worker-source.js'), `export const workerSource = ${worker};\n`);
  mkdirSync(at('dist/pages'));
  writeFileSync(at('dist/pages/audit.html'), (await bundles()).auditPageText());
  writeFileSync(
    at('dist/pages/explorer.json'),
    JSON.stringify(await (await bundles()).explorerFiles()),
  );
  writeFileSync(at('dist/worker-source.d.ts'), 'export declare const workerSource: string;\n');
}

async function pack() {
  // An interrupted run may have left the package's manifest in place.
  restoreManifest();
  await build();
  (await unused()).writeIgnoreFiles(lockedPackages(), root);
  const manifest = JSON.parse(readFileSync(at('package.json'), 'utf8'));
  const exports = Object.entries(manifest.exports).map(([name, path]) => [name, packaged(path)]);
  // The web worker as a string, so that users need not configure their bundler for it.
  exports.push(['./browser/worker-source', './dist/worker-source.js']);
  renameSync(at('package.json'), kept);
  const { prepare: _, ...scripts } = manifest.scripts;
  const packed = { ...manifest, imports: undefined, exports: Object.fromEntries(exports), scripts };
  writeFileSync(at('package.json'), `${JSON.stringify(packed, null, 2)}\n`);
}

function restoreManifest() {
  if (existsSync(kept)) renameSync(kept, at('package.json'));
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
  case 'packed':
    restoreManifest();
    // Remove the compiled files, which would become stale when the sources change.
    rmSync(at('dist'), { recursive: true, force: true });
    // Users also run this step after an interruption, with any Node. Leftover ignore files are harmless.
    if (process.features.typescript) (await unused()).removeIgnoreFiles(lockedPackages(), root);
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
    await pack();
    break;
  }
}
