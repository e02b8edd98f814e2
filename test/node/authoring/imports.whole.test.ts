// Goal: a program's id and its staleness follow the content of what it imports, and not where that lies.
// Method: one project in the layouts of several package managers, with the plain bundle as the control; the build
// and test commands after changes to imports; packages that are slow to start.
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { builtModule } from '../../../node/authoring/build-stamp.ts';
import { bundle, plainBundle } from '../../../node/authoring/javascript/bundle.ts';
import { openProject } from '../../../node/authoring/project.ts';
import { programBuild, programNew, programTest } from '../../../node/cli/program/program.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { openKit } from '../../support/programs/project.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';

const { directory, remove } = openKit();
afterAll(remove);
const at = (...parts: string[]): string => join(directory, ...parts);
const program = (line: string) =>
  runWords([programNew, programBuild, programTest], ['program', ...line.split(' ')], { directory });

type Files = Record<string, string>;
/** Writes folders of files. A string is the target of a link. */
function write(root: string, folders: Record<string, Files | string>): void {
  for (const [folder, files] of Object.entries(folders))
    for (const [name, text] of Object.entries(typeof files === 'string' ? { '': files } : files)) {
      const path = at(root, folder, name);
      mkdirSync(dirname(path), { recursive: true });
      if (name === '') symlinkSync(at(root, text), path);
      else writeFileSync(path, text);
    }
}

const projectOf = (source: string): Files => ({
  'program.json': JSON.stringify({
    name: 'shop',
    version: '1',
    language: 'js',
    cut: { kind: 'lines' },
    table: true,
  }),
  'source/program.js': source,
});

const rate = {
  'package.json': '{"version":"2.0.0","browser":{"fs":false,"./node.js":false}}',
  'index.js': `require('fs'); require('./node.js'); require('./node'); exports.__esModule = true; exports.percent = 19;
//# sourceMappingURL=index.js.map`,
  'index.js.map': '{"version":3,"sources":["../index.ts"],"mappings":"AAAA","names":[]}',
  'node.js': "require('node:os');",
};
const tax = {
  'package.json': '{"version":"1.0.0","type":"module"}',
  'index.js': "import rate from '@firm/rate'; export default (net) => net.cents + rate.percent;",
};
const shop: Files = {
  ...projectOf(`import gross from 'tax'; import { percent } from '@firm/rate'; import fee from '../index.js';
export const transact = (net) => [gross(net), percent, fee];`),
  'index.js': 'export default 3;',
};
const inside = { 'shop/node_modules/tax': tax, 'shop/node_modules/@firm/rate': rate };
const store = 'node_modules/.pnpm';
const layouts = {
  inside: { shop, ...inside },
  'node_modules/installed': { shop, ...inside },
  hoisted: {
    'a/b/other': shop,
    shop: 'a/b/other',
    'node_modules/tax': tax,
    'a/node_modules/@firm/rate': rate,
    'node_modules/tax/node_modules/@firm/rate': rate,
  },
  linked: {
    shop,
    'packages/one': tax,
    'cache/@firm/rate': rate,
    'cache/tax': 'packages/one',
    node_modules: 'cache',
  },
  pnpm: {
    shop,
    [`${store}/tax@1/node_modules/tax`]: tax,
    [`${store}/rate@2/node_modules/@firm/rate`]: rate,
    [`${store}/tax@1/node_modules/@firm/rate`]: `${store}/rate@2/node_modules/@firm/rate`,
    'node_modules/@firm/rate': `${store}/rate@2/node_modules/@firm/rate`,
    'node_modules/tax': `${store}/tax@1/node_modules/tax`,
  },
};
const recipeAt = async (root: string) => (await openProject(at(root, 'shop'))).recipe;

test('every layout gives the same program', async () => {
  const built: Uint8Array[] = [];
  for (const [root, folders] of Object.entries(layouts)) {
    write(root, folders);
    built.push(await buildProgram(await recipeAt(root)));
  }
  expect(new Set(built.map((bytes) => formatCid(blobCid(bytes)))).size).toBe(1);
  const plainScriptAt = async (root: string) => (await plainBundle(await recipeAt(root))).code;
  expect(await plainScriptAt('pnpm')).not.toBe(await plainScriptAt('inside'));
  const table = await memoryTable(built[0]!);
  const [paid, failed] = await table.run(
    [{ cents: 100 }, null].map((message) => ({ key: 'k', message })),
  );
  expect(paid!.outcome).toEqual(['done', [119, 19, 3]]);
  expect(failed!.source).toMatch(
    /\(node_modules\/tax\/index.js\), called by transact \(program.js:2\)/,
  );
});

test('two copies of a package must be equal unless their versions differ', async () => {
  const copy = 'shop/node_modules/tax/node_modules/@firm/rate';
  write('copies', { ...layouts.inside, [copy]: { ...rate, 'index.js': 'exports.percent = 7;' } });
  await expect(bundle(await recipeAt('copies'))).rejects.toThrow('npm dedupe');
  write('copies', { [copy]: { 'package.json': '{"version":"1.0.0"}' } });
  expect((await bundle(await recipeAt('copies'))).code).toMatch(/percent=7.*percent=19/);
});

test('a file runs once, whichever way it is imported', async () => {
  const project = projectOf(
    "import './rows.js'; import '../more.js'; export function transact() {}",
  );
  write('twice', {
    shop: { ...project, 'source/rows.js': 'once()', 'more.js': "import '../shop/source/rows.js'" },
  });
  expect((await bundle(await recipeAt('twice'))).code.match(/once/g)).toHaveLength(1);
  write('twice', { link: 'shop/source', shop: { 'more.js': "import '../link/rows.js'" } });
  await expect(bundle(await recipeAt('twice'))).rejects.toThrow('would run twice');
});

describe('a build', () => {
  const root = 'stale';
  const folders = layouts.inside;
  const state = async () =>
    builtModule(await openProject(at(root, 'shop'))).then(
      () => 'fresh',
      ({ code }) => code,
    );

  test('is the same whichever runtime its project names', async () => {
    write(root, folders);
    const ids = new Set<string>();
    for (const runtime of [1, 2, 3, undefined]) {
      const settings = { ...JSON.parse(shop['program.json']!), runtime };
      write(root, { shop: { 'program.json': JSON.stringify(settings) } });
      ids.add((await program(`build ${root}/shop --json`)).document.data.cid);
    }
    expect([...ids]).toEqual([expect.stringMatching(/^baf/)]);
  });

  test.each(['with', 'without'])(
    'is stale after an import changes, %s the hashes of imports in its stamp',
    async (hashes) => {
      const stamp = at(root, 'shop/shop.wasm.stamp');
      if (hashes === 'without')
        writeFileSync(
          stamp,
          JSON.stringify({ ...JSON.parse(readFileSync(stamp, 'utf8')), imports: undefined }),
        );
      for (const file of ['index.js', 'node_modules/tax/index.js'])
        for (const text of ['export default 4;', 'export default (']) {
          write(root, { shop: { [file]: text } });
          expect(await state(), `${file}: ${text}`).toBe('PROGRAM_STALE');
          write(root, folders);
          expect(await state()).toBe('fresh');
        }
    },
  );

  test('can be used without its packages, until another import changes', async () => {
    await program(`build ${root}/shop`);
    rmSync(at(root, 'shop/node_modules'), { recursive: true });
    expect(await state()).toBe('fresh');
    write(root, { shop: { 'index.js': 'export default 5;' } });
    expect(await state()).toBe('PROGRAM_STALE');
  });
});

test('a build fails, and names the package that exhausts the fuel, by its size or by its work', async () => {
  const table = {
    'index.js':
      'export const data = new Uint8Array(5e6).fill(1); for (let at = 0; at < 2e6; at++);',
  };
  write('slow', { 'node_modules/table': table });
  symlinkSync(join(packageRoot, 'node_modules/zod'), at('slow/node_modules/zod'));
  const outputOf = async (imports: string, isBuilt = false) => {
    write('slow', {
      shop: projectOf(
        `${imports}; const Name = z.string(); export const transact = (text) => Name.parse(text);`,
      ),
    });
    const { err, exitCode } = await program('build slow/shop');
    expect(exitCode === 0, err).toBe(isBuilt);
    return err;
  };
  const large = 'export const data = new Uint8Array(1e6).fill(1)';
  expect(await outputOf(`import { z } from 'zod'; ${large}`)).toMatch(
    /run out of fuel.*the package zod: write/,
  );
  expect(await outputOf("import * as z from 'zod'; import 'table'")).toContain('the package table');
  expect(await outputOf("import * as z from 'zod'", true)).not.toContain('fuel');
});

test.each([
  [
    'lines',
    'export const map = () => (later(), 1), combine = (a) => a;',
    /used a promise.*program.ts:2/,
  ],
  ['machine', 'export const step = () => void later();', /STEP_TRAPPED/],
])('a new project of the template %s is told of asynchronous work', async (name, source, said) => {
  await program(`new ${name} --template ${name} --lang ts`);
  write(name, {
    source: { 'program.ts': `const later = async () => await 0; later();\n${source}` },
  });
  expect((await program(`build ${name}`)).err).toContain('leave asynchronous work');
  expect((await program(`test ${name}`)).out).toMatch(said);
});
