// Goal: an installed package has the versions of the lock file, on every platform.
// Method: compare small folders with a lock file, and the list of bundled packages with the project's
// lock file. `.ci/run package` and package.long.test.ts compare real installations.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  differencesFromLock,
  type LockedPackages,
  requiredNames,
} from '../../packaging/locked-versions.ts';

const lock: LockedPackages = {
  '': { dependencies: { a: '1.0.0', b: '1.0.0' }, optionalDependencies: { addon: '1.0.0' } },
  'node_modules/a': {
    version: '1.0.0',
    dependencies: { b: '^2' },
    peerDependencies: { '@scope/peer': '*', absent: '*' },
    peerDependenciesMeta: { absent: { optional: true } },
  },
  'node_modules/a/node_modules/b': { version: '2.0.0', dependencies: { a: '*' } },
  'node_modules/b': { version: '1.0.0' },
  'node_modules/@scope/peer': { version: '1.0.0' },
  'node_modules/addon': { version: '1.0.0', optionalDependencies: { 'addon-aix': '1.0.0' } },
  'node_modules/addon-aix': { version: '1.0.0', os: ['aix'] },
};

/** Versions by folder, in a project that has installed the package `app`. `>` stands for node_modules. */
const installed = {
  app: '1.0.0',
  'app>a': '1.0.0',
  'app>a>b': '2.0.0',
  'app>b': '1.0.0',
  'app>@scope/peer': '1.0.0',
  addon: '1.0.0',
};

test.each<[Record<string, string | null>, string[]]>([
  [{}, []],
  [{ b: '3.0.0', 'addon-aix': '1.0.0' }, []],
  [{ 'app>a>b': '2.0.1' }, ['b is 2.0.1, but 2.0.0 is locked']],
  [{ 'app>a>b': null }, ['b is 1.0.0, but 2.0.0 is locked']],
  [{ 'app>a>@scope/peer': '1.1.0' }, ['@scope/peer is 1.1.0, but 1.0.0 is locked']],
  [{ 'addon-aix': '1.0.1' }, ['addon-aix is 1.0.1, but 1.0.0 is locked']],
  [{ addon: null }, ['addon is missing, but 1.0.0 is locked']],
])('an installation with the changes %j has the differences %j', (changes, expected) => {
  const project = mkdtempSync(join(tmpdir(), 'anwansi-locked-'));
  onTestFinished(() => rmSync(project, { recursive: true }));
  for (const [path, version] of Object.entries({ ...installed, ...changes })) {
    if (version === null) continue;
    const folder = join(project, 'node_modules', path.replaceAll('>', '/node_modules/'));
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ version }));
  }
  expect(differencesFromLock(lock, join(project, 'node_modules/app'))).toEqual(expected);
});

test('reports a dependency that the lock file lacks', () => {
  const incomplete = { '': { dependencies: { a: '1.0.0' } } };
  expect(differencesFromLock(incomplete, tmpdir())).toEqual(['a is not in the lock file']);
});

const read = (name: string) =>
  JSON.parse(readFileSync(join(import.meta.dirname, '../..', name), 'utf8'));
const manifest = read('package.json');
const packages: LockedPackages = read('package-lock.json').packages;
/** Each of these has one package for each platform, and a bundle would contain only the builder's. */
const unbundled = ['@chainsafe/hashtree', 'esbuild'];

test('bundleDependencies lists every dependency that is the same on all platforms', () => {
  const expected = requiredNames(manifest).filter((name) => !unbundled.includes(name));
  expect(manifest.bundleDependencies).toEqual(expected.sort());
});

test('the other dependencies have exact versions, and need only their exact builds', () => {
  const builds = unbundled.flatMap((name) => {
    const one = packages[`node_modules/${name}`]!;
    expect({ ...manifest.dependencies, ...manifest.optionalDependencies }[name]).toBe(one.version);
    for (const build of requiredNames(one)) {
      expect(one.optionalDependencies?.[build]).toBe(packages[`node_modules/${build}`]!.version);
      expect(requiredNames(packages[`node_modules/${build}`]!)).toEqual([]);
    }
    return requiredNames(one).map((build) => `node_modules/${build}`);
  });
  const shipped = Object.entries(packages).filter(([path, { dev }]) => path !== '' && !dev);
  const forOneSystem = shipped.filter(([, { os }]) => os !== undefined).map(([path]) => path);
  expect(forOneSystem.sort()).toEqual(builds.sort());
  // npm bundles whatever a bundled package needs.
  const needed = shipped.flatMap(([, one]) => requiredNames(one));
  expect(needed.filter((name) => unbundled.includes(name))).toEqual([]);
});
