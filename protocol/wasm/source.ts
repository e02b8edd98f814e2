/**
 * The source text embedded in a JavaScript program, for readers of its receipts.
 *
 * The author of a program can embed any text. Only a build that reproduces the same bytes proves that
 * the text is the real source.
 */
import { concatBytes, utf8 } from '../bytes.ts';
import { programBytesMax } from '../params.ts';
import { readModule } from './sections.ts';

/** Name of the custom section with the script. Seats ignore it. */
const sourceSection = 'anwansi.source';
/** Bytes reserved for the section header, the manifest and the input form. */
const reservedBytes = 1_024;

export type ProgramSource = {
  readonly text: string;
  /**
   * False if the text has only the functions that the engine retains, not the statements around them.
   */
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
 * @throws ProgramError if the bytes are not a module
 */
export function programSource(program: Uint8Array): ProgramSource | null {
  const section = readModule(program).customs.find(({ name }) => name === sourceSection);
  const decoder = new TextDecoder();
  if (section !== undefined)
    return { text: decoder.decode(program.subarray(section.start, section.end)), isWhole: true };
  const functions = keptFunctions(decoder.decode(program));
  return functions.length === 0 ? null : { text: functions.join('\n'), isWhole: false };
}

/** Matches the start of a bundled function. Functions in the engine's prelude have extra spaces. */
const functionStart =
  /^(\w+ ?)??(function[ *][\w$]*\([^)]*\)\{|class [\w$. ]*[\w$]\{|(\([^)]*\)|[\w$]+)=>)/;
/** Maximum characters to match against. The pattern takes quadratic time, and the text is untrusted. */
const startLengthMax = 256;
/** Maximum number of functions to examine, because each is searched for in all the others. */
const functionCountMax = 2_000;

/** The engine stores the text of each function, including nested ones, between zero bytes in memory. */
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

/** Whether two programs carry the same source, as far as their available text shows. */
export function isSameSource(one: ProgramSource, other: ProgramSource): boolean {
  if (one.isWhole === other.isWhole) return one.text === other.text;
  const [whole, parts] = one.isWhole ? [one, other] : [other, one];
  return parts.text.split('\n').every((line) => whole.text.includes(line));
}
