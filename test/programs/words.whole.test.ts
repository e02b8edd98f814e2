// Goal: `wordcount` and `topwords` find the words in real-world text, whatever its script and
// typography.
// Method: use texts with known words, check every character against its Unicode class, and split lines
// longer than an item with the real input splitter.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { writeSpecification } from '../../node/cli/demo/jobs.ts';
import { programPath } from '../../programs/build.ts';
import { letterTable, letterTablePath } from '../../programs/letters.ts';
import { cutInput } from '../../protocol/input/cut.ts';
import { countWords } from '../fixtures/programs/words.ts';
import { openProgram } from '../support/execution/open-program.ts';

const wordcount = openProgram(programPath('wordcount'));
const topwords = openProgram(programPath('topwords'));
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

const counted = (value: Uint8Array): Record<string, number> =>
  JSON.parse(wordcount.render('', value));

test.each([
  ['quotes and dashes', '“The cat”—the cat—the cat. Über, über.', { cat: 3, the: 3, über: 2 }],
  ['no-break spaces', 'a\u00a0b\u202fa\u2007b', { a: 2, b: 2 }],
  ['apostrophes', "l'eau l’eau", { eau: 2, l: 2 }],
  ['invisible characters', '\ufeffsoft soft\u00ad so\u00adft so\u200cft', { soft: 4 }],
  ['nothing but invisible ones', '\u00ad \ufeff \u2060\u00ad', {}],
  ['capitals', 'ÉTÉ été ПРИВЕТ привет ẞ ß Ⅷ ⅷ', { été: 2, привет: 2, ß: 2, ⅷ: 2 }],
  ['accents in one character or two', 'Über U\u0308ber e\u0301 é', { über: 2, é: 2 }],
  ['ligatures', 'ﬁnal final eﬃcient ﬆ', { efficient: 1, final: 2, st: 1 }],
  ['Greek', 'ΟΔΟΣ οδος Οδοσ ά \u1f71 5σ', { '5σ': 1, ά: 2, οδος: 3 }],
  ['Turkish', 'İzmir I\u0307zmir izmir ılık', { izmir: 3, ılık: 1 }],
  ['Vietnamese', 'VIỆT Vie\u0323\u0302t Viê\u0323t', { việt: 3 }],
  ['Arabic', 'كِتَابٌ، كتاب؟ كتاب ١٢', { كتاب: 2, كِتَابٌ: 1, '١٢': 1 }],
  ['Persian', 'می\u200cخواهم، می\u200cخواهم\u200c', { 'می\u200cخواهم': 2 }],
  ['Hindi', 'हिन्दी। हिन्दी \u095b \u091c\u093c', { हिन्दी: 2, '\u091c\u093c': 2 }],
  ['Khmer', 'ភាសា\u200bខ្មែរ។ ភាសា', { ខ្មែរ: 1, ភាសា: 2 }],
  ['Korean', `한국어 ${'한국어'.normalize('NFD')}`, { 한국어: 2 }],
  ['Chinese and Japanese', '“北京”,北京。「北京」、カタカナ', { カタカナ: 1, 北京: 3 }],
  ['emoji and signs', 'a🙂b €5 x²', { '5': 1, a: 1, b: 1, 'x²': 1 }],
] as const)('%s', (_, text, words) => {
  expect(counted(wordcount.map('', bytes(text)))).toEqual(words);
  const { top } = JSON.parse(topwords.render('{"top":9}', topwords.map('', bytes(text))));
  const estimates = top.map((one: { word: string; estimate: number }) => [one.word, one.estimate]);
  expect(Object.fromEntries(estimates)).toEqual(words);
});

const known = readFileSync(letterTablePath, 'utf8').match(/Unicode ([\d.]+)/)![1];

// Another Node may have a different Unicode version, while the programs keep theirs.
describe.runIf(process.versions.unicode === known)(`with Unicode ${known}`, () => {
  test('the committed letter tables match freshly generated ones', () => {
    expect(readFileSync(letterTablePath, 'utf8')).toBe(letterTable());
  });

  test('each character between two letters is classified as Unicode specifies', () => {
    // Planes 0 and 1, and the boundaries of the higher ranges.
    const starts = [0, 0x1_0000, 0x2_f000, 0x3_3000, 0xe_0000, 0x10_f000];
    const text = starts.flatMap((start) =>
      Array.from(
        { length: start > 0x1_0000 ? 0x1000 : 0x1_0000 },
        (_, at) => `a${String.fromCodePoint(start + at)}b`,
      ),
    );
    const input = bytes(text.join('\n'));
    const found = counted(wordcount.map('', input));
    const expected = countWords(input);
    expect([...expected].filter(([word, count]) => found[word] !== count)).toEqual([]);
    expect(Object.keys(found)).toHaveLength(expected.size);
  });
});

test('a line longer than an item is split between words', () => {
  const phrase = 'Über—“naïve” cafés… Ⱥb\u00adc, ';
  const input = bytes(phrase.repeat(80_000));
  const items = cutInput({ kind: 'lines' }, input);
  expect(items.length).toBeGreaterThan(2);
  const value = items.map((item) => wordcount.map('', item)).reduce(wordcount.combine);
  expect(counted(value)).toEqual({ über: 80_000, naïve: 80_000, cafés: 80_000, ⱥbc: 80_000 });
});

test('the demo and the program count the same number of words in the specification', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-words-'));
  const file = join(folder, 'spec.md');
  const words = await writeSpecification(file);
  const found = Object.values(counted(wordcount.map('', readFileSync(file))));
  rmSync(folder, { recursive: true });
  expect(words).toBeGreaterThan(10_000);
  expect(found.reduce((sum, count) => sum + count, 0)).toBe(words);
});
