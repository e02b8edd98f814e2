/**
 * Generate the tables of letters that programs in AssemblyScript share: `node programs/letters.ts`.
 *
 * They have the Unicode version of the Node that runs this, so the build of the programs does not
 * run it. Other tables mean other words, and a new version of each program that counts them.
 */
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export const letterTablePath = fileURLToPath(
  new URL('jobs/shared-as/source/letter-table.ts', import.meta.url),
);

/** Behind the table's end are only invisible characters, from here on. */
const invisiblePlane = 0xe0000;
/** Bits of a code point that name it in its block, and of a block's number in its row. */
const blockBits = 2;
const rowBits = 5;

/** Kinds of characters, as `letters.ts` explains them. Above are capitals, a kind a distance. */
const kinds = { other: 0, invisible: 1, rewritten: 2, letter: 3, combining: 4, joiner: 5 };

/** U+200B is invisible, too, but stands between words where a script has no spaces, as in Khmer. */
const invisible = /(?!\u200b)\p{Default_Ignorable_Code_Point}/u;
const inWords = /[\p{L}\p{M}\p{N}]/u;
/** Composed by rule, not by table: syllables of Hangul, of these vowels and last consonants. */
const syllable = /[\uac00-\ud7a3]/u;
const combiningJamo = /[\u1161-\u1175\u11a8-\u11c2]/u;

/** The simple lower case: one character. The full one differs for U+0130 alone, by a second one. */
function lowerCase(letter: string): string {
  return String.fromCodePoint(letter.toLowerCase().codePointAt(0)!);
}

/**
 * Lower case in the composed form (NFC); ligatures such as U+FB01, which PDF files have, as their
 * letters. The thousand ideographs with a twin stay as they are.
 */
function written(letter: string): string {
  const lower = lowerCase(letter);
  if (/[\ufb00-\ufb06]/.test(lower)) return lower.normalize('NFKC');
  return /\p{Script=Han}/u.test(lower) ? lower : lower.normalize();
}

const characters = Array.from({ length: invisiblePlane }, (_, at) => String.fromCodePoint(at));
const letters = characters.filter((one) => inWords.test(one) && !invisible.test(one));
const codeOf = (character: string): number => character.codePointAt(0)!;
const isOne = (text: string): boolean => text.length === String.fromCodePoint(codeOf(text)).length;

/** What two characters in a row, in lower case, are as one. */
function pairsOfAll(): ReadonlyMap<string, string> {
  const composed = letters.filter((one) => one.normalize('NFD') !== one && !syllable.test(one));
  const parts = composed.map((one) => [...one.normalize('NFD')]);
  const firsts = new Set([...composed, ...parts.map(([first]) => first!)]);
  const seconds = new Set(parts.flatMap(([, ...more]) => more));
  const pairs = new Map<string, string>();
  for (const first of firsts)
    for (const second of seconds) {
      const both = (first + second).normalize();
      if (isOne(both)) pairs.set(lowerCase(first) + second, lowerCase(both));
    }
  return pairs;
}

/** The kind of each code point, up to the last one of any, and the distance of each kind. */
function kindsOfAll(pairs: ReadonlyMap<string, string>) {
  const seconds = new Set([...pairs.keys()].map((pair) => [...pair][1]));
  const distances = Object.values(kinds).map(() => 0);
  const all = characters.map((one, codePoint) => {
    if (one === '\u200c' || one === '\u200d') return kinds.joiner;
    if (invisible.test(one)) return kinds.invisible;
    if (!inWords.test(one)) return kinds.other;
    if (seconds.has(one) || combiningJamo.test(one)) return kinds.combining;
    if (written(one) !== lowerCase(one)) return kinds.rewritten;
    const distance = codeOf(lowerCase(one)) - codePoint;
    if (distance === 0) return kinds.letter;
    const known = distances.indexOf(distance, kinds.joiner + 1);
    return known > 0 ? known : distances.push(distance) - 1;
  });
  const last = all.findLastIndex((kind) => kind !== kinds.other);
  return { all: all.slice(0, last + 1), distances };
}

/** Cuts a list into parts of 2^bits, keeps each different one once, and says which stands where. */
function share(list: readonly number[], bits: number) {
  const numbers = new Map<string, number>();
  const parts: number[] = [];
  const places: number[] = [];
  for (let at = 0; at < list.length; at += 1 << bits) {
    const part = Array.from({ length: 1 << bits }, (_, next) => list[at + next] ?? 0);
    const name = part.join();
    if (!numbers.has(name)) {
      numbers.set(name, numbers.size);
      parts.push(...part);
    }
    places.push(numbers.get(name)!);
  }
  return { parts, places };
}

const bounds = {
  u8: [0, 0xff],
  u16: [0, 0xffff],
  u32: [0, 0xffff_ffff],
  i32: [-(2 ** 31), 2 ** 31],
};

/** A constant of numbers, in lines of at most a hundred characters. */
function constant(
  name: string,
  type: keyof typeof bounds,
  about: string,
  numbers: readonly number[],
): string {
  const [least, most] = bounds[type] as [number, number];
  if (numbers.some((number) => number < least || number > most))
    throw new RangeError(`${name} has a number that is no ${type}`);
  const lines = `${numbers.join(', ')},`.match(/.{1,97}(?: |$)/g)!;
  const body = lines.map((line) => `  ${line.trimEnd()}\n`).join('');
  return `\n/** ${about} */\nexport const ${name} = memory.data<${type}>([\n${body}]);\n`;
}

/** The source of the tables, as the Unicode data of this Node has it. */
export function letterTable(): string {
  const pairs = pairsOfAll();
  const { all, distances } = kindsOfAll(pairs);
  const blocks = share(all, blockBits);
  const rows = share(blocks.places, rowBits);
  // Sixteen bits tell the second characters apart; the first one has the plane of both, 0 or 1.
  const low = (character: string): number => codeOf(character) & 0xffff;
  const sorted = [...pairs]
    .map(([pair, both]) => {
      const [first, second] = [...pair] as [string, string];
      const plane = codeOf(both) >> 16;
      if (plane !== codeOf(first) >> 16) throw new RangeError(`${both} has another plane`);
      return { plane, key: low(second) * 0x10000 + low(first), both: low(both) };
    })
    .sort((a, b) => a.plane - b.plane || a.key - b.key);
  const rewritten = letters
    .filter((_, at) => all[codeOf(letters[at]!)] === kinds.rewritten)
    .flatMap((one) => [one, ...written(one), '\0', '\0'].slice(0, 4).map(codeOf));
  const { unicode } = process.versions;
  return [
    `/** Letters, marks and numbers of Unicode ${unicode}, generated by programs/letters.ts. */\n`,
    `export const codePointCount: u32 = ${all.length};\n`,
    `export const pairCount: u32 = ${sorted.length};\n`,
    `export const pairCountPlane0: u32 = ${sorted.filter(({ plane }) => plane === 0).length};\n`,
    constant('rowOf', 'u8', 'The row of each 128 code points.', rows.places),
    constant('blockOf', 'u8', 'The block of each 4 code points of a row.', rows.parts),
    constant('kindOf', 'u8', 'The kind of each code point of a block.', blocks.parts),
    constant('distanceOf', 'i32', 'How far the lower case of each kind is.', distances),
    constant(
      'pairOf',
      'u32',
      'Pairs that compose: the second character above the first; plane 0, then plane 1.',
      sorted.map(({ key }) => key),
    ),
    constant(
      'composedOf',
      'u16',
      'What each pair composes to.',
      sorted.map(({ both }) => both),
    ),
    constant(
      'rewrittenOf',
      'u16',
      'A character, and the three at most that replace it.',
      rewritten,
    ),
  ].join('');
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  writeFileSync(letterTablePath, letterTable());
