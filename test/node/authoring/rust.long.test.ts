// Goal: a program can be written in safe Rust with strings and its own types. Equal values have equal
// bytes whatever their insertion order, parameters are parsed or rejected with a reason, a panic reports
// its message and line, and a compiler error names the author's file and line.
// Method: build one program that uses every kind of value, run it in the sandbox on random words, and
// compare with the same value computed in JavaScript. Then trigger each kind of failure.
// Needs: rust
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { beginProject } from '../../../node/authoring/project.ts';
import {
  combine,
  mapItem,
  type OpenedProgram,
  openProgram,
  render,
} from '../../../node/sandbox/executor/program.ts';
import { hasRust } from '../../support/programs/rust.ts';

const source = `mod anwansi;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

anwansi::program!(map, combine, parameters: Options);

anwansi::data! {
    struct Options {
        fault: Option<String>,
        add: Option<u8>,
    }
}
anwansi::data! {
    #[derive(Default)]
    struct Found {
        counts: HashMap<String, u64>,
        lengths: BTreeMap<usize, BTreeSet<String>>,
        r#type: (bool, Option<char>),
        seen: HashSet<String>,
        big: [u128; 1],
    }
}

fn map(text: &str, options: Options) -> Found {
    fail(options.fault.as_deref().unwrap_or(""));
    let mut found = Found::default();
    found.big[0] = u128::MAX - u128::from(options.add.unwrap_or(0));
    for word in text.split(' ') {
        *found.counts.entry(word.into()).or_default() += 1;
        found.lengths.entry(word.len()).or_default().insert(word.into());
        found.seen.insert(word.into());
        found.r#type.1 = found.r#type.1.max(word.chars().next());
    }
    found
}

fn combine(mut a: Found, b: Found) -> Found {
    b.counts.into_iter().for_each(|(word, count)| *a.counts.entry(word).or_default() += count);
    for (length, words) in b.lengths {
        a.lengths.entry(length).or_default().extend(words);
    }
    a.seen.extend(b.seen);
    a.r#type.1 = a.r#type.1.max(b.r#type.1);
    a
}

#[inline(never)]
fn deep(depth: u32, number: u32) -> u32 {
    if depth == 0 { number } else { deep(depth - 1, number ^ depth).rotate_left(number) ^ 5 }
}

#[inline(never)]
fn large(depth: u32) -> String {
    format!("{}{}", depth, if depth > 0 { large(depth - 1) } else { String::new() })
}

fn fail(fault: &str) {
    let small = fault.len() as u8;
    match fault {
        "" => (),
        "number" => drop("x".parse::<u8>().expect("no number")),
        "overflow" => drop((small - 9).to_string()),
        "memory" => (0..).for_each(|at| vec![at; 1 << 20].leak()[0] = 0),
        "deep" => drop(deep(u32::MAX, 1)),
        "large" => drop(large(u32::MAX)),
        "clock" => drop(std::time::Instant::now()),
        _ => panic!("unknown fault {fault:?}"),
    }
}
`;
/** The number of the source line that contains this text. */
const lineOf = (text: string): number =>
  source.split('\n').findIndex((line) => line.includes(text)) + 1;

const directory = mkdtempSync(join(tmpdir(), 'anwansi-kit-rust-'));
afterAll(() => rmSync(directory, { recursive: true }));
const isPossible = await hasRust();
beforeEach((context) => {
  if (!isPossible) context.skip('rustc, or its target wasm32-unknown-unknown, is missing');
});

const build = async (name: string, text: string): Promise<Uint8Array> => {
  const { folder, recipe } = await beginProject(join(directory, name), 'rust');
  writeFileSync(join(folder, 'source', 'program.rs'), text);
  return buildProgram(recipe, { environment: process.env });
};
type CallResult = ReturnType<typeof mapItem>;
let program: OpenedProgram;
beforeAll(async () => {
  if (isPossible) program = openProgram(await build('found', source));
});

const fuel = 2n ** 33n;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const text = (called: CallResult): string =>
  called.ok ? new TextDecoder().decode(called.value) : `${called.class}: ${called.reason}`;
const mapped = (item: string, parameters = ''): CallResult =>
  mapItem(program, bytes(parameters), bytes(item), fuel);

/** Sorts strings by their bytes, as Rust does. */
const sorted = (words: Iterable<string>): string[] =>
  [...new Set(words)].sort((a, b) => Buffer.compare(bytes(a), bytes(b)));

/** The expected value for some words. */
function foundIn(words: readonly string[]): string {
  const json = JSON.stringify;
  const counts = sorted(words).map(
    (word) => `${json(word)}:${words.filter((one) => one === word).length}`,
  );
  const lengths = [...new Set(words.map((word) => bytes(word).length))].sort((a, b) => a - b);
  const byLength = lengths.map(
    (length) =>
      `"${length}":${json(sorted(words.filter((word) => bytes(word).length === length)))}`,
  );
  const last = sorted(words.flatMap((word) => [...word].slice(0, 1))).at(-1) ?? null;
  return (
    `{"counts":{${counts}},"lengths":{${byLength}},"type":${json([false, last])},` +
    `"seen":${json(sorted(words))},"big":[${2n ** 128n - 1n}]}`
  );
}

const word = fc.oneof(
  fc.constantFrom('a', 'b', '"', '\\', '\\"', '\n', '\t\r\b\f', '\u0001', 'é', '𝄞', '\u2028', ''),
  fc.string({ unit: 'binary', maxLength: 4 }).map((one) => one.replaceAll(' ', '')),
);
const words = fc.array(word, { minLength: 1, maxLength: 12 });

describe('a program in Rust', () => {
  test('encodes equal values as equal bytes, whatever their insertion order', () => {
    const property = fc.property(words, words, (one, other) => {
      const [a, b] = [mapped(`${one.join(' ')}\n`), mapped(`${other.join(' ')}\n`)];
      expect(text(a)).toBe(foundIn(one));
      if (!a.ok || !b.ok) throw new Error(text(b));
      const both = foundIn([...one, ...other]);
      expect(text(combine(program, a.value, b.value, fuel))).toBe(both);
      expect(text(combine(program, b.value, a.value, fuel))).toBe(both);
    });
    fc.assert(property, { numRuns: 60 });
  });

  test('renders the value as indented JSON if it has no render function', () => {
    const value = foundIn(['b', '"{a]', '\\', '\\"', 'b']);
    const lines = JSON.stringify(JSON.parse(value.replace(/\d{30,}/, '"$&"')), null, 2);
    expect(text(render(program, bytes(''), bytes(value), fuel))).toBe(
      lines.replace(/"(\d{30,})"/, '$1'),
    );
  });

  test('parses its parameters and explains why invalid ones are rejected', () => {
    expect(text(mapped('a', ' { "add" : 5 , "fault" : null } '))).toContain(`${2n ** 128n - 6n}`);
    expect(text(mapped('a', '{"fault":"\\u00e9\\ud834\\udd1e\\n"}'))).toMatch(
      /unknown fault "é𝄞\\n"/,
    );
    for (const [parameters, reason] of [
      ['{"ad":5}', 'unknown name ad; expected fault, add'],
      ['{"add":5,"add":5}', 'add is given twice'],
      ['{"add":256}', 'expected a whole number from 0 to 255, found 256'],
      ['{"add":1.5}', 'expected a whole number from 0 to 255, found 1.5'],
      ['{"add":"5"}', 'expected a whole number from 0 to 255, found "5"}'],
      ['{"fault":5}', 'expected a text in double quotes, found 5}'],
      ['{"fault":"x', 'a text has no end'],
      ['{"fault":"\\x"}', 'a text has a wrong escape sequence'],
      ['{"add":5', 'expected ,, found its end'],
      ['{} {}', 'expected its end, found {}'],
      ['[]', 'expected {, found []'],
    ] as const)
      expect(text(mapped('a', parameters))).toBe(`trap: anw_map trapped: parameters: ${reason}`);
  });

  test.each([
    ['x', `trap: anw_map trapped: unknown fault "x", program.rs:${lineOf('_ => panic!')}:14`],
    [
      'number',
      `no number: ParseIntError { kind: InvalidDigit }, program.rs:${lineOf('"number"')}:`,
    ],
    ['overflow', `attempt to subtract with overflow, program.rs:${lineOf('"overflow"')}:`],
    ['memory', 'trap: anw_map trapped: out of memory: a call has 256 MiB'],
    ['deep', 'too-deep: anw_map went too deep in program::deep'],
    ['large', 'memory access out of bounds in program::large'],
    ['clock', 'time not implemented on this platform'],
  ])('reports why it failed: %s', (fault, said) => {
    const reason = text(mapped('a', JSON.stringify({ fault })));
    expect(reason).toContain(said);
    expect(reason).not.toMatch(/::h[0-9a-f]{16}|\/library|\/usr|\/rust/);
  });

  test('reports a compile error with its file and line', async () => {
    const wrong = source.replace('found.big[0] = ', 'found.big = ');
    await expect(build('wrong', wrong)).rejects.toMatchObject({
      detail: { code: 'PROGRAM_BUILD_FAILED' },
      message: expect.stringMatching(
        new RegExp(
          `^rustc failed:\nerror\\[E0308\\]: .*\n +--> program.rs:${lineOf('found.big')}:17`,
        ),
      ),
    });
  });
});
