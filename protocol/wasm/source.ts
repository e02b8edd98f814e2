/**
 * The source text inside a JavaScript program, for the readers of its receipts.
 *
 * Whoever packs a program can put any text there. Only a build with the same bytes proves it.
 */
import { concatBytes, utf8 } from '../brand.ts';
import { programBytesMax } from '../params.ts';
import { readModule } from './outline.ts';

/** Name of the custom section with the script. Seats ignore it. */
const sourceSection = 'anwansi.source';
/** Bytes that stay free for the head of the section, the manifest and the form of the input. */
const reservedBytes = 1_024;

export type ProgramSource = {
  readonly text: string;
  /** False if it has only the functions that the engine keeps, without the statements around them. */
  readonly isWhole: boolean;
};

/** A module with its script appended, unless that would make it too large for a program. */
export function packSource(module: Uint8Array, script: string): Uint8Array {
  const name = utf8(sourceSection);
  const body = concatBytes(Uint8Array.of(name.length), name, utf8(script));
  if (module.length + body.length + reservedBytes > programBytesMax) return module;
  const size = [0, 7, 14, 21].map(
    (shift) => ((body.length >> shift) & 0x7f) | (shift < 21 ? 0x80 : 0),
  );
  return concatBytes(module, Uint8Array.of(0, ...size), body);
}

/**
 * The source that a program carries; null if it has none.
 * @throws ProgramError for bytes that are no module
 */
export function programSource(program: Uint8Array): ProgramSource | null {
  const section = readModule(program).customs.find(({ name }) => name === sourceSection);
  const decoder = new TextDecoder();
  if (section !== undefined)
    return { text: decoder.decode(program.subarray(section.start, section.end)), isWhole: true };
  const functions = keptFunctions(decoder.decode(program));
  return functions.length === 0 ? null : { text: functions.join('\n'), isWhole: false };
}

/** How a function of the bundler begins. Those of the engine's prelude have blanks in these places. */
const functionStart =
  /^(\w+ ?)??(function[ *][\w$]*\([^)]*\)\{|class [\w$. ]*[\w$]\{|(\([^)]*\)|[\w$]+)=>)/;
/** Characters that the pattern sees: its time grows with their square, and the text is a stranger's. */
const startLengthMax = 256;
/** Functions that are looked at: each is searched in all others. */
const functionCountMax = 2_000;

/** The engine keeps the text of each function in its memory, between zeros, and so of inner ones. */
function keptFunctions(memory: string): readonly string[] {
  const texts = memory
    .split(/[^\n -~]/)
    .filter((text) => functionStart.test(text.slice(0, startLengthMax)));
  const longest = [...new Set(texts)].sort((a, b) => b.length - a.length);
  const outer: string[] = [];
  for (const text of longest.slice(0, functionCountMax))
    if (!outer.some((one) => one.includes(text))) outer.push(text);
  return outer.sort();
}

/** Whether two programs carry the same source, as far as both tell. */
export function isSameSource(one: ProgramSource, other: ProgramSource): boolean {
  if (one.isWhole === other.isWhole) return one.text === other.text;
  const [whole, parts] = one.isWhole ? [one, other] : [other, one];
  return parts.text.split('\n').every((line) => whole.text.includes(line));
}
