// Goal: the authoring commands finish without an internal error, whatever a project folder contains.
// Method: put named pipes and directory, dangling and circular symlinks among real sources and tests.
// Check that the build stamp still depends on the files behind a symlink.
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import {
  builtModule,
  sourceHashes,
  stampPath,
  stampText,
} from '../../../node/authoring/build-stamp.ts';
import { openProject, readCases } from '../../../node/authoring/project.ts';
import { program } from '../../fixtures/programs/assemble.ts';
import { openKit } from '../../support/programs/project.ts';

const { directory, project, remove } = openKit();
afterAll(remove);

const pipe = (path: string) => execFileSync('/usr/bin/mkfifo', [path]);
const module = program();
let count = 0;
let folder = '';

beforeEach(() => {
  const name = `odd-${count++}`;
  folder = join(directory, name);
  project(name, module, { 'source/program.ts': 'one', 'tests/a.expected': 'x' });
});

const stamped = async (): Promise<string> => {
  const opened = await openProject(folder);
  writeFileSync(stampPath(opened), await stampText(opened, module, await sourceHashes(opened)));
  return builtModule(opened);
};
const now = async () => builtModule(await openProject(folder));
const inSource = (name: string): string => join(folder, 'source', name);

describe('sources', () => {
  test('in a symlinked folder count toward the build stamp', async () => {
    const shared = join(folder, 'shared');
    mkdirSync(shared);
    writeFileSync(join(shared, 'library.ts'), 'one');
    symlinkSync(shared, inSource('library'));
    expect(await stamped()).toMatch(/\.wasm$/);
    expect(await now()).toMatch(/\.wasm$/);
    writeFileSync(join(shared, 'library.ts'), 'two');
    await expect(now()).rejects.toMatchObject({ code: 'PROGRAM_STALE' });
  });

  test.each<[string, (path: string) => unknown]>([
    ['a link that leads nowhere', (path) => symlinkSync('nowhere', path)],
    ['a link to itself', (path) => symlinkSync(path, path)],
    ['a link to the folder around it', (path) => symlinkSync('..', path)],
    ['a pipe that nobody writes to', pipe],
    ['a link to a device without end', (path) => symlinkSync('/dev/zero', path)],
  ])('may include %s', async (_, make) => {
    make(inSource('odd.ts'));
    expect(await stamped()).toMatch(/\.wasm$/);
    // Without a stamp the times decide, of the same files.
    rmSync(stampPath(await openProject(folder)));
    await now().catch((error: unknown) => expect(error).toMatchObject({ code: 'PROGRAM_STALE' }));
    await stamped();
    writeFileSync(inSource('program.ts'), 'two');
    await expect(now()).rejects.toMatchObject({ code: 'PROGRAM_STALE' });
  });
});

test('a named pipe is ignored as a test file and rejected as program.json', async () => {
  pipe(join(folder, 'tests', 'b.expected'));
  pipe(join(folder, 'tests', 'a.json'));
  const { cases } = await readCases(await openProject(folder));
  expect(cases.map(({ name, parameters }) => [name, parameters])).toEqual([['a', '']]);
  rmSync(join(folder, 'program.json'));
  pipe(join(folder, 'program.json'));
  await expect(openProject(folder)).rejects.toMatchObject({ code: 'PROGRAM_PROJECT' });
});
