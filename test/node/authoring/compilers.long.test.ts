// Goal: a C or Rust build uses the author's compiler, found through CC or RUSTC, then PATH, then the
// system folder. The build reports which tools it used, or which are missing and how to install them.
// Method: folders of fake tools, and a real build with a compiler in a non-standard location.
// Needs: rust
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { findToolsOfC, hasClang } from '../../../node/authoring/languages/c.ts';
import { systemFolder } from '../../../node/authoring/languages/compiler.ts';
import { findRust } from '../../../node/authoring/languages/rust.ts';
import { openProject } from '../../../node/authoring/project.ts';
import { programBuild, programNew } from '../../../node/cli/program/program.ts';
import { buildProgram as buildExample, programPath } from '../../../programs/build.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { hasRust } from '../../support/programs/rust.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-kit-compilers-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** Creates a folder of fake tools. A name that ends in `-` gives a file that is not executable. */
function folderOf(name: string, tools: readonly string[], text = '#!/bin/sh\nexit 1\n'): string {
  const folder = join(directory, name);
  mkdirSync(folder);
  for (const tool of tools) {
    const file = join(folder, tool.replace(/-$/, ''));
    writeFileSync(file, text);
    chmodSync(file, tool.endsWith('-') ? 0o644 : 0o755);
  }
  return folder;
}

describe('finding the C tools', () => {
  const both = folderOf('both', ['clang', 'wasm-ld']);
  const other = folderOf('other', ['clang', 'clang-16', 'wasm-ld', 'gcc']);
  const bare = folderOf('bare', ['clang']);
  const linker = folderOf('linker', ['wasm-ld']);
  const dead = folderOf('dead', ['clang-', 'wasm-ld-']);
  const none = folderOf('none', []);
  mkdirSync(join(none, 'clang'));
  const tools = (clang: string, folder: string, name = 'clang') => ({
    clang: join(clang, name),
    linker: join(folder, 'wasm-ld'),
  });

  test.each([
    ['the folder, without PATH', {}, both, tools(both, both)],
    ['the first of PATH', { PATH: `${other}:${both}` }, none, tools(other, other)],
    [
      'neither folders nor what may not be executed',
      { PATH: `${none}:${dead}` },
      both,
      tools(both, both),
    ],
    ['no folder that depends on where one stands', { PATH: ':.:bare' }, both, tools(both, both)],
    ['a linker that lies elsewhere', { PATH: `${bare}:${linker}` }, both, tools(bare, linker)],
    [
      'the linker beside the compiler first',
      { PATH: `${linker}:${both}` },
      none,
      tools(both, both),
    ],
    [
      'CC as a path',
      { CC: join(other, 'clang-16'), PATH: both },
      none,
      tools(other, other, 'clang-16'),
    ],
    [
      'CC as a name',
      { CC: 'clang-16', PATH: `${both}:${other}` },
      none,
      tools(other, other, 'clang-16'),
    ],
    ['no CC that is no clang', { CC: join(other, 'gcc'), PATH: both }, none, tools(both, both)],
  ] as const)('uses %s', (_, environment, folder, expected) => {
    expect(findToolsOfC(environment, folder)).toEqual(expected);
  });

  test('names only the missing tools, each with its package', () => {
    const said = (folder: string, environment = {}): string => {
      try {
        return JSON.stringify(findToolsOfC(environment, folder));
      } catch (error) {
        return (error as Error).message;
      }
    };
    expect(said(none)).toMatch(
      /^\S*\/clang \(the C compiler\) and \S*\/wasm-ld \(the linker.* is not installed: install clang and lld /,
    );
    expect(said(bare)).toMatch(
      /^\S*\/wasm-ld \(the linker for clang\) is not installed: install lld /,
    );
    expect(said(bare)).not.toContain('bare/clang');
    expect(said(linker)).toMatch(/^\S*\/clang \(the C compiler\) is not installed: install clang /);
    expect(said(linker)).not.toContain('wasm-ld');
    expect(said(both, { CC: '/nowhere/clang-16' })).toMatch(
      /^CC=\/nowhere\/clang-16 \(the C compiler\) is not installed: /,
    );
    // A relative path is rejected because the compiler runs in a different directory.
    const nearby = relative(process.cwd(), join(both, 'clang'));
    expect(said(both, { CC: nearby })).toContain(`CC=${nearby} (the C compiler) is not installed`);
    expect(said(both)).toContain(join(both, 'clang'));
  });
});

describe('finding the Rust tools', () => {
  const target = 'wasm32-unknown-unknown';
  /** Creates a folder with a fake rustc whose toolchain has the libraries for these targets. */
  const rustcFor = (name: string, ...targets: string[]): string => {
    const root = join(directory, `${name}-root`);
    for (const one of targets) {
      mkdirSync(join(root, 'lib/rustlib', one, 'lib'), { recursive: true });
      writeFileSync(join(root, 'lib/rustlib', one, 'lib/libstd-0123.rlib'), '');
    }
    return folderOf(name, ['rustc'], `#!/bin/sh\n[ "$1" = --print=sysroot ] && echo '${root}'\n`);
  };
  const none = folderOf('no-rust', ['rustc-']);
  const native = rustcFor('native', 'x86_64-unknown-linux-gnu');
  const one = rustcFor('one', target);
  const other = rustcFor('other-rust', 'x86_64-unknown-linux-gnu', target);

  test.each([
    ['the folder, without PATH', {}, one, one],
    ['the first of PATH that has the target', { PATH: `${none}:${native}:${other}` }, one, other],
    ['RUSTC as a path', { RUSTC: join(one, 'rustc'), PATH: other }, none, one],
    ['RUSTC as a name', { RUSTC: 'rustc', PATH: other }, none, other],
  ] as const)('uses %s', async (_, environment, folder, expected) => {
    const root = `${expected}-root`;
    const found = await findRust(environment, directory, folder);
    expect(found).toEqual({ rustc: join(expected, 'rustc'), root });
  });

  test('names the missing tools and their packages', async () => {
    const packages =
      /\(Debian, Ubuntu: apt install .*libstd-rust-dev-wasm32 lld; with rustup: rustup /;
    for (const [environment, folder, said] of [
      [{}, none, `${none}/rustc (the Rust compiler) is not installed: install rustc, libstd-`],
      [{ PATH: native }, none, `the target ${target} of ${native}/rustc is not installed`],
      [{ RUSTC: '/nowhere/rustc' }, one, 'RUSTC=/nowhere/rustc (the Rust compiler) is not'],
      [{ RUSTC: './rustc', PATH: one }, one, 'RUSTC=./rustc (the Rust compiler) is not'],
    ] as const) {
      const message = await findRust(environment, directory, folder).then(JSON.stringify, String);
      expect(message).toContain(said);
      expect(message).toMatch(packages);
    }
  });
});

describe('a build', () => {
  const run = (environment: Record<string, string>, ...words: string[]) =>
    runWords([programNew, programBuild], ['program', ...words], { directory, environment });

  test('in C uses the compiler on PATH, and names it with -v', async (context) => {
    if (!hasClang()) context.skip('clang is missing');
    const log = join(directory, 'log');
    const own = folderOf(
      'own',
      ['clang'],
      `#!/bin/sh\necho "$@" >>'${log}'\nexec /usr/bin/clang "$@"\n`,
    );
    const far = folderOf('far', ['wasm-ld'], '#!/bin/sh\nexec /usr/bin/wasm-ld "$@"\n');
    expect((await run({}, 'new', 'mine', '--lang', 'c')).exitCode).toBe(0);
    const module = join(directory, 'mine', 'mine.wasm');
    const plain = await run({}, 'build', 'mine', '-v');
    expect(plain.err).toMatch(
      /^compiled by \/usr\/bin\/clang \(.*version.*\), linked by \S*wasm-ld$/m,
    );
    const bytes = readFileSync(module);
    const found = await run({ PATH: `${own}:${far}` }, 'build', 'mine', '-v');
    expect(found.exitCode, found.err).toBe(0);
    expect(found.err).toContain(`compiled by ${own}/clang (`);
    expect(found.err).toContain(`linked by ${far}/wasm-ld\n`);
    expect(readFileSync(log, 'utf8')).toContain(`-fuse-ld=${far}/wasm-ld`);
    expect(readFileSync(module).equals(bytes)).toBe(true);
    expect((await run({ PATH: own }, 'build', 'mine')).err).not.toContain('compiled by');
    // The example programs are always built with the system compiler.
    rmSync(log);
    const { recipe } = await openProject(join(directory, 'mine'));
    const { isOwn, ...example } = recipe;
    expect(isOwn).toBe(true);
    const tools: string[] = [];
    const options = { environment: { PATH: own }, tell: (line: string) => tools.push(line) };
    await buildProgram(example, options);
    expect(tools).toEqual([expect.stringContaining(`compiled by ${systemFolder}/clang `)]);
    const nqueens = await buildExample('nqueens');
    expect(Buffer.compare(nqueens, readFileSync(programPath('nqueens')))).toBe(0);
  });

  test('in C reports a missing compiler with exit code 2', async () => {
    await run({}, 'new', 'toolless', '--lang', 'c');
    const { exitCode, err } = await run({ CC: '/nowhere/clang' }, 'build', 'toolless');
    expect(exitCode).toBe(2);
    expect(err).toMatch(/error PROGRAM_TOOL_MISSING CC=\/nowhere\/clang \(the C compiler\)/);
  });

  test('in Rust gives the same bytes in any folder and embeds no local paths', async (context) => {
    if (!(await hasRust())) context.skip('rustc, or its target for WebAssembly, is missing');
    const modules: Buffer[] = [];
    for (const [folder, home] of [
      ['here', '/'],
      ['there/and deeper', directory],
    ] as const) {
      const name = join(folder, 'sum');
      await run({}, 'new', name, '--lang', 'rust');
      const environment = { HOME: home, PATH: process.env.PATH ?? '' };
      const built = await run(environment, 'build', name, '-v');
      expect(built.err).toMatch(/^compiled by \S+\/rustc \(rustc \d.*\)$/m);
      modules.push(readFileSync(join(directory, name, 'sum.wasm')));
    }
    const [module, again] = modules as [Buffer, Buffer];
    expect(again.equals(module)).toBe(true);
    for (const place of [directory, process.env.HOME ?? '/root', tmpdir()])
      expect(module.includes(place), place).toBe(false);
    expect(module.includes('program.rs')).toBe(true);
  });

  test('in Rust reports a missing linker', async (context) => {
    if (!(await hasRust())) context.skip('rustc, or its target for WebAssembly, is missing');
    const { rustc, root } = await findRust(process.env, directory);
    const text = `#!/bin/sh\n[ $# = 1 ] && exec '${rustc}' "$@"\nexec '${rustc}' "$@" -Clinker=no-lld\n`;
    const own = folderOf('linkerless', ['rustc'], text);
    expect(root).not.toBe('');
    await run({}, 'new', 'unlinked', '--lang', 'rust');
    const { exitCode, err } = await run({ PATH: own }, 'build', 'unlinked');
    expect(exitCode).toBe(2);
    expect(err).toContain(`the linker for ${own}/rustc is not installed: install lld (Debian`);
  });

  test('in AssemblyScript names its compiler with -v', async () => {
    await run({}, 'new', 'other-one');
    const { err } = await run({}, 'build', 'other-one', '-v');
    expect(err).toMatch(/^compiled by \S+asc\.js \(AssemblyScript \d+\.\d+\.\d+\)$/m);
  });
});
