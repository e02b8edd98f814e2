// Goal: `exec` writes files and reports failures, real commands output the same bytes as their native
// builds, and a program with only a `map` converts files to files.
// Method: run the real command line on embedded networks. Build the commands with Debian's compilers.
// Needs: rust
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import {
  buildCmark,
  buildTally,
  hasCmark,
  hasWasiC,
  markdown,
} from '../../../bench/jobs/real-commands.ts';
import { verifierText } from '../../../packaging/bundle.ts';
import { buildShim } from '../../../programs/runtime/wasi/build.ts';
import { anwansi, documentOf, newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { catGuest, linked, resultOn } from '../../support/execution/wasi-guests.ts';
import { codeBlock } from '../../support/manual/page.ts';

const place = newPlace();
afterAll(place.remove);
const at = (name: string): string => join(place.directory, name);
const run = (line: string) => anwansi(line.split(' '), { place });

function put(files: Readonly<Record<string, string | Uint8Array>>): void {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), content);
  }
}
put({ 'cat.wasm': catGuest });

test('writes output files to a folder, and verify reproduces them', async () => {
  const files = { 'in/a b.txt': 'one\r\n', 'in/d/empty': '', 'in/d/bin': Uint8Array.of(0, 255) };
  put({ ...files, 'other.wasm': Buffer.concat([catGuest, Uint8Array.of(0, 1, 0)]) });
  const ended = await run(
    'exec --each in cat.wasm --out out --receipt r --nodes 4 --json -v -- -x',
  );
  expect(documentOf(ended).data.result, ended.err).toMatchObject({ files: 3, file: at('out') });
  expect(ended.err.match(/once per/g)).toHaveLength(1);
  const verified = await run('verify r --trust dev --program cat.wasm --input in --out again');
  expect([verified.exitCode, `${Buffer.from(verified.out)}`]).toEqual([
    ...[0, expect.stringMatching(/^command +cat -x$/m)],
  ]);
  for (const folder of ['out', 'again']) execFileSync('diff', ['-r', at('in'), at(folder)]);
  expect(`${Buffer.from((await run('verify r --trust dev')).out)}`).toContain('claimed: cat -x');
  put({ 'verifier.mjs': verifierText() });
  const alone = (module: string) =>
    spawnSync(process.execPath, [
      at('verifier.mjs'),
      at('r'),
      '--trust',
      'dev',
      '--input',
      at('in'),
      '--program',
      at(module),
    ]).status;
  expect([alone('cat.wasm'), alone('other.wasm')]).toEqual([0, 5]);
  const other = await run('verify r --trust dev --program other.wasm --out not');
  expect([other.exitCode, existsSync(at('not'))]).toEqual([5, false]);
});

test('reports the standard error of a failing item that the preflight did not sample', async () => {
  for (let index = 10; index < 50; index++)
    put({ [`many/${index}`]: index === 11 ? '!no' : 'fine' });
  const { exitCode, err } = await run('exec cat.wasm --each many --nodes 4');
  expect(exitCode).toBe(8);
  expect(err).toMatch(/JOB_ITEM_FAILED.*many\/11.*exit status 3; standard error: !no/);
  expect(err).not.toContain('program bench');
});

test('output that will not fit is refused before payment', async () => {
  put({ large: 'a line\n'.repeat(3e6) });
  const { exitCode, err } = await run('exec cat.wasm --input large --nodes 4');
  expect([exitCode, err]).toEqual([8, expect.stringMatching(/RESULT_TOO_LARGE.*about \d\d MiB/)]);
});

test.each([
  ['run cat.wasm --input cat.wasm', 'run a command with `anwansi exec`'],
  ['exec cat.wasm --header', 'the command has no input'],
  ['exec cat.wasm --each cat.wasm --header', 'their own header rows'],
  ['exec cat.wasm --input cat.wasm cat.wasm --each cat.wasm', 'cannot be used together'],
  ['exec cat.wasm --each cat.wasm cat.wasm --out o', 'are both called cat.wasm'],
  ['exec cat.wasm --input cat.wasm --env A', '--env A has no value'],
  ['exec cat.wasm --input cat.wasm --memory 1G', 'from 1M to 256M'],
  ['exec cat.wasm --input cat.wasm --ok-status 0,x', 'not a list of statuses'],
  ['run wordcount --each cat.wasm --nodes 4', 'does not take whole files'],
])('%s is refused', async (line, reason) => {
  const { exitCode, err } = await run(line);
  expect(err.replace(/npm .*? -- /g, 'anwansi ')).toContain(reason);
  expect(exitCode).not.toBe(0);
});

test('a program with only a map converts files to files', async () => {
  const shown = codeBlock('docs/reference/javascript.md', 'js', 'path');
  expect((await run('program new shout --lang js')).exitCode).toBe(0);
  const wide = Buffer.from('\ufeffgrün', 'utf16le');
  const bytes = Uint8Array.of(0, 1, 254, 255);
  put({ 'shout/source/program.js': shown, 'js/d/a.md': '\ufeffé\n', 'js/w.md': wide });
  put({ 'js/empty.md': '', 'js/logo.png': bytes });
  expect((await run('program build shout')).exitCode).toBe(0);
  const ended = await run('run shout --each js --out loud --nodes 4');
  expect(ended.exitCode, ended.err).toBe(0);
  const made = ['d/a', 'w', 'empty'].map((name) => readFileSync(at(`loud/${name}.txt`), 'utf8'));
  expect(made).toEqual(['É\n', 'GRÜN', '']);
  expect(readFileSync(at('loud/logo.png'))).toEqual(Buffer.from(bytes));
  put({ 'js/w.txt': 'x', 'js/w.log': 'y' });
  expect((await run('run shout --each js --nodes 4')).err).toContain('"w.txt" for two files');
});

const text = markdown(500_000);
const nativeOutput = (path: string, args: readonly string[] = []) =>
  execFileSync(path, args, { input: text, maxBuffer: 2 ** 24 });

// This test needs a C compiler for WASI.
test.runIf(hasWasiC())('a C command outputs the same bytes as its native build', async () => {
  const { module, native } = buildTally(place.temporary);
  const output = nativeOutput(native);
  expect(resultOn(await linked(readFileSync(module)), [text]).equals(output)).toBe(true);
  const twice = resultOn(await linked(readFileSync(module), { combine: 'json' }), [text, text]);
  const doubled = (_: string, value: unknown) => (typeof value === 'number' ? 2 * value : value);
  expect(JSON.parse(`${twice}`)).toEqual(JSON.parse(`${output}`, doubled));
});

// This test needs Debian's Rust, and the command's source and binary.
test.runIf(hasCmark())('pulldown-cmark outputs the same bytes as its native build', async () => {
  const { module, native } = buildCmark(place.temporary);
  const made = resultOn(await linked(readFileSync(module)), [text], { args: ['cmark', '-T'] });
  expect(made.equals(nativeOutput(native, ['-T']))).toBe(true);
});

const clang = spawnSync('/usr/bin/clang', ['--version'], { encoding: 'utf8' }).stdout ?? '';
// A different compiler version produces different bytes.
test.runIf(hasWasiC() && clang.includes('version 14.0.6'))(
  'the committed shim matches a build from its source',
  async () => {
    for (const version of [1, 2] as const) {
      const kept = readFileSync(join(packageRoot, `programs/runtime/wasi/shim-${version}.wasm`));
      expect(kept.equals(await buildShim(version))).toBe(true);
    }
  },
);
