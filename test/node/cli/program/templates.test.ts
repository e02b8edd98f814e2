// Goal: `program new --template` creates each kind of project, and explains a wrong choice.
// Method: create the projects, and check the output and the files. Nothing is built.
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import ignore from 'ignore';
import { afterAll, expect, test } from 'vitest';
import { definitionPackage, webPackage } from '../../../../node/authoring/definition-project.ts';
import { templateNames } from '../../../../node/authoring/project.ts';
import { programCheck } from '../../../../node/cli/program/check.ts';
import { programNew, programTest } from '../../../../node/cli/program/program.ts';
import manifest from '../../../../package.json' with { type: 'json' };
import lock from '../../../../package-lock.json' with { type: 'json' };
import { runWords } from '../../../support/cli/command-line.ts';
import { codeBlocks, readPage } from '../../../support/manual/page.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-templates-'));
const folder = join(directory, 'mine');
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const run = (options: string) =>
  runWords([programNew], `program new mine ${options}`.split(' '), { directory });

async function created(options: string) {
  const { exitCode, document, err } = await run(`${options} --json`);
  expect(exitCode, options).toBe(0);
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => `${name}\n${readFileSync(join(parentPath, name), 'utf8')}`);
  rmSync(folder, { recursive: true });
  return { document, err, files: files.sort() };
}

test('a new project keeps Git from converting its line endings', async () => {
  const { files } = await created('--lang python');
  expect(files).toContainEqual(expect.stringMatching(/^\.gitattributes\n#.*\n\* -text\n$/));
});

test.each(['--lang python', '--template table'])(
  'a new project with %s keeps secrets out of Git, but not its source',
  async (options) => {
    const { files } = await created(options);
    const rules = ignore().add(files.find((file) => file.startsWith('.gitignore\n'))!);
    const secrets = ['backend.key', 'backend.token', 'jonas.opening', 'backup.tar', 'token'];
    const ofNodes = ['data/api-token', 'data/keys/seat.key', 'fleet/rack1.toml'];
    const sources = ['program.json', 'source/token/key.ts', 'source/fleet/opening.ts'];
    expect(rules.filter([...secrets, ...ofNodes, ...sources])).toEqual(sources);
  },
);

test('the template table has the excerpts of the manual, and the dependencies that are tested here', () => {
  const pages = ['start/first-transaction', 'start/split-a-transition', 'guides/applications'];
  const excerpts = pages.flatMap((page) => codeBlocks(`docs/${page}.md`, 'typescript'));
  expect(excerpts.length).toBeGreaterThanOrEqual(pages.length);
  for (const excerpt of excerpts)
    expect(readPage('programs/templates/table/source/program.ts')).toContain(excerpt);
  const { anwansi, ...dependencies } = definitionPackage.dependencies;
  expect(anwansi).toBe(`file:${join(import.meta.dirname, '../../../..')}`);
  expect(manifest.devDependencies).toMatchObject({
    ...dependencies,
    ...definitionPackage.devDependencies,
  });
});

test('the template web has the excerpts of its guide, and the dependencies that are tested here', () => {
  const [excerpt] = codeBlocks('docs/guides/live-pages.md', 'typescript');
  expect(readPage('programs/templates/web/source/program.ts')).toContain(excerpt);
  const { anwansi: _, ...wanted } = { ...webPackage.dependencies, ...webPackage.devDependencies };
  for (const [name, version] of Object.entries(wanted))
    expect(lock.packages).toHaveProperty([`node_modules/${name}`, 'version'], version);
});

test.each(['test', 'check'])('program %s points a definition to npm test', async (command) => {
  await run('--template table');
  const { err } = await runWords([programTest, programCheck], ['program', command, 'mine'], {
    directory,
  });
  rmSync(folder, { recursive: true });
  expect(err).toMatch(/PROGRAM_NO_TESTS.*Run `npm test`/s);
});

test('no two templates create the same files', async () => {
  const projects = new Set<string>();
  for (const name of templateNames)
    projects.add((await created(`--template ${name} --lang ts`)).files.join());
  expect(projects.size).toBe(templateNames.length);
});

test.each([
  ['transact', /table create mine --separator \/\n$/],
  ['ledger2', /table create mine\n$/],
  ['machine', /machine create mine\n$/],
  ['rows', /program bench mine .*\n.*--template table/],
  ['table', /cd mine\n +npm install\n +npm run dev\n$/],
  ['web', /npm run dev\n$/],
])('--template %s names the next commands', async (template, advice) => {
  const { err } = await run(`--template ${template}`);
  rmSync(folder, { recursive: true });
  expect(err).toMatch(advice);
});

test.each([
  ['--template tables', 'USAGE', 'lines, rows, machine, table, transact'],
  ['--template step --template rows', 'USAGE', '--template is given twice'],
  ['--template rows --lang c', 'USAGE', 'no rows template for --lang c'],
  ['--template ledger2 --lang js', 'USAGE', 'no ledger2 template for --lang js'],
  ['--template transact --lang python', 'PROGRAM_KIND', 'Python'],
  ['--for-table', 'USAGE', 'for-table'],
])('%s fails with %s, and creates nothing', async (options, code, text) => {
  const { exitCode, document, out } = await run(`${options} --json`);
  expect([exitCode, document.errors[0].code]).toEqual([2, code]);
  expect(out).toContain(text);
  expect(existsSync(folder)).toBe(false);
});
