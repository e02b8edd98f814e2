// Goal: docs/reference/example-programs.md is accurate. Its program compiles, is admitted and counts lines, and its
// commands, as parsed by the shell, give the results shown.
// Method: compile the page's source with its options and compare with String.split, for text split
// anywhere. Parse its command blocks with a real shell, and run their jobs in a local sandbox (the long
// test runs them on a network).
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { validateModule } from '../../node/sandbox/executor/engine.ts';
import { callProgram } from '../../node/sandbox/executor/instance.ts';
import { openProgram } from '../../node/sandbox/executor/program.ts';
import { programs } from '../../programs/build.ts';
import { fuelCallMax, valueBytesMax } from '../../protocol/params.ts';
import { admitProgram } from '../../protocol/wasm/admit.ts';
import { blocksOf, codeBlock, readPage, wordsOf } from '../support/manual/page.ts';
import { groundOf, resultOf } from '../support/programs/sandboxed-program.ts';

const page = 'docs/reference/example-programs.md';
const source = codeBlock(page, 'ts');
const options = /^npx asc (.*)$/m.exec(readPage(page))![1]!.split(' ');
const directory = mkdtempSync(join(tmpdir(), 'anwansi-page-'));
afterAll(() => rmSync(directory, { recursive: true }));

const compiled = new Map<string, Uint8Array>();
function compile(text: string): Uint8Array {
  const known = compiled.get(text);
  if (known !== undefined) return known;
  writeFileSync(join(directory, 'lines.ts'), text);
  const root = dirname(createRequire(import.meta.url).resolve('assemblyscript/package.json'));
  execFileSync(process.execPath, [join(root, 'bin/asc.js'), ...options], { cwd: directory });
  const module = readFileSync(join(directory, 'lines.wasm'));
  compiled.set(text, module);
  return module;
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const none = new Uint8Array(0);

test('the program on the page counts lines, however the text is split', () => {
  const program = compile(source);
  expect(admitProgram(program, { validate: validateModule })).toMatchObject({ kind: 'ok' });
  const opened = openProgram(program);
  const call = (name: string, ...parts: Uint8Array[]): Uint8Array => {
    const result = callProgram(opened, {
      ...{ name, arguments: parts, valueBytesMax, fuel: fuelCallMax },
    });
    if (!result.ok) throw new Error(`${result.class}: ${result.reason}`);
    return result.value;
  };
  const line = fc.constantFrom('', 'a', '\n', 'b\nc\n', 'x'.repeat(70_000));
  fc.assert(
    fc.property(fc.array(line, { maxLength: 8 }), fc.array(line, { maxLength: 8 }), (a, b) => {
      const [one, two] = [a.join(''), b.join('')].map((part) => call('anw_map', none, bytes(part)));
      const both = call('anw_combine', one!, two!);
      expect(both).toEqual(call('anw_combine', two!, one!));
      const ends = [...a, ...b].join('').split('\n').length - 1;
      expect(new TextDecoder().decode(call('anw_render', none, both))).toBe(`${ends}`);
    }),
    { numRuns: 30 },
  );
});

/** Whether a module has a start function: section 8. */
function starts(module: Uint8Array): boolean {
  for (let at = 8; at < module.length; ) {
    const id = module[at++]!;
    let size = 0;
    for (let shift = 0, byte = 128; byte >= 128; shift += 7) {
      byte = module[at++]!;
      size |= (byte & 127) << shift;
    }
    if (id === 8) return true;
    at += size;
  }
  return false;
}

test('a global with a computed initial value adds a start function, and still works', () => {
  const computed = source.replace('let free: usize = 0;', 'let free: usize = __heap_base;');
  const [plain, started] = [compile(source), compile(computed)];
  expect([starts(plain), starts(started)]).toEqual([false, true]);
  const counts = [plain, started].map((module) =>
    callProgram(openProgram(module), {
      ...{ name: 'anw_map', arguments: [none, bytes('a\nb\n')], valueBytesMax, fuel: fuelCallMax },
    }),
  );
  expect(counts[1]).toMatchObject({ ok: true, value: (counts[0] as { value: Uint8Array }).value });
});

test('the page has a row for each bundled program, and no other rows', () => {
  const rows = [...readPage(page).matchAll(/^\| `(\w+)` \|/gm)].map(([, name]) => name!);
  expect(rows.sort()).toEqual(Object.keys(programs).sort());
});

const commands = blocksOf(page)
  .filter(({ output }) => output)
  .map((command) => {
    const name = /anwansi run (\w+)/.exec(command.text)![1]!;
    return { name, command };
  });

test('the page has a complete command for each bundled program except primes', () => {
  expect([...commands.map(({ name }) => name), 'primes'].sort()).toEqual(
    Object.keys(programs).sort(),
  );
});

test.each(commands)(
  'the command for $name gives the result shown on the page',
  async ({ command, name }) => {
    const words = wordsOf(command.text, directory);
    const optionOf = (option: string): string | null =>
      words.includes(option) ? words[words.indexOf(option) + 1]! : null;
    expect(words.slice(0, 2)).toEqual(['run', name]);
    expect(words.length).toBe(2 + 2 * words.filter((word) => word.startsWith('--')).length);
    const input = optionOf('--input');
    const ground = await groundOf(name);
    try {
      const inputPath = input === null ? null : join(directory, input);
      const result = await resultOf(ground, optionOf('--params') ?? '', inputPath);
      expect(result).toBe(command.output!.text.trimEnd());
    } finally {
      await ground.close();
    }
  },
);
