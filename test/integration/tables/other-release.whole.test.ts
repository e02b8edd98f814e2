// Goal: each release builds a source to another id, and nothing mistakes that for fraud or for the same build.
// Method: release 0.8 builds a table's program and a job. The commands then get the same source folders.
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sourceHashes } from '../../../node/authoring/build-stamp.ts';
import { openProject } from '../../../node/authoring/project.ts';
import { release } from '../../../node/base/release.ts';
import { commandsFor } from '../../../node/cli/commands.ts';
import { claimsSameSource, releaseOf } from '../../../node/program/build-hint.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import { Terminal } from '../../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);
const { at } = terminal;
const bytesOf = (file: string) => new Uint8Array(readFileSync(at(file)));

async function anwansi(line: string, exitCode = 0): Promise<string> {
  const words = `${line}${/^(program|data) /.test(line) ? '' : ' --trust dev'}`.split(' ');
  const ended = await runWords(await commandsFor(words), words, {
    directory: terminal.env.PWD!,
    environment: terminal.env as Record<string, string>,
  });
  expect(ended.exitCode, ended.out + ended.err).toBe(exitCode);
  return `${ended.out}\n${ended.err}`;
}

const counter = (step: number) => `import { sha256, utf8ToBytes } from 'anwansi:crypto';
export function transact(_, db, { key }) {
  db.set(key, (db.get(key) ?? 0) + ${step});
  return sha256(utf8ToBytes(key))[0];
}`;
const lines = (weight: number) =>
  `export const map = (text) => ${weight} * text.split('\\n').length, combine = (a, b) => a + b;`;

async function projectOf08(name: string, source: string, settings: object): Promise<void> {
  mkdirSync(at(`${name}/source`), { recursive: true });
  writeFileSync(at(`${name}/source/program.js`), source);
  const common = { name, version: '1', language: 'js', runtime: 3, cut: { kind: 'lines' } };
  writeFileSync(at(`${name}/program.json`), JSON.stringify({ ...common, ...settings }));
  const built = await withOldRuntime(3)((await openProject(at(name))).recipe);
  for (const file of [`${name}/${name}.wasm`, `${name}-0.8.wasm`]) writeFileSync(at(file), built);
}

beforeAll(async () => {
  await Promise.all([
    terminal.startDev('--nodes 4'),
    projectOf08('count', counter(1), { table: true }),
    projectOf08('lines', lines(1), { input: { kind: 'lines' } }),
  ]);
});

/** The stamp that release 0.8 would have left: it hashes the sources in the same way. */
async function stampOf08(name: string): Promise<void> {
  const module = hash('sha256', bytesOf(`${name}-0.8.wasm`));
  const hashes = await sourceHashes(await openProject(at(name)));
  writeFileSync(at(`${name}/${name}.wasm.stamp`), JSON.stringify({ module, ...hashes }));
}

test('a folder that another release built is out of date', async () => {
  expect(await anwansi('table create count', 3)).toContain('built by release 0.8 or earlier');
  expect(await anwansi('table create count --program count-0.8.wasm')).toContain(
    'has the runtime of release 0.8',
  );
});

test('a proof names the release to try for a source folder', async () => {
  writeFileSync(at('call.jsonl'), '{"key":"a","message":1}\n');
  await anwansi('table apply count call.jsonl --receipt call.proof');
  await anwansi('verify call.proof --program count-0.8.wasm');
  expect(await anwansi('verify call.proof --program count', 5)).toMatch(
    /try release 0\.8.*CANNOT TELL.*AUDIT_OTHER_BUILD/s,
  );
});

test('an audit cannot tell with a source folder, and is refuted by a wrong module or an edit', async () => {
  const audit = 'table audit count --since 0 --program';
  await anwansi('program build count');
  await anwansi(`${audit} count-0.8.wasm`);
  expect(await anwansi(`${audit} count --save count.audit`, 5)).toMatch(
    /try release 0\.8.*CANNOT TELL.*AUDIT_OTHER_BUILD/s,
  );
  expect(existsSync(at('count.audit'))).toBe(false);
  expect(await anwansi(`${audit} count/count.wasm`, 4)).toMatch(/REFUTED.*AUDIT_TABLE_PROGRAM/);
  await anwansi('table create edited --program count-0.8.wasm');
  writeFileSync(at('edit.jsonl'), '{"key":"a","value":9}\n');
  await anwansi('table apply edited edit.jsonl --edit');
  expect(await anwansi('table audit edited --since 0 --program count', 4)).toMatch(
    /REFUTED.*AUDIT_TABLE_EDITED/,
  );
});

test('a plan says whether only the runtime changes', async () => {
  const plan = (): Promise<string> => anwansi('table deploy count --program count --dry-run');
  writeFileSync(at('count/source/program.js'), counter(2));
  expect(await plan()).toContain('this also changes the runtime, from release 0.8');
  const edited = bytesOf('count/count.wasm');
  writeFileSync(at('count/source/program.js'), counter(1));
  expect(await plan()).toContain(
    `only the runtime changes, from release 0.8 or earlier to ${release}`,
  );
  await anwansi('table deploy count --program count');
  expect(await plan()).not.toContain('plan:');
  await anwansi('table audit count --since 0 --program count --program count-0.8.wasm');

  // A later release differs only in its hint, as far as this one can tell.
  const own = bytesOf('count/count.wasm');
  const later = Buffer.from(own);
  later.write('9', later.lastIndexOf(`anwansi.build${release}`) + 'anwansi.build'.length);
  expect(releaseOf(later)).toBe(`9${release.slice(1)}`);
  expect([claimsSameSource(later, own), claimsSameSource(later, edited)]).toEqual([true, false]);
});

test('a deleted first statement is a change of the source', async () => {
  await projectOf08('first', `globalThis.K = 9;\n${counter(1)}`, { table: true });
  const claims = async (): Promise<boolean> => {
    await anwansi('program build first');
    return claimsSameSource(bytesOf('first-0.8.wasm'), bytesOf('first/first.wasm'));
  };
  expect(await claims()).toBe(true);
  writeFileSync(at('first/source/program.js'), counter(1));
  expect(await claims()).toBe(false);
});

test("a job's program is not deployed", async () => {
  expect(await anwansi('table deploy count --program lines', 2)).toContain('PROGRAM_KIND');
});

test('owners whose builds differ are told to use one release', async () => {
  await anwansi('table create shared --program none --owners dev0 dev1 --threshold 2');
  const configure = 'table configure dev0/shared --program';
  expect(await anwansi(`${configure} count`)).not.toContain('same release');
  expect(await anwansi(`${configure} count-0.8.wasm --account dev1`)).toContain('Release 0.8');
  expect(await anwansi(`${configure} count`)).toContain('must build with the same release');
  await anwansi(`${configure} count --account dev1`);
});

test('--since continues with its stored program, but only if the project has built it', async () => {
  const addDay = async (day: number): Promise<void> => {
    mkdirSync(at('logs'), { recursive: true });
    writeFileSync(at(`logs/${day}.txt`), `a${day}\nb\n`);
    await anwansi(day === 1 ? 'data add logs logs' : 'data update logs');
  };
  const run = (program: string, exitCode = 0) =>
    anwansi(`run ${program} --data logs --since logs.receipts`, exitCode);
  await addDay(1);
  expect(await run('lines-0.8.wasm')).toMatch(/^2\n/);
  await addDay(2);
  await anwansi('program build lines');
  expect(await run('lines', 2)).toMatch(/SINCE_OTHER_JOB.*no record of that build/);
  await stampOf08('lines');
  for (const _ of [1, 2]) await anwansi('program build lines');
  expect(await run('lines/lines.wasm', 2)).toContain('SINCE_OTHER_JOB');
  expect(await run('lines')).toMatch(/^4\n.*continues with the program in its file/s);
  expect(await anwansi('verify logs.receipts --program lines', 5)).toContain('try release 0.8');
  writeFileSync(at('lines/source/program.js'), lines(2));
  await anwansi('program build lines');
  expect(await run('lines', 2)).toContain('SINCE_OTHER_JOB');
});
