// Goal: the reference pages on programs work as written. They lead from an empty folder to a custom program
// with a valid receipt, in AssemblyScript, C and Rust.
// Method: follow the pages in one terminal.
// Needs: rust
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { findAssemblyScript } from '../../node/authoring/languages/assemblyscript.ts';
import { hasClang } from '../../node/authoring/languages/c.ts';
import { engine } from '../../node/sandbox/executor/engine.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { blocksOf, parseBlocks, readPage } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { hasRust } from '../support/programs/rust.ts';

const guide = 'docs/guides/job-programs.md';
/** In this order, since later pages use the files of earlier ones. */
const references = 'javascript program-folder program-check assemblyscript wasm-abi fuel c rust';
const pages = references.split(' ').map((name) => `docs/reference/${name}.md`);

/** The languages whose compilers may be missing. Their blocks are tagged on the page. */
const compilers: Record<string, boolean> = { c: hasClang(), rust: await hasRust() };

const terminal = new Terminal();
afterAll(terminal.close);
const { place } = terminal;

describe('the pages', () => {
  test('name each file in the text above it, so that the name shows when rendered', () => {
    const page = [guide, ...pages].map(readPage).join('\n');
    const files = parseBlocks(page).filter(({ language, label }) => language !== 'sh' && label);
    expect(files.length).toBeGreaterThanOrEqual(8);
    for (const { language, label } of files) {
      const above = page.slice(0, page.indexOf(`\`\`\`${language} ${label}\n`));
      expect(above.split('\n\n').slice(-6).join('\n\n'), label).toContain(`\`${label}\``);
    }
  });

  test('show the output that the commands really print', async () => {
    const blocks = pages.flatMap(blocksOf).filter(({ label }) => compilers[label] !== false);
    expect(blocks.filter(({ label }) => label === 'exits 4')).toHaveLength(1);
    expect(await terminal.follow(blocks)).toBe(5 + (compilers.rust ? 1 : 0));
    const steps = terminal.history.filter(({ text }) => text.startsWith('anwansi '));
    expect(steps.length).toBe(12 + (compilers.c ? 4 : 0) + (compilers.rust ? 3 : 0));
    const of = (part: string): string => terminal.find(part).printed;
    if (compilers.c) {
      expect(of('program check longest-c')).toMatch(/^no counterexample found/m);
      expect(of('anwansi run longest-c')).toMatch(/^ten eleven twelve$/m);
    }
    expect(of('program bench')).toMatch(/^units of fuel +\d/m);
    expect(of('anwansi quote')).toMatch(/^an item +\d.* units of fuel/m);
    await terminal.paste(
      `anwansi run longest --input words.txt --params '{"least":"long"}' --nodes 4   # parameters/wrongParameters`,
      8,
    );
  });
});

describe('differences between AssemblyScript and TypeScript', () => {
  const { compiler } = findAssemblyScript(packageRoot);
  /** Compiles a source as the authoring tools do, and returns the compiler's errors. */
  const compile = (name: string, source: string): string => {
    const file = join(place.directory, `${name}.ts`);
    writeFileSync(file, source);
    const words = [compiler, `${name}.ts`, '-O3', '--runtime', 'stub', '--noAssert'];
    words.push('--use', 'abort=', '--outFile', `${name}.wasm`);
    try {
      execFileSync(process.execPath, words, {
        cwd: place.directory,
        encoding: 'utf8',
        stdio: 'pipe',
      });
      return '';
    } catch (error) {
      const { stdout, stderr } = error as { readonly stdout: string; readonly stderr: string };
      return stdout + stderr;
    }
  };
  const list = 'const a: i32[] = [1, 2]; let s = n;';
  const body = (code: string): string => `export function f(n: i32): i32 { ${code} }`;
  /** The constructs that the compiler rejects. The next test covers the page's alternatives. */
  test.each([
    ['of', body(`${list} for (const x of a) s += x; return s;`), 'Iterators'],
    ['spread', body(`${list} const b = [...a]; return b[0];`), 'Spread'],
    ['destructuring', body(`${list} const [x] = a; return x;`), 'Identifier expected'],
    ['closure', body(`${list} return a.map<i32>((x) => x + n)[0];`), 'Closures'],
    ['any', body('const a: any = n; return 1;'), "Cannot find name 'any'"],
    ['union', 'export function f(n: string | i32): i32 { return 1; }', 'union types'],
    ['undefined', 'export function f(n: string | null): bool { return n == undefined; }', 'name'],
    ['literal', body('const a = { x: n }; return a.x;'), '<object>'],
    ['json', body("return JSON.parse('1');"), "Cannot find name 'JSON'"],
    ['regexp', 'export function f(n: string): bool { return /a/.test(n); }', 'Regular expressions'],
    ['async', 'export async function f(): Promise<i32> { return 1; }', 'expected'],
    ['chain', 'export function f(n: string | null): i32 { return n?.length; }', 'expected'],
    ['default', "export function f(n: string | null): string { return n ?? ''; }", 'expected'],
    ['try', body('try { return n; } catch (e) { return 2; }'), 'Exceptions'],
    ['keys', 'export function f(m: Map<i32, i32>): void { m.keys().next(); }', "'next'"],
    [
      'leave',
      'class A { x: i32 = 1; constructor(y: i32) { if (y > 1) return; this.x = y; } }' +
        body('return new A(n).x;'),
      "'void' is not assignable",
    ],
  ])('%s is refused', (name, source, said) => {
    expect(compile(name, source)).toContain(said);
  });

  test('the alternatives on the page compile and behave as described', () => {
    const source = `class A { x: i32 = 1; constructor(y: i32) { if (y <= 1) this.x = y; } }
      export function index(n: i32): i32 {
        ${list}
        for (let i = 0; i < a.length; i++) s += a[i];
        return s + a.map<i32>((x) => x + 1)[0] + new A(n).x;
      }
      export function same(n: i32): i32 {
        const a = \`x\${n}\`, b = \`x\${n}\`;
        return i32(a === b) * 10 + i32(new A(n) === new A(n));
      }
      export function keys(n: i32): i32 {
        const m = new Map<i32, i32>(), s = new Set<i32>();
        m.set(n, n), s.add(n);
        return m.keys().length + s.values().length;
      }
      export function missing(n: i32): i32 { return new Map<i32, i32>().get(n); }
      export function half(n: i32): i32 { return n / 2; }
      export function next(n: i32): i32 { return n + 1; }
      export function thrown(n: i32): i32 { if (n > 1) throw new Error('lost'); return n; }`;
    expect(compile('taken', source)).toBe('');
    const module = readFileSync(join(place.directory, 'taken.wasm'));
    const { exports } = new engine.Instance(new engine.Module(module), {});
    const call = exports as unknown as Record<string, (n: number) => number>;
    expect(call.index!(5)).toBe(5 + 3 + 2 + 1);
    expect(call.same!(5)).toBe(10);
    expect(call.keys!(5)).toBe(2);
    expect(call.half!(7)).toBe(3);
    expect(call.next!(2 ** 31 - 1)).toBe(-(2 ** 31));
    expect(call.thrown!(1)).toBe(1);
    for (const name of ['thrown', 'missing'])
      expect(() => call[name]!(5), name).toThrow(/^unreachable$/);
  });
});
