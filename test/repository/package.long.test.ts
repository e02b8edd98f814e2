// Goal: the output of `npm pack` installs and works outside the clone: the command, and the libraries
// in JavaScript, TypeScript and a page. So does a git repository that npm packs itself.
// Method: run npm, tsc and Vite in a temporary project, with an empty home directory.
import { execFile } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import * as client from '../../node/client/index.ts';
import * as core from '../../protocol/index.ts';
import * as verify from '../../protocol/verify.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { startDev } from '../support/cli/dev-process.ts';
import { codeBlock } from '../support/manual/page.ts';

const execute = promisify(execFile);
const directory = mkdtempSync(join(tmpdir(), 'anwansi-package-'));
const project = join(directory, 'project');
// Drop the variables set by npm and the test runner, or the child processes would take them as their
// own.
const inherited = Object.entries(process.env).filter(
  ([name]) => !/^(npm_|INIT_CWD|NODE_ENV)/.test(name),
);
const environment = {
  ...Object.fromEntries(inherited),
  HOME: join(directory, 'home'),
  npm_config_cache: '',
};
const run = async (command: string, ...words: string[]) =>
  execute(command, words, { cwd: project, env: environment });
/** Runs a script from a package that is installed in the clone. */
const runTool = (name: string, script: string, ...words: string[]) => {
  const found = dirname(createRequire(import.meta.url).resolve(`${name}/package.json`));
  return run(process.execPath, join(found, script), ...words);
};
/** The contents of the installed package's folder. */
const packed = [
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'LICENSE',
  'README.md',
  'SECURITY.md',
  'bench',
  'contracts-sim',
  'dist',
  'docs',
  'node',
].concat(['node_modules', 'package.json', 'packaging', 'programs', 'spec']);
const write = (name: string, text: string) => writeFileSync(join(project, name), text);
/** Rejects if the package in a folder has other versions than the lock file. */
const compareWithLock = (folder: string) =>
  run(process.execPath, join(packageRoot, 'packaging/build.mjs'), 'installed', folder);

beforeAll(async () => {
  const cache = await execute('npm', ['config', 'get', 'cache'], { cwd: packageRoot });
  environment.npm_config_cache = cache.stdout.trim();
  for (const folder of [project, environment.HOME]) mkdirSync(folder);
  write('package.json', '{"type":"module"}');
  await execute('npm', ['pack', '--pack-destination', directory], { cwd: packageRoot });
  const tarball = readdirSync(directory).find((name) => name.endsWith('.tgz'))!;
  await run('npm', 'install', join(directory, tarball));
}, 600_000);
afterAll(() => rmSync(directory, { recursive: true, force: true }), 300_000);

test('packing leaves the package.json of the clone as it is', () => {
  const { exports } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8'));
  expect(exports['./verify']).toBe('./protocol/verify.ts');
});

test('has the locked versions, also after the project has installed another one', async () => {
  await run('npm', 'install', 'uint8arraylist@2.4.8');
  await run('npm', 'ci');
  await compareWithLock('node_modules/anwansi');
  await expect(compareWithLock('.')).rejects.toThrow('libp2p is missing');
});

test('includes the pages that the README links to', () => {
  const installed = join(project, 'node_modules', 'anwansi');
  const links = readFileSync(join(installed, 'README.md'), 'utf8').matchAll(/\]\(([\w./-]+)\)/g);
  const pages = [...links].map(([, page]) => page!);
  expect(pages.length).toBeGreaterThan(8);
  expect(pages.filter((page) => !existsSync(join(installed, page)))).toEqual([]);
});

test('installing does not add a node binary to the project', () => {
  const bins = readdirSync(join(project, 'node_modules', '.bin'));
  expect(bins).toContain('anwansi');
  expect(bins).not.toContain('node');
});

describe('the command', () => {
  const params = ['--params', '{"from":0,"to":1000}'];
  const job = ['run', 'primes', ...params, '--nodes', '4', '--receipt', 'a.receipt'];

  test('runs a job, and prints a verify command that works as shown', async () => {
    const { stdout, stderr } = await run('node_modules/.bin/anwansi', ...job);
    expect(stdout).toBe('168');
    const hint = /offline: (node_modules\/.bin\/anwansi verify .*)$/m.exec(stderr)?.[1];
    expect(hint, stderr).toBeDefined();
    expect((await run('sh', '-c', hint!)).stdout).toMatch(/^VERIFIED job/m);
  });

  test('builds a program in TypeScript', async () => {
    const program = (word: string, ...words: string[]) =>
      run('node_modules/.bin/anwansi', 'program', word, 'statuses', ...words);
    await program('new', '--lang', 'ts');
    await program('build');
    expect((await program('test')).stdout).toMatch(/^ok {4}few: /);
  });

  test('mirrors a table of format 2, and proves a row from the mirror', async () => {
    const place = newPlace();
    onTestFinished(place.remove);
    const script = join(project, 'node_modules/.bin/anwansi');
    const dev = await startDev('--nodes 4', { place, script });
    onTestFinished(async () => void (await dev.stop()));
    const table = (words: string) => run(script, 'table', ...words.split(' '));
    write('rows.csv', 'id,cents\nama,5\njonas,7\n');
    await table(
      `create rows --program none --from rows.csv --key id --separator / --api ${dev.api}`,
    );
    await table(`mirror rows rows.db --once --api ${dev.api}`);
    const { stdout } = await table('get rows jonas --mirror rows.db --trust dev');
    expect(JSON.parse(stdout)).toMatchObject({ cents: 7 });
  });

  test('includes the files that it reads at run time', async () => {
    const anwansi = (...words: string[]) => run('node_modules/.bin/anwansi', ...words);
    expect((await anwansi('explain', 'STORE_LOCKED')).stdout).toMatch(/^STORE_LOCKED$/m);
    expect((await anwansi('spec', 'consistency')).stdout).toMatch(/^# D1: Consistency$/m);
    expect((await anwansi('collection', 'demo')).stdout).toContain('proved 23.5');
    write(
      'rules.mjs',
      `import { rules } from 'anwansi/react';
       export const all = rules({ drop: { takes: ['a'], gives: () => [] } });
       export const examples = [['a', 1]];`,
    );
    expect((await anwansi('rules', 'check', 'rules.mjs')).stdout).toMatch(/^drop: any order/);
    await anwansi('program', 'new', 'my-sum', '--lang', 'as');
    expect(readdirSync(join(project, 'my-sum', 'source'))).toContain('program.ts');
  });
});

describe('the libraries', () => {
  test('run the job of the library guide', async () => {
    write('count.mjs', codeBlock('docs/guides/library.md', 'js'));
    expect((await run(process.execPath, 'count.mjs')).stdout).toMatch(
      /^\w+ \d of \d\nverified \{"be":2,"not":1,"or":1,"to":2\}\n$/m,
    );
  });

  test('run the simulation of the manual', async () => {
    const page = 'docs/extras/simulator.md';
    await run('node_modules/.bin/anwansi', 'program', 'new', 'counter', '--template', 'machine');
    write('visits.mjs', codeBlock(page, 'js'));
    expect((await run(process.execPath, 'visits.mjs')).stdout).toBe(codeBlock(page, 'text'));
  });

  test('have the same JavaScript exports as the clone', async () => {
    write(
      'a.js',
      `const names = ['anwansi', 'anwansi/verify', 'anwansi/client', 'anwansi/browser'];
       const all = await Promise.all(names.map((name) => import(name)));
       console.log(JSON.stringify(all.map((one) => Object.keys(one))));`,
    );
    const { stdout } = await run(process.execPath, 'a.js');
    const expected = [core, verify, client].map((one) => Object.keys(one).sort());
    expect(JSON.parse(stdout)).toEqual([...expected, ['foldAndRender']]);
  });

  test.each([
    ['nodenext', 'nodenext'],
    ['esnext', 'bundler'],
  ])('have types for modules %s, resolution %s', async (module, resolution) => {
    write(
      'b.ts',
      `import { genesisCodec } from 'anwansi';
       import { foldAndRender } from 'anwansi/browser';
       import { workerSource } from 'anwansi/browser/worker-source';
       import { type Client, createClient } from 'anwansi/client';
       export { reactor } from 'anwansi/react';
       export { openPeer } from 'anwansi/replicate';
       export { readDocument } from 'anwansi/replicate/merge';
       export { provedResults } from 'anwansi/replicate/prove';
       import { type Audit, auditReceipt, devTrust } from 'anwansi/verify';
       export const audit: Audit = auditReceipt(new Uint8Array(), devTrust);
       export const client: Client = createClient({ url: 'http://127.0.0.1:1' });
       export const all = [genesisCodec, foldAndRender(audit.work, { workerSource })];
       // @ts-expect-error A number is no receipt.
       auditReceipt(3, devTrust);`,
    );
    const options = ['--target', 'es2022', '--lib', 'es2022,dom', '--types', ''];
    const modules = ['--module', module, '--moduleResolution', resolution];
    const flags = ['--noEmit', '--strict', '--skipLibCheck', 'false'];
    const ended = await runTool('typescript', 'bin/tsc', ...flags, ...options, ...modules, 'b.ts')
      .then(() => '')
      .catch(({ stdout }) => stdout);
    expect(ended).toBe('');
  });

  test('bundle for a page with Vite', async () => {
    write('index.html', '<script type="module" src="./page.js"></script>');
    write(
      'page.js',
      `import { foldAndRender } from 'anwansi/browser';
       import { workerSource } from 'anwansi/browser/worker-source';
       import { createClient } from 'anwansi/client';
       import { auditReceipt } from 'anwansi/verify';
       Object.assign(globalThis, { auditReceipt, createClient, foldAndRender, workerSource });`,
    );
    // Vite replaces an imported Node module with an empty one, and only prints a warning.
    const replaced = async (): Promise<boolean> => {
      const { stdout, stderr } = await runTool('vite', 'bin/vite.js', 'build');
      return `${stdout}${stderr}`.includes('externalized');
    };
    expect(await replaced()).toBe(false);
    appendFileSync(
      join(project, 'page.js'),
      "\nimport * as fs from 'node:fs'; fs.readFileSync('a');",
    );
    expect(await replaced()).toBe(true);
  });
});

test('installing from a git repository gives the same contents as the package', async () => {
  await run('npm', 'install', '--allow-git=all', `git+file://${packageRoot}`);
  await compareWithLock('node_modules/anwansi');
  const installed = readdirSync(join(project, 'node_modules', 'anwansi'));
  expect(installed.sort()).toEqual(packed);
  expect((await run('node_modules/.bin/anwansi', 'quote')).stdout).toMatch(/^seats/);
});

test('a global install from a git repository needs npm pack first, and says so', async () => {
  const repository = `git+file://${packageRoot}`;
  const all = ['--global', '--prefix', join(directory, 'global')];
  const refused = run('npm', 'install', ...all, '--allow-git=all', repository);
  await expect(refused).rejects.toThrow('npm pack --allow-git=all git+URL && npm install -g');
  await run('npm', 'pack', '--allow-git=all', repository);
  await run('npm', 'install', ...all, ...readdirSync(project).filter((name) => /tgz$/.test(name)));
  await compareWithLock('../global/lib/node_modules/anwansi');
  expect((await run('../global/bin/anwansi', 'quote')).stdout).toMatch(/^seats/);
});

test('packing a clone without dependencies suggests npm ci', async () => {
  const clone = join(directory, 'clone');
  await execute('git', ['clone', '-q', packageRoot, clone]);
  const { stderr } = await execute('npm', ['pack'], { cwd: clone, env: environment }).catch(
    (error) => error,
  );
  expect(stderr).toMatch(/run `npm ci`/);
  expect(stderr).not.toMatch(/^ +at /m);
});
