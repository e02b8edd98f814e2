/**
 * Make what npm packs. Node reads no TypeScript below node_modules, so a package has the compiled
 * files in dist/, with all that they read at run time, and a package.json whose exports name them.
 * The clone goes on from its sources: its own package.json is put back when the package is made.
 *
 *     node packaging/build.mjs pack | packed | copy | verifier | replicate | audit-page | console-page
 *
 * `pack` and `packed` come before and after `npm pack`, `verifier` and `replicate` before that of the
 * small packages in anwansi-verify/ and anwansi-replicate/. `copy` is for `npm install git+URL`, which
 * packs a copy of its own below npm's cache; anywhere else it only sees to the link to the clone's
 * Node. `audit-page` and `console-page` write a page to standard output.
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
/** The manifest of the clone, while that of the package stands in its place. */
const kept = at('package.json.kept');

/** What compiled files read at run time, by the same relative paths. */
const data = ['programs', 'spec'];

/** The file of the package in place of one of the clone. */
const packaged = (path) => path.replace(/^\.\//, './dist/').replace(/\.ts$/, '.js');

/** Loaded when it is needed: it takes a Node that runs TypeScript, and all that a clone installs. */
const bundles = () => import('./bundle.ts').catch(tooOld);
const tooOld = (error) => {
  if (error.code !== 'ERR_UNKNOWN_FILE_EXTENSION') throw error;
  stop(
    `This needs Node 22.18 or newer, not ${process.version}. npm scripts of the clone have one.`,
  );
};

function stop(sentence) {
  process.stderr.write(`${sentence}\n`);
  process.exit(2);
}

/** The script of the compiler. */
function typescript() {
  try {
    return join(createRequire(import.meta.url).resolve('typescript/package.json'), '../bin/tsc');
  } catch {
    return stop('Nothing is packed: run `npm ci` in this directory first.');
  }
}

async function build() {
  const compiler = typescript();
  rmSync(at('dist'), { recursive: true, force: true });
  const tsc = [compiler, '-p', at('packaging/tsconfig.json')];
  execFileSync(process.execPath, tsc, { stdio: 'inherit' });
  const isRead = (path) =>
    path !== at('programs/runtime/python/pins.ts') &&
    !['', 'runtime/wasi/', 'runtime/outputs/', 'runtime/python/'].some(
      (folder) => path === at(`programs/${folder}build.ts`),
    );
  for (const path of data)
    cpSync(at(path), at(`dist/${path}`), { recursive: true, filter: isRead });
  const { version, imports } = JSON.parse(readFileSync(at('package.json'), 'utf8'));
  // A file resolves `#job-host` by the nearest package.json, which is this one.
  const inner = JSON.stringify({ version, type: 'module', imports }).replaceAll('.ts"', '.js"');
  writeFileSync(at('dist/package.json'), `${inner}\n`);
  const worker = JSON.stringify((await bundles()).workerText());
  writeFileSync(at('dist/worker-source.js'), `export const workerSource = ${worker};\n`);
  mkdirSync(at('dist/pages'));
  writeFileSync(at('dist/pages/audit.html'), (await bundles()).auditPageText());
  writeFileSync(at('dist/pages/console.html'), await (await bundles()).consolePageText());
  writeFileSync(at('dist/worker-source.d.ts'), 'export declare const workerSource: string;\n');
}

async function writeLibraryReference() {
  const { readExports } = await import('./reference/exports.ts');
  const { libraryPage } = await import('./reference/library.ts');
  writeFileSync(at('docs/reference/library.md'), libraryPage(readExports(root)));
}

async function pack() {
  // Left by one that was interrupted.
  unpack();
  await build();
  await writeLibraryReference();
  const manifest = JSON.parse(readFileSync(at('package.json'), 'utf8'));
  const exports = Object.entries(manifest.exports).map(([name, path]) => [name, packaged(path)]);
  // The worker of a page as one text, so that no bundler of a user has to make it.
  exports.push(['./browser/worker-source', './dist/worker-source.js']);
  renameSync(at('package.json'), kept);
  const { prepare: _, ...scripts } = manifest.scripts;
  const packed = { ...manifest, imports: undefined, exports: Object.fromEntries(exports), scripts };
  writeFileSync(at('package.json'), `${JSON.stringify(packed, null, 2)}\n`);
}

function unpack() {
  if (existsSync(kept)) renameSync(kept, at('package.json'));
}

/** npm 10 gives the link to the Node of another processor, and then removes both. */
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
    unpack();
    // Nobody is to mistake it for the sources as they are later.
    rmSync(at('dist'), { recursive: true, force: true });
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
  case 'console-page':
    process.stdout.write(await (await bundles()).consolePageText());
    break;
  case 'copy': {
    linkNode();
    const cache = process.env.npm_config_cache;
    if (!cache || !existsSync(cache) || relative(realpathSync(cache), root).startsWith('..')) break;
    // npm would install the copy itself, and delete it while that is used.
    if (process.env.npm_config_global === 'true')
      stop(
        'npm cannot install a repository that it has to build for all projects. Make the package, ' +
          'and install that: npm pack git+URL && npm install -g ./anwansi-*.tgz',
      );
    await pack();
    break;
  }
}
